# encoding: utf-8
require 'net/http'
require 'openssl'
require 'timeout'
require 'uri'

module ConfigdbHiera
  # An HTTP client with time and size limits. It verifies TLS, and uses neither redirects nor proxies.
  class Http
    # Header names are in lower case.
    Response = Struct.new(:status, :headers, :body)

    # A separate class, because Net::HTTP rescues Timeout::Error and may retry.
    class DeadlineExceeded < RuntimeError; end

    CONNECTION_ERRORS = [
      SystemCallError, SocketError, IOError, Net::ProtocolError, Net::HTTPBadResponse, Net::HTTPHeaderSyntaxError,
      URI::Error, ArgumentError
    ].freeze
    # Compression is disabled because it would defeat the size limit.
    DEFAULT_HEADERS = {
      'Accept' => 'application/json', 'Accept-Encoding' => 'identity', 'User-Agent' => 'configdb-sync-hiera'
    }.freeze

    def initialize(settings)
      @settings = settings
    end

    # Returns the Response for any status. `service` names the server in errors. Raises UnavailableError.
    def request(method, url, headers, service, body = nil)
      uri = URI.parse(url)
      request = Net::HTTP.const_get(method).new(uri.request_uri, DEFAULT_HEADERS.merge(headers))
      request.body = body if body
      Timeout.timeout(@settings.time_limit, DeadlineExceeded) { perform(uri, request, service) }
    rescue DeadlineExceeded, Timeout::Error
      raise UnavailableError, "the request to #{service} timed out"
    rescue OpenSSL::SSL::SSLError => error
      raise UnavailableError, "the TLS connection to #{service} failed: #{sanitize(error.message)}"
    rescue *CONNECTION_ERRORS => error
      address = uri ? " (#{uri.host}:#{uri.port})" : ''
      raise UnavailableError, "the request to #{service} failed: #{error.class.name.split('::').last}#{address}"
    end

    private

    def perform(uri, request, service)
      build_connection(uri).start do |http|
        response = nil
        http.request(request) do |raw_response|
          response = Response.new(raw_response.code.to_i, read_headers(raw_response), read_body(raw_response, service))
        end
        response
      end
    end

    def build_connection(uri)
      # The nil disables the proxy from the environment.
      http = Net::HTTP.new(uri.hostname, uri.port, nil)
      http.open_timeout = http.read_timeout = @settings.timeout
      http.max_retries = 0 if http.respond_to?(:max_retries=)
      return http unless uri.scheme == 'https'
      http.use_ssl = true
      http.ca_file = @settings.ca_file if @settings.ca_file
      http.verify_mode = @settings.insecure ? OpenSSL::SSL::VERIFY_NONE : OpenSSL::SSL::VERIFY_PEER
      http
    end

    def read_headers(response)
      headers = {}
      response.each_header { |name, value| headers[name.downcase] = value }
      headers
    end

    def read_body(response, service)
      chunks, size, limit = [], 0, @settings.max_bytes
      response.read_body do |chunk|
        size += chunk.size
        raise UnavailableError, "#{service} returned more than #{limit} bytes" if size > limit
        chunks << chunk
      end
      # Net::HTTP silently accepts a truncated body.
      raise UnavailableError, "the response from #{service} was truncated" if size < response.content_length.to_i
      chunks.join
    end

    def sanitize(text)
      text.to_s.gsub(/[^ -~]/, '?')[0, 200]
    end
  end
end
