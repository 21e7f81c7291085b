# encoding: utf-8
module ConfigdbHiera
  # An on-disk cache with one private JSON file per entry.
  class Cache
    # Each entry starts with its format's version.
    FORMAT_VERSION = 1
    VERSION_PATTERN = /\A\{"version":(\d+)/
    MAX_BYTES = 256 * 1024 * 1024
    MAX_NESTING = Json::MAX_NESTING + 2

    # The directory is created on the first write. `on_warning` is called if an entry cannot be read or written.
    def initialize(directory, on_warning)
      @directory, @on_warning = directory, on_warning
    end

    # Returns the cached Hash, or nil if it is missing, corrupt, not private or from a newer version.
    def read(name)
      path = entry_path(name)
      return nil unless File.exist?(path)
      PrivateFiles.ensure_directory(@directory, 'the cache directory')
      check_version(path)
      text = PrivateFiles.read(path, 'the cached file', MAX_BYTES).force_encoding('UTF-8')
      entry = JSON.parse(text, :max_nesting => MAX_NESTING, :create_additions => false)
      entry.is_a?(Hash) ? entry.reject { |key, _| key == 'version' } : nil
    rescue JSON::ParserError
      nil
    rescue SettingsError => error
      @on_warning.call("#{error.message}; ignoring the cache")
      nil
    end

    # Stores a Hash. A failure is only a warning, because the caller already has the data.
    def write(name, entry)
      PrivateFiles.ensure_directory(@directory, 'the cache directory')
      check_version(entry_path(name))
      text = JSON.generate({ 'version' => FORMAT_VERSION }.merge(entry), :max_nesting => MAX_NESTING)
      PrivateFiles.write(entry_path(name), text)
    rescue SystemCallError => error
      @on_warning.call("cannot write to the cache directory #{@directory}: #{PrivateFiles.errno_name(error)}")
    rescue SettingsError => error
      @on_warning.call("#{error.message}; nothing is cached")
    end

    private

    def check_version(path)
      version = File.file?(path) && File.readable?(path) && File.binread(path, 32).to_s[VERSION_PATTERN, 1]
      return unless version && version.to_i > FORMAT_VERSION
      raise SettingsError, "a newer version of configdb-sync wrote the cache (format #{version}); delete #{@directory}"
    end

    def entry_path(name)
      File.join(@directory, "#{name}.json")
    end
  end
end
