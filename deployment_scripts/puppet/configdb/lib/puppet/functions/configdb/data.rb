# encoding: utf-8
require 'date'
require File.expand_path('../../../../configdb_hiera', __FILE__)

# A Hiera 5 `data_hash` function. It returns ConfigDB's data for the level that `uri` names, in the same form as
# `yaml_data` would return it from the node's file. See docs/how-to/hiera-backend.md for an example hiera.yaml.
Puppet::Functions.create_function(:'configdb::data') do
  dispatch :data do
    param 'Struct[{
      uri => String[1],
      Optional[config] => String[1],
      Optional[levels] => String[1],
      Optional[environment] => Variant[Integer, String],
      Optional[datadir] => String[1]
    }]', :options
    param 'Puppet::LookupContext', :context
  end

  argument_mismatch :missing_uri do
    param 'Hash', :options
    param 'Puppet::LookupContext', :context
  end

  def data(options, context)
    path = options['config'] || ConfigdbHiera::Settings::DEFAULT_PATH
    overrides = options.select { |name, _| %w[environment datadir].include?(name) }
    lookup = ConfigdbHiera::Lookup.for(path, overrides) { |message| Puppet.warning(message) }
    level_path = lookup.level_path(options['levels']) { |template| context.interpolate(template) }
    to_puppet(lookup.data(options['uri'], level_path, lookup.settings.datadir))
  rescue ConfigdbHiera::Error => error
    raise Puppet::DataBinding::LookupError, "configdb: #{error.message}"
  end

  def missing_uri(_options, _context)
    "'uri' or 'uris' must be declared in hiera.yaml for configdb::data; " \
      'its options are config, levels, environment and datadir'
  end

  # Converts Symbol keys to strings, as `yaml_data` does, and also dates and times, which `yaml_data` cannot read.
  def to_puppet(value)
    case value
    when Hash then Hash[value.map { |key, item| [to_puppet_key(key), to_puppet(item)] }]
    when Array then value.map { |item| to_puppet(item) }
    when Date, Time then format_time(value)
    else value
    end
  end

  def to_puppet_key(key)
    case key
    when Symbol then key.to_s
    when Date, Time then format_time(key)
    else key
    end
  end

  def format_time(value)
    return value.strftime('%Y-%m-%d') unless value.is_a?(Time)
    value.strftime(value.utc? ? '%Y-%m-%dT%H:%M:%SZ' : '%Y-%m-%dT%H:%M:%S%z')
  end
end
