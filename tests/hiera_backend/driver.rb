# Exposes the backend's classes to the Python tests. Each input line is a JSON request, each output line a response.
require 'json'
require_relative '../basics/hiera/julian_calendar'

$LOAD_PATH.unshift(File.expand_path('../../../deployment_scripts/puppet/configdb/lib', __FILE__))
require 'configdb_hiera'
require 'configdb_hiera/setup'

# Encodes a value in the format of tests/basics/hiera/ruby_oracle.rb.
def encode(value)
  case value
  when nil, true, false then value
  when Integer then { 'i' => value.to_s }
  when Float then { 'f' => [value].pack('G').unpack('H*')[0] }
  when String then { 's' => value }
  when Symbol then { 'y' => value.to_s }
  when Date then { 'd' => value.to_s }
  when Time then { 't' => [value.to_r.to_s, value.utc_offset, value.utc?] }
  when Array then { 'a' => value.map { |item| encode(item) } }
  when Hash then { 'h' => value.map { |key, item| [encode(key), encode(item)] } }
  else { 'x' => value.class.name }
  end
end

class Driver
  include ConfigdbHiera

  def initialize
    @sessions = {}
    @warnings = []
  end

  def handle(request)
    @warnings.clear
    { 'ok' => send(request['call'], request), 'warnings' => @warnings }
  rescue ConfigdbHiera::Error, YamlFiles::UnreadableError => error
    { 'error' => error.class.name.split('::').last, 'message' => error.message, 'warnings' => @warnings,
      'causes' => list_causes(error) }
  rescue StandardError => error
    { 'error' => "unexpected #{error.class}", 'message' => [error.message, *error.backtrace].join("\n") }
  end

  # Ruby prints these for an uncaught error.
  def list_causes(error)
    error.respond_to?(:cause) && error.cause ? [error.cause.message, *list_causes(error.cause)] : []
  end

  private

  def add_backend(request)
    Setup::HieraYaml.add_backend(request['text'], request['keep_yaml'])
  end

  def remove_backend(request)
    Setup::HieraYaml.remove_backend(request['text'])
  end

  def parse(request)
    encode(YamlFiles.parse(request['yaml']))
  end

  # Returns a JSON document with the types of a YAML file restored, and the file's data for comparison.
  def restore_document(request)
    file_data = YamlFiles.parse(request['yaml'])
    restored = TypeMarks.restore_document(JSON.parse(request['json']), TypeMarks.extract(file_data))
    { 'restored' => encode(restored), 'file' => encode(file_data) }
  end

  def restore(request)
    encode(TypeMarks.restore(JSON.parse("[#{request['json']}]")[0], request['marks']))
  end

  def names(request)
    names = DataSourceNames.new(request['extra_sources'] || {})
    request['paths'].map { |path| names.name_for(path) }
  end

  def defaults(_request)
    Settings::DEFAULTS
  end

  def settings(request)
    settings = Settings.load(request['settings'])
    { 'cache' => settings.cache, 'levels' => settings.parse_levels, 'strings' => [settings.inspect, settings.to_s] }
  end

  # Returns the data of some hierarchy levels. Requests with the same `session` share a Lookup, like one Puppet run.
  def data(request)
    lookup = @sessions[request['session']] ||= begin
      clock = lambda { Time.now.to_f + @clock_offset }
      Lookup.new(Settings.load(request['settings']), clock, lambda { |message| @warnings << message })
    end
    @clock_offset = request['elapsed'] || 0
    level_path = lookup.level_path { |value| request['node_id'] || value }
    request['levels'].map { |level| encode(lookup.data(level, level_path, request['datadir'])) }
  end
end

driver = Driver.new
$stdout.sync = true
while (line = $stdin.gets)
  puts JSON.generate(driver.handle(JSON.parse(line, :max_nesting => 0)), :max_nesting => 0, :ascii_only => true)
end
