# Compares values and their types recursively, ignoring the order of keys.
def strict_equal?(left, right)
  return false unless left.class == right.class
  case left
  when Hash then left.size == right.size && left.all? { |key, item| right.key?(key) && strict_equal?(item, right[key]) }
  when Array then left.size == right.size && left.zip(right).all? { |pair| strict_equal?(*pair) }
  when Float then [left].pack('G') == [right].pack('G')
  when Time then left.to_r == right.to_r && left.utc_offset == right.utc_offset
  else left == right
  end
end
