# encoding: utf-8
module ConfigdbHiera
  # Messages never include secrets or the body of a response.
  class Error < StandardError; end

  # The local configuration is invalid. Cached data is never used instead.
  class SettingsError < Error; end

  # ConfigDB or Keystone is unreachable, rejects the request or sends an invalid response. Depending on the
  # `when_unavailable` setting, cached data is used instead.
  class UnavailableError < Error; end
end
