# encoding: utf-8
require 'digest'
require 'securerandom'

module ConfigdbHiera
  # The ConfigDB API calls that lookups need. They use IDs, because servers may redirect URLs with names.
  #
  # Methods that take an `etag` return nil if the resource has not changed. All methods raise UnavailableError.
  class Api
    SERVICE = 'ConfigDB'
    EMBEDDED_SERVER = %r{\Aconfigdb-sync/}
    # The digest of a document without keys (docs/reference/configdb-api.md, ETags).
    EMPTY_DIGEST = Digest::SHA256.hexdigest('')

    Resource = Struct.new(:etag, :value, :supports_digests)

    # `keystone` is nil unless the `auth` setting is `keystone`.
    def initialize(settings, http, keystone)
      @settings, @http, @keystone = settings, http, keystone
    end

    # Returns a Resource with all components.
    def components(etag)
      get_resource('/components', etag) { |body| Json.parse_array(body, SERVICE) }
    end

    # Returns a Resource with the digests of a node's effective documents by definition ID. tuning-box lacks this call.
    def digests(level_path, etag)
      get_resource("#{environment_path}/#{level_path}etags", etag) do |body|
        Hash[Json.parse_object(body, SERVICE).map { |id, digests| [id, effective_digest(digests)] }]
      end
    end

    # Returns the IDs of the environment's components.
    def component_ids
      ids = Json.parse_object(get(environment_path, {}).body, SERVICE)['components']
      raise UnavailableError, "#{SERVICE} returned an environment without components" unless ids.is_a?(Array)
      ids
    end

    # Returns a Resource with the effective data of one document.
    def document(level_path, id, etag)
      path = "#{environment_path}/#{level_path}resources/#{id}/values?effective"
      get_resource(path, etag) { |body| Json.parse_object(body, SERVICE) }
    end

    private

    def environment_path
      "/environments/#{@settings.environment}"
    end

    def effective_digest(digests)
      digest = digests['effective'] if digests.is_a?(Hash)
      raise UnavailableError, "#{SERVICE} returned invalid digests" unless digest.is_a?(String)
      digest
    end

    def get_resource(path, etag)
      response = get(path, etag ? { 'If-None-Match' => etag } : {})
      return nil if response.status == 304 && etag
      raise UnavailableError, "#{SERVICE} returned HTTP #{response.status}" unless response.status == 200
      supports_digests = !EMBEDDED_SERVER.match(response.headers['server-product'].to_s).nil?
      Resource.new(response.headers['etag'], yield(response.body), supports_digests)
    end

    def get(path, headers)
      response = send_request(path, headers)
      response = send_request(path, headers) if response.status == 401 && @keystone && @keystone.renew_token
      case response.status
      when 200, 304 then response
      when 401, 403 then raise UnavailableError, "#{SERVICE} rejected the credentials (HTTP #{response.status})"
      when 404 then raise UnavailableError, "#{path[0, 200]} was not found in #{SERVICE}"
      when 300..399
        raise UnavailableError, "#{SERVICE} returned HTTP #{response.status}, but redirects are not followed"
      else raise UnavailableError, "#{SERVICE} returned HTTP #{response.status}"
      end
    end

    def send_request(path, headers)
      headers = headers.merge('X-Auth-Token' => token) unless @settings.auth == 'none'
      # The unique URL keeps a proxy from serving stale data even if it ignores the header, as nginx does.
      url = "#{base_url}#{path}#{path.include?('?') ? '&' : '?'}_=#{SecureRandom.hex(8)}"
      @http.request(:Get, url, headers.merge('Cache-Control' => 'no-cache, no-store'), SERVICE)
    end

    def token
      return @keystone.token.id if @keystone
      token = PrivateFiles.read(@settings.token_file, 'the token file').strip
      raise SettingsError, "the token file #{@settings.token_file} has no valid token" unless token =~ /\A[!-~]+\z/
      token
    end

    def base_url
      url = @settings.url || (@keystone && @keystone.endpoint) || @settings.fallback_url
      raise UnavailableError, "Keystone's catalog has no endpoint of type config; set url" if url.nil?
      raise UnavailableError, "Keystone's catalog has an invalid URL for #{SERVICE}" unless url =~ Settings::URL_PATTERN
      url.sub(%r{/+\z}, '')
    end
  end
end
