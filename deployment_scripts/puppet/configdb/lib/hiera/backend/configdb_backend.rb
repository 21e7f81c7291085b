# encoding: utf-8
require File.expand_path('../../../configdb_hiera', __FILE__)

class Hiera
  module Backend
    # The `configdb` backend for Hiera 1 to 3. It replaces the `yaml` backend: each level of the hierarchy comes from
    # ConfigDB, or from the node's YAML file if ConfigDB has no data for it.
    class Configdb_backend
      def initialize
        Hiera.debug('Hiera ConfigDB backend starting')
      end

      # Hiera 1 passes no context and expects nil for a missing key. Later versions expect :no_such_key to be thrown.
      def lookup(key, scope, order_override, resolution_type, context = nil)
        key_exists = false
        result = nil
        each_level(scope, order_override) do |source, data|
          next unless data.include?(key)
          key_exists = true
          Hiera.debug("Found #{key} in #{source}")
          value = interpolate(data[key], scope, context)
          case resolution_type.is_a?(Hash) ? :hash : resolution_type
          when :array
            raise_type_mismatch(key, 'Array', value) unless value.is_a?(Array) || value.is_a?(String)
            (result ||= []) << value
          when :hash
            raise_type_mismatch(key, 'Hash', value) unless value.is_a?(Hash)
            result = merge(value, result || {}, resolution_type)
          else
            result = value
            break
          end
        end
        throw :no_such_key unless key_exists || context.nil?
        result
      end

      private

      def each_level(scope, order_override)
        options = Config[:configdb] || {}
        lookup = find_lookup(options)
        level_path = lookup.level_path(options[:levels]) do |template|
          template.include?('%{') ? Backend.parse_string(template, scope) : template
        end
        datadir = find_datadir(options, lookup.settings, scope)
        Backend.datasources(scope, order_override) do |source|
          yield source, lookup.data(source, level_path, datadir)
        end
      end

      def find_lookup(options)
        path = options[:config] || ConfigdbHiera::Settings::DEFAULT_PATH
        overrides = options[:environment] ? { 'environment' => options[:environment] } : {}
        ConfigdbHiera::Lookup.for(path, overrides) { |message| Hiera.warn(message) }
      end

      def find_datadir(options, settings, scope)
        return Backend.datadir(:configdb, scope) if options[:datadir]
        settings.datadir || Backend.datadir(:yaml, scope)
      end

      def interpolate(value, scope, context)
        arguments = context.nil? ? [value, scope] : [value, scope, {}, context]
        Backend.parse_answer(*arguments)
      end

      # Hiera 1 does not take a resolution type.
      def merge(value, result, resolution_type)
        merger = Backend.method(:merge_answer)
        merger.arity == 2 ? merger.call(value, result) : merger.call(value, result, resolution_type)
      end

      def raise_type_mismatch(key, expected_type, value)
        raise Exception, "Hiera type mismatch for key '#{key}': expected #{expected_type} and got #{value.class}"
      end
    end
  end
end
