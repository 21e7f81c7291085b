# Calls the backend as Hiera 1.3 does: with four arguments, nil for "not found", and the older helper signatures.
#
# Reads {"settings": path, "levels": [...], "datadir": path, "keys": optional list} from stdin, and prints JSON.
require 'json'
require 'yaml'

# Puppet 3 bundles safe_yaml, whose method of this name takes other arguments than Psych's and returns no Symbols.
def YAML.safe_load(_yaml, _filename = nil, _options = {})
  raise NotImplementedError
end

class Hiera
  module Config
    def self.[](name)
      { :configdb => { :config => REQUEST['settings'] }, :yaml => { :datadir => REQUEST['datadir'] } }[name]
    end
  end

  module Backend
    def self.datadir(backend, _scope)
      Config[backend][:datadir]
    end

    def self.datasources(_scope, override = nil)
      ([override] + REQUEST['levels']).compact.each { |level| yield level }
    end

    def self.parse_answer(data, _scope, _extra = {})
      data
    end

    def self.parse_string(text, scope, _extra = {})
      text.gsub(/%\{(.*?)\}/) { scope[$1].to_s }
    end

    def self.merge_answer(left, right)
      left.merge(right)
    end
  end

  def self.debug(_text); end

  def self.warn(text)
    raise text
  end
end

REQUEST = JSON.parse($stdin.read)
require 'hiera/backend/configdb_backend'
backend = Hiera::Backend::Configdb_backend.new
scope = { 'uid' => '1' }
if REQUEST['keys']
  # Print the keys for which the backend's value differs from the first file that has the key.
  paths = REQUEST['levels'].map { |level| File.join(REQUEST['datadir'], "#{level}.yaml") }
  files = paths.select { |path| File.exist?(path) }.map { |path| YAML.load_file(path) }
  pairs = REQUEST['keys'].map { |key| [key, backend.lookup(key, scope, nil, :priority)] }
  puts JSON.generate(Hash[pairs.reject { |key, value| value.eql?(files.find { |data| data.key?(key) }[key]) }])
  exit
end
puts JSON.generate(
  'debug' => backend.lookup('debug', scope, nil, :priority),
  'all' => backend.lookup('rates', scope, nil, :array),
  'nova' => backend.lookup('nova', scope, nil, :hash),
  'first' => backend.lookup('debug', scope, 'astute', nil),
  'file' => backend.lookup('local', scope, nil, nil),
  'nothing' => backend.lookup('nothing', scope, nil, nil)
)
