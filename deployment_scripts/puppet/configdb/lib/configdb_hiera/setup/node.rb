# encoding: utf-8
require 'uri'

module ConfigdbHiera
  module Setup
    # Derives the backend's settings from a Fuel node's base files, which have its facts and the plugin's settings.
    class Node
      PLUGIN = 'configdb-sync'
      MASTER_DOMAIN = 'fuel'
      # The base files of Fuel 9 and Fuel 10. A later file overrides an earlier one.
      LAYOUTS = [%w[astute], %w[cluster node]].freeze
      # These files are written and read by deployment tasks between two syncs, so ConfigDB's copy may be stale.
      FILE_ONLY_SOURCES = %w[
        override/configuration/default_route override/configuration/remove_ovs_usage nodes deleted_nodes old_admin_user
      ].freeze

      # Raises SettingsError.
      def initialize(datadir)
        @datadir = datadir
        layout = LAYOUTS.find { |names| names.all? { |name| File.file?(data_file(name)) } }
        reject('expected astute.yaml, or cluster.yaml and node.yaml; deploy the node') if layout.nil?
        files = YamlFiles.new
        @facts = layout.map { |name| files.read(data_file(name)) }.reduce(:merge)
        @plugin_settings = fetch_mapping(@facts, PLUGIN)
        @metadata = fetch_mapping(@plugin_settings, 'metadata')
      end

      # Returns the content of the backend's settings file as a Hash. Raises SettingsError.
      def settings
        reject("#{PLUGIN} is not listed in plugins; enable the plugin and deploy the node") unless plugin_enabled?
        url_settings.merge(tls_settings).merge(
          'environment' => integer_fact('deployment_id'),
          'levels' => "nodes=#{fact('uid')}",
          'datadir' => @datadir,
          'auth' => 'keystone',
          'login' => login,
          'files' => FILE_ONLY_SOURCES + excluded_sources,
          'data_sources' => custom_sources
        )
      end

      private

      # `metadata.enabled` is unreliable: Nailgun lets a plugin's own defaults overwrite it.
      def plugin_enabled?
        Array(@facts['plugins']).any? { |plugin| plugin.is_a?(Hash) && plugin['name'] == PLUGIN }
      end

      def data_file(name)
        File.join(@datadir, "#{name}.yaml")
      end

      def url_settings
        case string_setting('configdb')
        when 'url'
          { 'url' => string_setting('configdb_url') || reject("#{PLUGIN}.configdb_url is required") }
        when 'embedded'
          reject('nodes cannot reach an embedded ConfigDB; run ConfigDB as a service')
        else
          { 'fallback_url' => "https://#{master_host}:#{port_setting('nailgun_port', 8443)}/api/v1/config" }
        end
      end

      def tls_settings
        verify_tls = @plugin_settings['verify_tls']
        reject("#{PLUGIN}.verify_tls must be true or false") unless [nil, true, false].include?(verify_tls)
        return { 'insecure' => true } if verify_tls == false
        { 'ca_file' => string_setting('ca_file') }.select { |_, value| value }
      end

      # Returns the node's Keystone credentials. They never default to the account that uploads the settings, because
      # any node could use that account to change the settings of all other nodes.
      def login
        domain = string_setting('domain') || (master_keystone? ? MASTER_DOMAIN : Settings::DEFAULT_DOMAIN)
        values = {
          'auth_url' => string_setting('auth_url') || "http://#{master_host}:#{port_setting('keystone_port', 5000)}",
          'username' => string_setting('hiera_username'),
          'password' => secret_setting('hiera_password'),
          'project' => string_setting('project'),
          'region' => string_setting('region'),
          'interface' => string_setting('interface', @metadata),
          'user_domain' => domain,
          'project_domain' => domain
        }
        %w[username password].each do |name|
          reject("no #{name} for the nodes; set one, or write #{Settings::DEFAULT_PATH} yourself") unless values[name]
        end
        values.reject { |_, value| value.nil? }
      end

      def master_keystone?
        url = string_setting('auth_url')
        url.nil? || URI.parse(url).host == master_host
      rescue URI::Error
        false # Settings reports the invalid URL.
      end

      # Returns the data sources with an explicit path, which are written as a mapping or as `name=path`.
      def custom_sources
        pairs = source_entries.map do |entry|
          entry.is_a?(Hash) ? entry.values_at('name', 'path') : entry.to_s.split('=', 2).map(&:strip)
        end
        Hash[pairs.select { |name, path| name.is_a?(String) && path.is_a?(String) }]
      end

      # Returns the data sources that are excluded from syncing (`-name`). Their data in ConfigDB is stale.
      def excluded_sources
        source_entries.grep(String).map { |entry| entry.strip[/\A-\s*(.+)/, 1] }.compact
      end

      def source_entries
        @metadata['data_sources'].is_a?(Array) ? @metadata['data_sources'] : []
      end

      def master_host
        address = SettingValues.string(@facts['master_ip']) { |problem| reject("the fact master_ip #{problem}") }
        reject('the fact master_ip is missing') if address.nil?
        reject('the fact master_ip is not a valid address') unless address =~ /\A[A-Za-z0-9._:-]+\z/
        address.include?(':') ? "[#{address}]" : address
      end

      def fact(name)
        value = @facts[name]
        reject("the fact #{name} is missing") if value.to_s.empty?
        valid = (value.is_a?(String) || value.is_a?(Integer)) && value.to_s =~ /\A[A-Za-z0-9_.-]+\z/
        reject("the fact #{name} is invalid") unless valid
        value.to_s
      end

      def integer_fact(name)
        Integer(fact(name), 10)
      rescue ArgumentError
        reject("the fact #{name} must be an integer")
      end

      def string_setting(name, section = @plugin_settings)
        SettingValues.string(section[name]) { |problem| reject("#{PLUGIN}.#{name} #{problem}") }
      end

      def secret_setting(name)
        SettingValues.secret(@plugin_settings[name]) { |problem| reject("#{PLUGIN}.#{name} #{problem}") }
      end

      def port_setting(name, default)
        SettingValues.port(@metadata[name], default) { |problem| reject("#{PLUGIN}.metadata.#{name} #{problem}") }
      end

      def fetch_mapping(parent, name)
        value = parent[name]
        reject("#{name} must be a mapping") unless value.nil? || value.is_a?(Hash)
        value || {}
      end

      def reject(message)
        raise SettingsError, "#{@datadir}: #{message}"
      end
    end
  end
end
