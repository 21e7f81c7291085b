# encoding: utf-8
require 'json'

module ConfigdbHiera
  # Parses untrusted response bodies. Raises UnavailableError with the name of the `service`.
  module Json
    MAX_NESTING = 250

    def self.parse_object(body, service)
      parse(body, service, Hash)
    end

    def self.parse_array(body, service)
      parse(body, service, Array)
    end

    def self.parse(body, service, type)
      text = body.dup.force_encoding('UTF-8')
      raise UnavailableError, "#{service} returned invalid UTF-8" unless text.valid_encoding?
      begin
        value = JSON.parse(text, :max_nesting => MAX_NESTING, :create_additions => false)
      rescue JSON::ParserError
        # Raise outside this block. Otherwise Ruby would print the parser error, which quotes the body, as the cause.
        is_invalid = true
      end
      raise UnavailableError, "#{service} returned invalid JSON" if is_invalid
      return value if value.is_a?(type)
      raise UnavailableError, "#{service} returned JSON that is not an #{type == Hash ? 'object' : 'array'}"
    end
    private_class_method :parse
  end
end
