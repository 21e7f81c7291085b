# Looks up keys with the Hiera 1 to 3 that is first in the load path, and with Puppet's view of the variables.
#
# Reads {"variables", "keys", "datadirs"} from stdin. Each directory has an astute.yaml.
# Prints {"version", "results"}, with a list of values or "raised" for each directory.
require 'json'
require 'yaml'
require 'hiera'

def YAML.load(text, **)
  unsafe_load(text)
end

request = JSON.parse($stdin.read)
scope = request['variables'].flat_map { |name, value| [[name, value], ["::#{name}", value]] }.to_h
results = request['datadirs'].map do |datadir|
  hiera = Hiera.new(:config => { :backends => ['yaml'], :hierarchy => ['astute'], :logger => 'noop',
                                 :yaml => { :datadir => datadir } })
  request['keys'].map do |key|
    hiera.lookup(key, nil, scope)
  rescue Exception
    'raised'
  end
end
puts JSON.generate({ 'version' => Hiera::VERSION, 'results' => results }, :ascii_only => true)
