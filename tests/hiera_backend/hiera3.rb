# Looks up keys with Hiera 3. Reads {"compare": boolean, "cases": [...]} from stdin.
#
# Each case is {"config": path of a hiera.yaml, "other_config": path, "scope": {...}, "keys": [...]}.
# Without "compare", prints a list of [key, resolution type, value or "raised"] for each case, using "config".
# With "compare", prints {"lookups": count, "differences": [...], "warnings": [...]} for the two configurations.
require 'date'
require 'json'
require 'hiera'
require_relative 'strict_equal'

# Allow aliases, as the Rubies on Fuel's nodes do. Psych 4 rejects them by default.
def YAML.load(text, **)
  unsafe_load(text)
end

WARNINGS = []

module RecordingLogger
  def self.warn(message)
    WARNINGS << message
  end

  def self.debug(_message); end
end

Failure = Struct.new(:type, :message)

# The merge that is valid for each type of value. Hiera raises for the others.
MERGE_TYPES = { Hash => :hash, Array => :array, String => :array }.freeze

def look_up(hiera, key, scope, resolution_type)
  hiera.lookup(key, :missing, scope, nil, resolution_type)
rescue Exception => error
  Failure.new(error.class.name, error.message)
end

# Returns the values by [key, resolution type].
def look_up_all(config, test_case)
  hiera = Hiera.new(:config => config)
  Hiera.instance_variable_set(:@logger, RecordingLogger)
  test_case['keys'].each_with_object({}) do |key, values|
    value = values[[key, :priority]] = look_up(hiera, key, test_case['scope'], :priority)
    merge_type = MERGE_TYPES[value.class]
    values[[key, merge_type]] = look_up(hiera, key, test_case['scope'], merge_type) if merge_type
  end
end

def list_values(test_case)
  look_up_all(test_case['config'], test_case).map { |query, value| [*query, value.is_a?(Failure) ? 'raised' : value] }
end

def compare(cases)
  count = 0
  differences = []
  cases.each_with_index do |test_case, index|
    results = test_case.values_at('config', 'other_config').map { |config| look_up_all(config, test_case) }
    results.flat_map(&:keys).uniq.each do |query|
      count += 1
      expected, actual = results.map { |values| values.fetch(query, :missing) }
      next if expected != :missing && strict_equal?(expected, actual)
      differences << [index, *query, expected.inspect[0, 300], actual.inspect[0, 300]]
    end
  end
  { 'lookups' => count, 'differences' => differences, 'warnings' => WARNINGS }
end

request = JSON.parse($stdin.read)
cases = request['cases']
puts JSON.generate(request['compare'] ? compare(cases) : cases.map { |test_case| list_values(test_case) })
