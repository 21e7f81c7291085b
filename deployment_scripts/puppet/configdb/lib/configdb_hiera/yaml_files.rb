# encoding: utf-8
require 'date'
require 'yaml'

module ConfigdbHiera
  # Reads a node's YAML files, and caches them until they change.
  class YamlFiles
    # The text is not valid YAML or has an unsupported tag. The message is a short detail that omits the content.
    class UnreadableError < StandardError; end

    # Tags of plain data. Other tags can make Psych instantiate any class.
    DATA_TAG = %r{\A(?:tag:yaml\.org,2002:[a-z]+|!|!binary|!float|!str|!ruby/sym|!ruby/symbol)\z}
    LINE_BREAK = /\r\n|[\r\n\u0085\u2028\u2029]/
    QUOTING_HINT = 'a value with a special character, such as ! * % @ { [ or :, needs single quotes'
    MAX_BYTES = 64 * 1024 * 1024

    # Identifies one version of a file.
    Stamp = Struct.new(:inode, :bytes, :seconds, :nanoseconds) do
      def mtime
        seconds + nanoseconds / 1e9
      end
    end
    Entry = Struct.new(:stamp, :data)

    # Parses a YAML text. Raises UnreadableError, also for serialized Ruby objects.
    # With `unique_keys`, a duplicate key is an error too. Otherwise the last one wins, as in Hiera.
    def self.parse(text, unique_keys = false)
      text = text.dup.force_encoding('UTF-8')
      raise UnreadableError, 'invalid UTF-8' unless text.valid_encoding?
      begin
        return build_value(text, unique_keys)
      rescue UnreadableError, NoMemoryError, SignalException, SystemExit
        raise
      rescue Exception => error # In Ruby 1.9, Psych's syntax errors are not StandardErrors.
        # Raise outside this block. Otherwise Ruby would print the parser error, which may quote the file's content.
        position = error.respond_to?(:column) && format_position(text, error.line, error.column)
      end
      raise UnreadableError, "#{position || error.class.name}; #{QUOTING_HINT}"
    end

    def self.build_value(text, unique_keys)
      # YAML.safe_load is not an option: Ruby 1.9 lacks it, and Puppet 3 replaces it with an incompatible method.
      document = Psych.parse(text)
      return nil unless document
      check_tags(document, text)
      check_unique_keys(document, text) if unique_keys
      document.to_ruby
    end

    def self.check_tags(node, text)
      reject_node(node, text, "unsupported tag; #{QUOTING_HINT}") if node.tag && node.tag !~ DATA_TAG
      node.children.each { |child| check_tags(child, text) } if node.children
    end

    def self.check_unique_keys(node, text)
      if node.is_a?(Psych::Nodes::Mapping)
        keys = node.children.each_slice(2).map(&:first).grep(Psych::Nodes::Scalar)
        equal_keys = keys.group_by(&:value).values.find { |group| group.size > 1 }
        reject_node(equal_keys[1], text, 'duplicate key; remove one of the two') if equal_keys
      end
      node.children.each { |child| check_unique_keys(child, text) } if node.children
    end

    # YAML nodes report their position only in Ruby 2.5 and later.
    def self.reject_node(node, text, reason)
      raise UnreadableError, reason unless node.respond_to?(:start_line)
      raise UnreadableError, "#{format_position(text, node.start_line + 1, node.start_column + 1)}: #{reason}"
    end

    # Converts a YAML parser position to a line and column that match `grep -n`. YAML recognizes several kinds of line
    # break, whereas grep counts only line feeds.
    def self.format_position(text, yaml_line, yaml_column)
      earlier_text = text.split(/(#{LINE_BREAK})/).first(2 * [yaml_line - 1, 0].max).join
      "line #{earlier_text.count("\n") + 1}, column #{earlier_text.rpartition("\n").last.size + yaml_column}"
    end
    private_class_method :build_value, :check_tags, :check_unique_keys, :reject_node, :format_position

    # Returns the Stamp of a file, or nil if it does not exist.
    def self.stamp(path)
      # Most levels of a hierarchy have no file, and an exception for each would be slow.
      return nil unless File.file?(path)
      stat = File.stat(path)
      Stamp.new(stat.ino, stat.size, stat.mtime.to_i, stat.mtime.nsec)
    rescue SystemCallError
      nil
    end

    def initialize
      @entries = {}
    end

    # Returns a file's data, or {} if the file is missing or is not a mapping. Raises SettingsError.
    def read(path, stamp = YamlFiles.stamp(path))
      return {} if stamp.nil?
      entry = @entries[path]
      entry = @entries[path] = Entry.new(stamp, load_file(path, stamp)) unless entry && entry.stamp == stamp
      entry.data
    end

    private

    def load_file(path, stamp)
      raise SettingsError, "#{path} is larger than #{MAX_BYTES} bytes" if stamp.bytes > MAX_BYTES
      data = YamlFiles.parse(File.binread(path))
      data.is_a?(Hash) ? data : {}
    rescue SystemCallError => error
      raise SettingsError, "cannot read #{path}: #{PrivateFiles.errno_name(error)}"
    rescue UnreadableError => error
      raise SettingsError, "#{path} is not valid YAML (#{error.message})"
    end
  end
end
