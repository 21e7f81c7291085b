# Parse YAML with Psych. Each input line is a JSON list of base64 texts, and each output line is the list of results.
# Values are wrapped in one-key objects that name their type.
require "base64"
require "date"
require "json"
require "psych"
require_relative "julian_calendar"

def encode(value)
  case value
  when nil, true, false then value
  when Integer then { "i" => value.to_s }
  when Float then { "f" => [value].pack("G").unpack1("H*") }
  when String then value.class == String && value.valid_encoding? ? { "s" => value } : { "x" => "unsupported string" }
  when Symbol then { "y" => value.to_s }
  when DateTime then { "x" => "DateTime" }
  when Date then { "d" => value.to_s }
  when Time then { "t" => [value.to_r.to_s, value.utc_offset, value.utc?] }
  when Array then value.class == Array ? { "a" => value.map { |item| encode(item) } } : { "x" => value.class.name }
  when Hash
    return { "x" => value.class.name } unless value.class == Hash
    { "h" => value.map { |key, item| [encode(key), encode(item)] } }
  else { "x" => value.class.name }
  end
end

def parse_yaml(text)
  text = Base64.decode64(text).force_encoding("UTF-8").delete_prefix("\uFEFF")
  value = Psych.respond_to?(:unsafe_load) ? Psych.unsafe_load(text) : Psych.load(text)
  { "ok" => encode(value) }
rescue SystemStackError
  { "error" => "too deep" }
rescue StandardError, NotImplementedError, ScriptError => error
  { "error" => error.class.name }
end

$stdout.sync = true
while (line = $stdin.gets)
  results = JSON.parse(line).map { |text| parse_yaml(text) }
  puts JSON.generate(results, max_nesting: 0, ascii_only: true)
end
