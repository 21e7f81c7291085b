# encoding: utf-8
require 'digest'

module ConfigdbHiera
  # Provides the data for each level of a Hiera hierarchy: ConfigDB's effective data, or else the node's file.
  class Lookup
    # Limits for the in-memory caches. A Puppet master serves many nodes, and some levels are named after classes.
    MAX_INSTANCES = 32
    MAX_NODES = 32
    MAX_DATADIRS = 32
    MAX_SOURCES = 10_000
    MAX_WARNINGS = 10_000

    SETTINGS_CHECK_SECONDS = 1
    WARNING_REPEAT_SECONDS = 3600
    NO_DATA = {}.freeze
    CLOCK = lambda { Time.now.to_f }

    # One level of the hierarchy. If `file_only` is true, ConfigDB is not consulted.
    Source = Struct.new(:name, :file, :file_only)
    CachedNode = Struct.new(:level_path, :data, :typed_documents)
    TypedDocument = Struct.new(:json, :file_stamp, :data)
    CachedInstance = Struct.new(:settings_stamp, :lookup, :checked_at)

    @instances = {}
    @mutex = Mutex.new

    # Returns the shared Lookup for a settings file, and reloads it if the file has changed. `overrides` take
    # precedence over the file. The block receives warnings. Raises SettingsError.
    def self.for(path, overrides = {}, &on_warning)
      @mutex.synchronize do
        instance = @instances[[path, overrides]]
        now = CLOCK.call
        return instance.lookup if instance && (now - instance.checked_at).between?(0, SETTINGS_CHECK_SECONDS)
        stamp = YamlFiles.stamp(path)
        unless instance && stamp && instance.settings_stamp == stamp
          @instances.shift if @instances.size >= MAX_INSTANCES
          lookup = new(Settings.load(path, overrides), CLOCK, on_warning)
          instance = @instances[[path, overrides]] = CachedInstance.new(stamp, lookup)
        end
        instance.checked_at = now
        instance.lookup
      end
    end

    attr_reader :settings

    def initialize(settings, clock, on_warning)
      @settings, @clock, @on_warning = settings, clock, on_warning
      @cache = Cache.new(settings.cache, method(:warn_once))
      @names = DataSourceNames.new(settings.data_sources)
      @file_only_patterns = settings.files.map { |pattern| DataSourceNames.compile(pattern) }
      @files = YamlFiles.new
      @nodes, @sources, @marks, @warned_at = {}, {}, {}, {}
      @mutex = Mutex.new
    end

    # Returns the node's part of ConfigDB URLs, such as `nodes/3/`. The block interpolates each level's value.
    # `levels` replaces the setting of that name. Raises SettingsError.
    def level_path(levels = nil)
      @settings.parse_levels(levels || @settings.levels).map do |name, template|
        value = yield(template).to_s
        validate_level_value(name, value)
        "#{escape(name)}/#{escape(value)}/"
      end.join
    end

    # Returns the Hash for one `path` of Hiera's hierarchy, which is empty if there is no data. `datadir` is the
    # directory of the node's files, if it has any. Raises Error.
    def data(path, level_path, datadir = nil)
      @mutex.synchronize do
        source = find_source(path, datadir)
        next NO_DATA if source.nil?
        stamp = source.file && YamlFiles.stamp(source.file)
        unless source.file_only
          node = find_node(level_path)
          json = node.data.document(source.name, stamp && stamp.mtime)
          next restore_types(node, source, json, stamp) if json
        end
        stamp ? @files.read(source.file, stamp) : NO_DATA
      end
    end

    # Caches all documents of a node, and returns the number of non-empty ones. Raises Error.
    def fetch_all(level_path)
      @mutex.synchronize { find_node(level_path).data.fetch_all }
    end

    private

    # A Puppet run makes hundreds of lookups, which would all repeat the same warning.
    def warn_once(message)
      now = @clock.call
      return if @warned_at[message] && (now - @warned_at[message]).between?(0, WARNING_REPEAT_SECONDS)
      @warned_at.clear if @warned_at.size > MAX_WARNINGS
      @warned_at[message] = now
      @on_warning.call("configdb: #{message}")
    end

    def api
      @api ||= begin
        http = Http.new(@settings)
        keystone = Keystone.new(@settings, http, @cache, @clock) if @settings.auth == 'keystone'
        Api.new(@settings, http, keystone)
      end
    end

    # Returns the Source for a path, or nil if the path is invalid. Memoized, because every lookup needs it.
    def find_source(path, datadir)
      @sources.clear if @sources.size > MAX_DATADIRS
      sources = @sources[datadir] ||= {}
      return sources[path] if sources.key?(path)
      sources.clear if sources.size > MAX_SOURCES
      sources[path] = valid_path?(path) ? build_source(path, datadir) : nil
    end

    def build_source(path, datadir)
      name = @names.name_for(path)
      file_only = @file_only_patterns.any? { |pattern| pattern =~ path || pattern =~ name }
      Source.new(name, datadir && File.join(datadir, "#{path}.yaml"), file_only)
    end

    def valid_path?(path)
      !path.empty? && path !~ /[\0-\x1f\\]/ && (path.split('/', -1) & ['', '.', '..']).empty?
    end

    # Returns the CachedNode for a level path, evicting the least recently used one if necessary.
    def find_node(level_path)
      return @last_node if @last_node && @last_node.level_path == level_path
      node = @nodes.delete(level_path) || build_node(level_path)
      @nodes.shift if @nodes.size >= MAX_NODES
      @last_node = @nodes[level_path] = node
    end

    def build_node(level_path)
      data = NodeData.new(@settings, method(:api), @cache, level_path, @clock, method(:warn_once))
      CachedNode.new(level_path, data, {})
    end

    def restore_types(node, source, json, stamp)
      document = node.typed_documents[source.name]
      return document.data if document && document.json.equal?(json) && document.file_stamp == stamp
      data = TypeMarks.restore_document(json, stamp ? type_marks(source.file, stamp) : {})
      node.typed_documents[source.name] = TypedDocument.new(json, stamp, data)
      data
    end

    # The marks are also cached on disk, so that not every process has to parse a large file for them.
    def type_marks(file, stamp)
      cache_key = "marks-#{Digest::SHA256.hexdigest(file)}"
      entry = @marks[file] ||= @cache.read(cache_key)
      unless entry && entry['stamp'] == stamp.to_a && entry['marks'].is_a?(Hash)
        entry = @marks[file] = { 'stamp' => stamp.to_a, 'marks' => TypeMarks.extract(@files.read(file, stamp)) }
        @cache.write(cache_key, entry)
      end
      entry['marks']
    rescue SettingsError => error
      warn_once("#{error.message}; its Symbols, dates and integer keys are returned as strings")
      {}
    end

    def validate_level_value(name, value)
      problem = if value.empty? then 'is empty, probably because it uses an undefined variable'
                elsif value.size > 128 then 'is longer than 128 characters'
                elsif value =~ %r{[/\0-\x1f]} || %w[. ..].include?(value) then 'cannot be used in a URL'
                end
      raise SettingsError, "the value of the level #{name} #{problem}; check the levels setting" if problem
    end

    def escape(text)
      text.dup.force_encoding('BINARY').gsub(/[^A-Za-z0-9_.~-]/n) { |byte| format('%%%02X', byte.ord) }
    end
  end
end
