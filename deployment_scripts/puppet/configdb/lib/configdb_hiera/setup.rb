# encoding: utf-8
%w[hiera_yaml node installation].each { |name| require File.expand_path("../setup/#{name}", __FILE__) }

module ConfigdbHiera
  # The `hiera_backend on|off` command, which the plugin's tasks run on a node. Its last line reports the outcome.
  module Setup
    DATADIR = '/etc/hiera'
    USAGE = 'usage: hiera_backend on|off [--root DIRECTORY]'

    class << self
      # Returns the exit code.
      def main(arguments, out = $stdout)
        action, root = parse_arguments(arguments)
        return print_usage(out) if action.nil?
        installation = Installation.new(root)
        action == 'on' ? turn_on(installation, out) : turn_off(installation, out)
        0
      rescue Error => error
        out.puts "failed: #{error.message}"
        1
      rescue SystemCallError => error
        out.puts "failed: cannot access this node's files: #{PrivateFiles.errno_name(error)}"
        1
      rescue StandardError => error
        # Fuel's log is world-readable, and the message may quote the plugin's settings.
        out.puts "failed: internal error: #{error.class.name} in #{error.backtrace.first}"
        1
      end

      private

      def parse_arguments(arguments)
        action, *options = arguments
        return nil unless %w[on off].include?(action)
        return [action, '/'] if options.empty?
        [action, options[1]] if options.size == 2 && options[0] == '--root'
      end

      def print_usage(out)
        out.puts USAGE
        2
      end

      # Puppet 4.9 and later reject a `:yaml:` section in a version 3 hiera.yaml unless `yaml` is one of the backends.
      def keep_yaml_backend?
        require 'puppet/version'
        (Puppet.version.split('.').map(&:to_i) <=> [4, 9]) >= 0
      rescue LoadError
        false
      end

      def turn_on(installation, out)
        install(installation, installation.prepare_hiera_yamls(keep_yaml_backend?), out)
      end

      # hiera.yaml is written last, so that a node that cannot use ConfigDB keeps using its files. The files also
      # contain the overrides, so such a failure is only a warning and does not stop the deployment.
      def install(installation, hiera_yamls, out)
        settings = Node.new(installation.local_path(DATADIR)).settings unless installation.operator_settings?
        installation.link_script
        installation.write_settings(settings) if settings
        installation.copy_code
        count = fill_cache(installation, out)
        installation.write_hiera_yamls(hiera_yamls)
        out.puts "ok: Hiera uses ConfigDB; cached #{count} data sources"
      rescue Error => error
        installation.restore_hiera_yamls
        out.puts "warning: #{error.message}; Hiera keeps using this node's files"
      end

      def fill_cache(installation, out)
        cache_dir = installation.local_path(Settings::SYSTEM_CACHE_DIR)
        settings = Settings.load(installation.settings_file, 'cache' => cache_dir)
        lookup = Lookup.new(settings, Lookup::CLOCK, out.method(:puts))
        lookup.fetch_all(lookup.level_path { |value| value })
      end

      def turn_off(installation, out)
        installation.remove
        out.puts "ok: Hiera reads this node's files"
      end
    end
  end
end
