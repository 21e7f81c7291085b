# A line-based interface to Ruby's Marshal. Both commands print a value's description and its dump.
#   load HEX         loads a dump
#   generate SEED    generates a random value in which some objects occur more than once

def describe(value)
  case value
  when nil then "n"
  when true then "t"
  when false then "f"
  when Integer then "i#{value}"
  when String then "s#{value.encoding == Encoding::BINARY ? "" : value.encoding.name}:#{value.unpack1("H*")}"
  when Symbol then "y#{value.to_s.b.unpack1("H*")}"
  when Array then "[#{value.map { |item| describe(item) }.join(",")}]"
  when Hash then "{#{value.map { |key, item| "#{describe(key)}>#{describe(item)}" }.join(",")}}"
  else "?#{value.class}"
  end
end

NAMES = %w[cmd stdout exit_code body hash é 日本].map(&:to_sym)

def random_string(random)
  case random.rand(4)
  when 0 then random.bytes(random.rand(12))
  when 1 then "plain #{random.rand(1000)}"
  when 2 then "ünï #{random.rand(1000)}".encode(%w[UTF-8 ISO-8859-1 UTF-16LE].sample(random: random))
  else "ascii".dup.force_encoding("US-ASCII")
  end
end

def random_integer(random)
  (random.rand(2) * 2 - 1) * random.rand(2**random.rand(1..90))
end

def random_value(random, depth, earlier_values)
  value =
    case random.rand(depth.zero? ? 5 : 9)
    when 0 then [nil, true, false].sample(random: random)
    when 1 then random_integer(random)
    when 2 then random_string(random)
    when 3 then NAMES.sample(random: random)
    when 4 then earlier_values.empty? ? nil : earlier_values.sample(random: random)
    when 5, 6 then Array.new(random.rand(5)) { random_value(random, depth - 1, earlier_values) }
    else
      Array.new(random.rand(5)) { |index| [[NAMES[index], "key #{index}", index].sample(random: random), random_value(random, depth - 1, earlier_values)] }.to_h
    end
  earlier_values << value
  value
end

$stdout.sync = true
$stdin.each_line do |line|
  command, argument = line.split
  begin
    if command == "load"
      value = Marshal.load([argument.to_s].pack("H*"))
      puts "ok #{describe(value)} #{Marshal.dump(value).unpack1("H*")}"
    else
      value = random_value(Random.new(argument.to_i), 4, [])
      puts "ok #{describe(value)} #{Marshal.dump(value).unpack1("H*")}"
    end
  rescue StandardError, SystemStackError => error
    puts "error #{error.class}"
  end
end
