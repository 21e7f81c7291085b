# encoding: utf-8
# The ConfigDB client that the Hiera 1-3 backend and the Hiera 5 function share. See docs/how-to/hiera-backend.md.
#
# It runs on Ruby 1.9.3 to 3.3 and uses only the standard library.
module ConfigdbHiera
  LIB_DIR = File.expand_path('../configdb_hiera', __FILE__)
  # The network libraries are slow to load, and most Puppet runs are served entirely from the cache.
  autoload :Http, File.join(LIB_DIR, 'http.rb')
  autoload :Keystone, File.join(LIB_DIR, 'keystone.rb')
end

%w[
  errors private_files setting_values settings data_source_names type_marks yaml_files json api cache node_data lookup
].each { |name| require File.join(ConfigdbHiera::LIB_DIR, name) }
