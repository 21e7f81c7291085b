# encoding: utf-8
require 'digest'

module ConfigdbHiera
  # The effective documents of one node, cached in memory and on disk.
  #
  # The index maps data source names to IDs, and is refreshed when its TTL expires. The embedded server also provides
  # the digests of all documents, so only changed ones are fetched. With tuning-box, each document is fetched again.
  class NodeData
    # The data sources for rules, sync metadata and older changes, which do not correspond to files.
    INTERNAL_DATA_SOURCES = %w[bookkeeping bookkeeping-history].freeze

    # `api_factory` returns an Api, and is called only if a request is needed. `level_path` is like `nodes/3/`.
    def initialize(settings, api_factory, cache, level_path, clock, on_warning)
      @settings, @api_factory, @cache = settings, api_factory, cache
      @level_path, @clock, @on_warning = level_path, clock, on_warning
      @index_key = Digest::SHA256.hexdigest([settings.cache_scope, level_path].inspect)
      @documents = {}
    end

    # Returns the effective data of a data source, or nil if it is missing or empty. An index that is older than
    # `file_mtime`, the modification time of the node's file, is refreshed first. Raises Error.
    def document(name, file_mtime = nil)
      return nil if INTERNAL_DATA_SOURCES.include?(name)
      @index ||= read_cached_index
      refresh_index if index_stale?(file_mtime)
      id = @index['ids'][name]
      return nil if id.nil?
      digest = @index['digests'] && @index['digests'][id.to_s]
      return nil if digest == Api::EMPTY_DIGEST
      entry = cached_document(name)
      entry = fetch_document(name, id, entry) unless entry && (current?(entry, digest) || backing_off?)
      entry['data'].empty? ? nil : entry['data']
    end

    # Caches every document for use during an outage. Returns the number of non-empty documents.
    def fetch_all
      @index = fetch_index.merge('checked_at' => now)
      count = @index['ids'].keys.count { |name| document(name) }
      @cache.write(@index_key, @index)
      count
    end

    private

    def api
      @api_factory.call
    end

    def now
      @clock.call
    end

    def recent?(time, max_age)
      time.is_a?(Numeric) && (now - time).between?(0, max_age)
    end

    # Whether a request failed too recently to try again.
    def backing_off?
      @settings.when_unavailable == 'last-known' && recent?(@index['failed_at'], @settings.retry)
    end

    def index_stale?(file_mtime)
      return true if @index.nil?
      return false if backing_off?
      file_changed = file_mtime && file_mtime <= now && file_mtime >= @index['checked_at']
      file_changed || !recent?(@index['checked_at'], @settings.ttl)
    end

    def read_cached_index
      index = @cache.read(@index_key)
      return nil unless index && index['ids'].is_a?(Hash) && index['checked_at'].is_a?(Numeric)
      index if index['digests'].nil? || index['digests'].is_a?(Hash)
    end

    def refresh_index
      started_at = now
      @index = fetch_index.merge('checked_at' => started_at)
      @cache.write(@index_key, @index)
    rescue UnavailableError => error
      raise if @index.nil?
      fall_back_to_cache(error)
    end

    def fetch_index
      old_index = @index || {}
      components = api.components(old_index['components_etag'])
      # tuning-box has no ETags, so it always returns the components.
      return fetch_index_without_digests(components.value) if components && !components.supports_digests
      fetch_index_with_digests(components, old_index)
    end

    # `components` is nil if they have not changed since `old_index`.
    def fetch_index_with_digests(components, old_index)
      resource = api.digests(@level_path, old_index['digests'] && old_index['digests_etag'])
      digests = resource ? resource.value : old_index['digests']
      # Unknown IDs mean that a component was added to the environment. The old index lacks their names.
      components = api.components(nil) unless components || (digests.keys - known_ids(old_index)).empty?
      definitions = components ? list_definitions(components.value) : old_index['ids'].to_a
      {
        'ids' => index_by_name(definitions.select { |_, id| digests.key?(id.to_s) }),
        'components_etag' => components ? components.etag : old_index['components_etag'],
        'digests' => digests,
        'digests_etag' => resource ? resource.etag : old_index['digests_etag']
      }
    end

    def known_ids(index)
      index['ids'].values.map(&:to_s)
    end

    def fetch_index_without_digests(components)
      component_ids = api.component_ids
      definitions = list_definitions(components).select { |_, _, component_id| component_ids.include?(component_id) }
      { 'ids' => index_by_name(definitions), 'digests' => nil }
    end

    # Returns [name, ID, component ID] for each resource definition.
    def list_definitions(components)
      components.flat_map do |component|
        component.fetch('resource_definitions').map do |definition|
          [definition.fetch('name'), Integer(definition.fetch('id')), component['id']]
        end
      end
    rescue KeyError, TypeError, NoMethodError, ArgumentError
      raise UnavailableError, "#{Api::SERVICE} returned invalid components"
    end

    def index_by_name(definitions)
      definitions.each_with_object({}) do |(name, id), ids|
        raise UnavailableError, "the environment has two data sources named #{name.inspect}" if ids.key?(name)
        ids[name] = id
      end
    end

    # Without a digest, a document is current if it was fetched after the last refresh of the index.
    def current?(entry, digest)
      digest ? entry['etag'] == "\"#{digest}\"" : entry['checked_at'] >= @index['checked_at']
    end

    def cached_document(name)
      @documents[name] ||= begin
        entry = @cache.read(document_key(name))
        entry if entry && entry['data'].is_a?(Hash) && entry['checked_at'].is_a?(Numeric)
      end
    end

    # Returns the new cache entry, or `old_entry` if ConfigDB is unavailable.
    def fetch_document(name, id, old_entry)
      raise UnavailableError, "#{Api::SERVICE} is unavailable, and #{name} is not cached" if backing_off?
      started_at = now
      resource = api.document(@level_path, id, old_entry && old_entry['etag'])
      entry = resource ? { 'etag' => resource.etag, 'data' => resource.value } : old_entry
      entry = @documents[name] = entry.merge('name' => name, 'checked_at' => started_at)
      @cache.write(document_key(name), entry)
      entry
    rescue UnavailableError => error
      raise if old_entry.nil?
      fall_back_to_cache(error)
      old_entry
    end

    def document_key(name)
      "#{@index_key}-#{Digest::SHA256.hexdigest(name)}"
    end

    # Starts the back-off period, or raises the error if the settings do not allow stale data.
    def fall_back_to_cache(error)
      raise error unless @settings.when_unavailable == 'last-known'
      @on_warning.call("#{error.message}; using cached data for #{@level_path.chomp('/')}")
      @index = @index.merge('failed_at' => now)
      @cache.write(@index_key, @index)
    end
  end
end
