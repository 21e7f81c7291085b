# Print the data sources that Hiera 3 reads for each hiera.yaml.
#
# Reads a JSON list of {"config": path, "scope": {...}} from stdin, and writes a JSON list of lists of names.
require 'json'
require 'hiera'

module NullLogger
  def self.warn(_message); end

  def self.debug(_message); end
end

results = JSON.parse($stdin.read).map do |test_case|
  Hiera.new(:config => test_case['config']) # Loads the global configuration.
  Hiera.instance_variable_set(:@logger, NullLogger)
  sources = []
  Hiera::Backend.datasources(test_case['scope']) { |source| sources << source }
  sources
end
puts JSON.generate(results)
