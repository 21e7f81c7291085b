# encoding: utf-8
require 'digest'
require 'time'

module ConfigdbHiera
  # Password authentication with Keystone v3, or v2.0 as a fallback. Tokens are cached on disk until they expire.
  class Keystone
    SERVICE = 'Keystone'
    CONFIGDB_SERVICE_TYPE = 'config'
    EXPIRY_MARGIN_SECONDS = 30
    # If the clocks disagree, a new token may look expired. Use it anyway and let ConfigDB decide.
    MIN_LIFETIME_SECONDS = 60

    # `endpoints` are ConfigDB's URLs in the catalog.
    Token = Struct.new(:id, :expires_at, :endpoints)

    # `clock` returns the current time in seconds.
    def initialize(settings, http, cache, clock)
      @http, @cache, @clock = http, cache, clock
      @login = settings.login
    end

    # Returns an unexpired Token. Raises UnavailableError.
    def token
      @token = nil if @token && expired?(@token)
      @token ||= cached_token || fetch_token
    end

    # Returns ConfigDB's URL from the catalog, or nil. Raises UnavailableError if there are several.
    def endpoint
      urls = token.endpoints
      return urls.first if urls.size < 2
      choices = urls.map { |url| url =~ Settings::URL_PATTERN ? url : '(invalid URL)' }.join(', ')
      raise UnavailableError,
            "#{SERVICE}'s catalog has several endpoints of type #{CONFIGDB_SERVICE_TYPE}: #{choices}; set region or url"
    end

    # Fetches a token even if the current one has not expired. Returns whether the token changed.
    def renew_token
      old_id = @token && @token.id
      @token = fetch_token
      @token.id != old_id
    end

    private

    def expired?(token)
      @clock.call > token.expires_at - EXPIRY_MARGIN_SECONDS
    end

    def cache_key
      account = @login.reject { |name, _| name == 'password' }.sort.inspect
      "token-#{Digest::SHA256.hexdigest(account)}"
    end

    def cached_token
      token = Token.new(*(@cache.read(cache_key) || {}).values_at('id', 'expires_at', 'endpoints'))
      valid = token.id.is_a?(String) && token.expires_at.is_a?(Numeric) && token.endpoints.is_a?(Array)
      token if valid && !expired?(token)
    end

    def fetch_token
      token = authenticate_v3 || authenticate_v2
      token.expires_at = [token.expires_at, @clock.call + MIN_LIFETIME_SECONDS].max
      @cache.write(cache_key, 'id' => token.id, 'expires_at' => token.expires_at, 'endpoints' => token.endpoints)
      token
    end

    # Returns nil if Keystone has no v3 API.
    def authenticate_v3
      user = {
        'name' => @login['username'], 'password' => @login['password'].to_s, 'domain' => { 'name' => user_domain }
      }
      auth = { 'identity' => { 'methods' => ['password'], 'password' => { 'user' => user } } }
      if @login['project']
        auth['scope'] = { 'project' => { 'name' => @login['project'], 'domain' => { 'name' => project_domain } } }
      end
      response = post('/v3/auth/tokens', 'auth' => auth)
      return nil if response.status == 404
      check_accepted(response, user_domain, project_domain)
      parse_token(response, 201) do |body|
        token = body.fetch('token')
        urls = find_endpoints(token['catalog']) { |endpoint| endpoint['url'] if endpoint['interface'] == interface }
        Token.new(response.headers.fetch('x-subject-token'), parse_expiry(token['expires_at']), urls)
      end
    end

    def authenticate_v2
      credentials = { 'username' => @login['username'], 'password' => @login['password'].to_s }
      auth = { 'passwordCredentials' => credentials }
      auth['tenantName'] = @login['project'] if @login['project']
      response = post('/v2.0/tokens', 'auth' => auth)
      check_accepted(response)
      parse_token(response, 200) do |body|
        access = body.fetch('access')
        token = access.fetch('token')
        urls = find_endpoints(access['serviceCatalog']) { |endpoint| endpoint["#{interface}URL"] }
        Token.new(token.fetch('id'), parse_expiry(token['expires']), urls)
      end
    end

    def post(path, body)
      base_url = @login['auth_url'].sub(%r{/+\z}, '').sub(%r{/v(3|2\.0)\z}, '')
      @http.request(:Post, base_url + path, { 'Content-Type' => 'application/json' }, SERVICE, JSON.generate(body))
    end

    def user_domain
      @login['user_domain'] || Settings::DEFAULT_DOMAIN
    end

    def project_domain
      @login['project_domain'] || Settings::DEFAULT_DOMAIN
    end

    def interface
      @login['interface'] || 'public'
    end

    # Keystone does not report which credential is wrong, so the error lists the user, the project and their domains.
    # The v2.0 API has no domains.
    def check_accepted(response, user_domain = nil, project_domain = nil)
      return unless [401, 403].include?(response.status)
      account = "user #{qualify(@login['username'], user_domain)}"
      account += " for project #{qualify(@login['project'], project_domain)}" if @login['project']
      raise UnavailableError, "#{SERVICE} rejected the credentials of #{account}; check these names and the password"
    end

    def qualify(name, domain)
      domain ? "#{name} (domain #{domain})" : name
    end

    # Yields the parsed body, and validates the Token that the block builds from it.
    def parse_token(response, expected_status)
      unless response.status == expected_status
        raise UnavailableError, "#{SERVICE} returned HTTP #{response.status} for the login"
      end
      token = begin
        yield Json.parse_object(response.body, SERVICE)
      rescue KeyError, TypeError, NoMethodError
        nil  # Raise outside this block. Otherwise Ruby would print the original error, which may quote the response.
      end
      raise UnavailableError, "#{SERVICE} returned a response without a token" unless token
      raise UnavailableError, "#{SERVICE} returned a token without a valid expiration time" unless token.expires_at
      return token if token.id.is_a?(String) && token.id =~ /\A[!-~]+\z/
      raise UnavailableError, "#{SERVICE} returned an invalid token"
    end

    # Returns a Unix timestamp, or nil if the text is not a time.
    def parse_expiry(text)
      Time.parse(text.to_s =~ /(Z|[-+]\d\d:?\d\d)\z/ ? text : "#{text}Z").to_i
    rescue ArgumentError
      nil
    end

    # Returns ConfigDB's distinct URLs in the configured region. The block returns an endpoint's URL, or nil.
    def find_endpoints(catalog, &block)
      return [] unless catalog.is_a?(Array)
      services = catalog.grep(Hash).select { |service| service['type'] == CONFIGDB_SERVICE_TYPE }
      endpoints = services.map { |service| service['endpoints'] }.grep(Array).flatten.grep(Hash)
      urls = endpoints.select { |endpoint| in_region?(endpoint) }.map(&block).grep(String)
      urls.map { |url| url.sub(%r{/+\z}, '') }.uniq
    end

    def in_region?(endpoint)
      @login['region'].nil? || endpoint.values_at('region', 'region_id').include?(@login['region'])
    end
  end
end
