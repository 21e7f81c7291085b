# encoding: utf-8
module ConfigdbHiera
  # Maps the paths of Hiera's hierarchy to ConfigDB data sources (docs/design/files.md).
  #
  # A data source is named after its path, unless the path contains the node's name. Hiera has already interpolated
  # the paths, so they are matched against patterns with `*` instead of each placeholder.
  class DataSourceNames
    PATTERNS = {
      'override/node/*' => 'override/node',
      'override/configuration/*' => 'override/configuration/node',
      'override/*' => 'override/hostname'
    }.freeze
    # These paths are used as data source names unchanged, even though they match a pattern.
    LITERAL_NAMES = %w[
      override/plugins override/common override/configuration override/node override/configuration/role
      override/configuration/cluster override/configuration/default_route override/configuration/remove_ovs_usage
    ].freeze

    # Compiles a pattern in which `*` matches any text without a slash.
    def self.compile(pattern)
      Regexp.new('\A' + pattern.split('*', -1).map { |text| Regexp.escape(text) }.join('[^/]+') + '\z')
    end

    # `extra_sources` maps the names of additional data sources to their paths, which may have `*` or placeholders.
    def initialize(extra_sources = {})
      patterns = PATTERNS.dup
      @literal_names = LITERAL_NAMES.dup
      extra_sources.each do |name, path|
        pattern = path.gsub(/%\{[^}]*\}/, '*')
        patterns[pattern] = name
        @literal_names << pattern if pattern == name
      end
      longest_first = patterns.sort_by { |pattern, _| -pattern.size }
      @patterns = longest_first.map { |pattern, name| [self.class.compile(pattern), name] }
    end

    def name_for(path)
      return path if @literal_names.include?(path)
      _, name = @patterns.find { |regexp, _| regexp =~ path }
      name || path
    end
  end
end
