# encoding: utf-8
# What was last known, in private files: one JSON object a name, below one directory.
module ConfigdbHiera
  class Cache
    LARGEST = 256 * 1024 * 1024

    # `directory`: made when something is first written. `warn`: is told once what can't be kept or read.
    def initialize(directory, warn)
      @directory, @warn = directory, warn
    end

    # Returns what was kept by this name, nil if nothing was, or it can't be read by us alone.
    def read(name)
      path = path_of(name)
      return nil unless File.exist?(path)
      PrivateFiles.directory(@directory, 'the cache directory')
      text = PrivateFiles.read(path, 'the cached file', LARGEST).force_encoding('UTF-8')
      found = JSON.parse(text, :max_nesting => Json::NESTING + 2, :create_additions => false)
      found.is_a?(Hash) ? found : nil
    rescue JSON::ParserError
      # Half of a disk that was full, or somebody's editor: as if it weren't there.
      nil
    rescue SettingsError => error
      @warn.call("#{error.message}; it isn't used")
      nil
    end

    # Keeps an object; what can't be kept is told and no more, since the answer is at hand.
    def write(name, value)
      PrivateFiles.directory(@directory, 'the cache directory')
      PrivateFiles.write(path_of(name), JSON.generate(value, :max_nesting => Json::NESTING + 2))
    rescue SystemCallError => error
      @warn.call("the cache directory #{@directory} can't be written: #{PrivateFiles.reason(error)}")
    rescue SettingsError => error
      @warn.call("#{error.message}; nothing is cached")
    end

    private

    def path_of(name)
      File.join(@directory, "#{name}.json")
    end
  end
end
