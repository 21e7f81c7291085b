# encoding: utf-8
module ConfigdbHiera
  # Validates the values of settings by the same rules as the task on the Fuel master.
  #
  # For an invalid value, each method yields a description of the problem, such as "must be a string".
  module SettingValues
    INVISIBLE_CHARACTER = /[\p{C}\p{Zl}\p{Zp}]|[\p{Zs}&&[^ ]]/
    CONTROL_CHARACTER = /[\p{Cc}\p{Zl}\p{Zp}]/
    SURROUNDING_SPACE = /\A[[:space:]]+|[[:space:]]+\z/
    NOT_A_STRING = 'must be a string; put it in quotes'

    # Returns the value without surrounding whitespace, or nil if it is blank.
    def self.string(value)
      return nil if value.nil?
      text = to_utf8(value)
      return yield(NOT_A_STRING) if text.nil?
      text = text.gsub(SURROUNDING_SPACE, '')
      return yield('must not contain line breaks or invisible characters') if text =~ INVISIBLE_CHARACTER
      text.empty? ? nil : text
    end

    # Returns the value unchanged, or nil if it is empty.
    def self.secret(value)
      return nil if value.nil? || value == ''
      text = to_utf8(value)
      return yield(NOT_A_STRING) if text.nil?
      return yield('must not start or end with whitespace') if text =~ SURROUNDING_SPACE
      text =~ CONTROL_CHARACTER ? yield('must not contain line breaks or control characters') : text
    end

    # Returns a port number, or `default` if the value is blank.
    def self.port(value, default)
      text = value.is_a?(Integer) ? value.to_s : string(value) { |problem| return yield(problem) }
      return default if text.nil?
      text =~ /\A[0-9]{1,5}\z/ && text.to_i.between?(1, 65_535) ? text.to_i : yield('must be a port number')
    end

    def self.to_utf8(value)
      return nil unless value.is_a?(String)
      text = value.dup.force_encoding('UTF-8')
      text if text.valid_encoding?
    end
    private_class_method :to_utf8
  end
end
