# encoding: utf-8
require 'yaml'

module ConfigdbHiera
  # The backend's settings. They come from one YAML file, which must be private because it may contain a password.
  class Settings
    DEFAULT_PATH = '/etc/configdb-sync/hiera.yaml'
    SYSTEM_CACHE_DIR = '/var/cache/configdb-sync-hiera'
    DEFAULT_DOMAIN = 'Default'
    FORMAT_VERSION = 1
    DEFAULTS = {
      'version' => FORMAT_VERSION,
      'environment' => nil,
      'levels' => 'nodes=%{uid}',
      'url' => nil,
      'fallback_url' => nil,
      'auth' => 'keystone',
      'token_file' => nil,
      'login' => {},
      'ca_file' => nil,
      'insecure' => false,
      'ttl' => 300,
      'retry' => 60,
      'timeout' => 10,
      'time_limit' => 30,
      'max_bytes' => 64 * 1024 * 1024,
      'when_unavailable' => 'last-known',
      'cache' => nil,
      'datadir' => nil,
      'files' => [],
      'data_sources' => {}
    }.freeze
    STRING_SETTINGS = %w[levels url fallback_url auth token_file ca_file when_unavailable cache datadir].freeze
    PATH_SETTINGS = %w[token_file ca_file cache datadir].freeze
    LOGIN_KEYS = %w[auth_url username password project user_domain project_domain region interface].freeze
    MINIMUMS = { 'ttl' => 0, 'retry' => 0, 'timeout' => 1, 'time_limit' => 1, 'max_bytes' => 1 }.freeze
    CHOICES = { 'auth' => %w[keystone token none], 'when_unavailable' => %w[last-known error] }.freeze
    # An HTTP or HTTPS URL without credentials, query or fragment.
    URL_PATTERN = %r{\Ahttps?://(?:[A-Za-z0-9._-]+|\[[0-9A-Fa-f:.]+\])(?::[0-9]{1,5})?(?:/[!-~&&[^?#@]]*)?\z}
    LEVEL_PATTERN = /\A\s*([^=,\s]+)\s*=\s*([^,]+?)\s*\z/

    DEFAULTS.each_key { |name| define_method(name) { @values[name] } }

    # Reads a settings file. `overrides` take precedence over it. Raises SettingsError.
    def self.load(path, overrides = {})
      values = YamlFiles.parse(PrivateFiles.read(path, 'the settings file'), true)
      raise SettingsError, "the settings file #{path} must contain a mapping" unless values.is_a?(Hash) || values.nil?
      new((values || {}).merge(overrides), path)
    rescue YamlFiles::UnreadableError => error
      raise SettingsError, "the settings file #{path} is not valid YAML (#{error.message})"
    end

    # `path` is used only in messages. Raises SettingsError.
    def initialize(values, path)
      @path = path
      check_version(values['version'] || FORMAT_VERSION)
      unknown_names = values.keys.map(&:to_s) - DEFAULTS.keys
      unless unknown_names.empty?
        name = quote_misspelling(unknown_names.first, DEFAULTS.keys + LOGIN_KEYS)
        reject("unknown setting#{name}; use #{DEFAULTS.keys.join(', ')}")
      end
      @values = DEFAULTS.merge(values.reject { |_, value| value.nil? })
      normalize_strings
      normalize_login
      validate_scalars
      validate_paths
      validate_urls
      validate_login
      validate_collections
      @values['cache'] ||= default_cache_dir
    end

    # Omits the values, which may be secret.
    def inspect
      "#<#{self.class} #{@path}>"
    end
    alias to_s inspect

    # Parses `name=value,...` into pairs. The values may have placeholders. Raises SettingsError.
    def parse_levels(text = levels)
      text.split(',').map do |level|
        match = LEVEL_PATTERN.match(level)
        reject("levels must look like nodes=%{uid}, not #{level.inspect}") unless match
        match.captures
      end
    end

    # Returns the non-secret values that identify the server and environment, for use in cache keys.
    def cache_scope
      [url, fallback_url, login['auth_url'], login['region'], environment]
    end

    private

    def check_version(version)
      reject('version must be a positive integer') unless version.is_a?(Integer) && version >= 1
      return if version <= FORMAT_VERSION
      reject("the file has format #{version}, which needs a newer version of configdb-sync; upgrade the backend")
    end

    # Strips whitespace. A blank value falls back to the default.
    def normalize_strings
      STRING_SETTINGS.each do |name|
        next if DEFAULTS[name].equal?(@values[name])
        value = SettingValues.string(@values[name]) { |problem| reject("#{name} #{problem}") }
        @values[name] = value || DEFAULTS[name]
      end
    end

    def normalize_login
      reject('login must be a mapping') unless login.is_a?(Hash)
      pairs = login.map do |name, value|
        type = name == 'password' ? :secret : :string
        [name, SettingValues.public_send(type, value) { |problem| reject("login.#{name.to_s[0, 40]} #{problem}") }]
      end
      @values['login'] = Hash[pairs.reject { |_, value| value.nil? }]
    end

    def validate_scalars
      CHOICES.each do |name, choices|
        reject("#{name} must be one of #{choices.join(', ')}") unless choices.include?(@values[name])
      end
      MINIMUMS.each do |name, minimum|
        value = @values[name]
        reject("#{name} must be a number of at least #{minimum}") unless value.is_a?(Numeric) && value >= minimum
      end
      reject('insecure must be true or false') unless [true, false].include?(insecure)
      reject('environment must be a positive integer') unless environment.to_s =~ /\A[1-9][0-9]{0,17}\z/
      parse_levels
    end

    def validate_paths
      PATH_SETTINGS.each do |name|
        reject("#{name} must be an absolute path") unless @values[name].nil? || @values[name].start_with?('/')
      end
      reject('token_file is required when auth is token') if auth == 'token' && token_file.nil?
      reject("cannot read ca_file #{ca_file}") unless ca_file.nil? || File.readable?(ca_file)
    end

    def validate_urls
      %w[url fallback_url].each { |name| validate_url(name, @values[name]) unless @values[name].nil? }
      reject('url is required unless auth is keystone') if auth != 'keystone' && url.nil?
    end

    # The messages omit the URL, which may contain a password.
    def validate_url(name, url)
      return if url =~ URL_PATTERN
      reject("#{name} must not contain credentials; put them under login") if url =~ %r{\Ahttps?://[^/]*@}
      reject("#{name} must look like https://host:port/path")
    end

    # Quotes an unknown key only if it resembles a valid name. Other unknown keys may be part of a secret: in
    # `{password: ab,cd}`, YAML parses `cd` as a key.
    def quote_misspelling(name, valid_names)
      is_similar = valid_names.any? { |valid_name| valid_name[0] == name[0] && name.delete(valid_name).size < 2 }
      is_similar ? " #{name.inspect}" : ''
    end

    def validate_login
      unknown_key = (login.keys.map(&:to_s) - LOGIN_KEYS).first
      if unknown_key
        reject("unknown login key#{quote_misspelling(unknown_key, LOGIN_KEYS)}; use #{LOGIN_KEYS.join(', ')}")
      end
      return unless auth == 'keystone'
      %w[auth_url username password].each { |name| reject("login.#{name} is required") if login[name].nil? }
      validate_url('login.auth_url', login['auth_url'])
    end

    def validate_collections
      reject('files must be a list of names') unless files.is_a?(Array) && all_strings?(files)
      return if data_sources.is_a?(Hash) && all_strings?(data_sources.keys + data_sources.values)
      reject('data_sources must be a mapping of names to paths')
    end

    def all_strings?(values)
      values.all? { |value| value.is_a?(String) }
    end

    def default_cache_dir
      return SYSTEM_CACHE_DIR if Process.euid == 0
      home = ENV['HOME'].to_s
      reject('cache is required when HOME is not set') unless home.start_with?('/')
      File.join(home, '.cache', 'configdb-sync-hiera')
    end

    def reject(message)
      raise SettingsError, "#{@path}: #{message}"
    end
  end
end
