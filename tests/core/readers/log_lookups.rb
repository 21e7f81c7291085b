# Compiles each manifest with Puppet, and prints one line for each: the keys that it asked Hiera for.
# Usage: log_lookups.rb DIRECTORY MODULES MANIFEST...
require 'puppet'
require 'puppet_pal'

directory, modules, *manifests = ARGV
Puppet.initialize_settings(%w[confdir vardir codedir].flat_map { |name| ["--#{name}", directory] })

keys = []
Puppet::Pops::Lookup.singleton_class.prepend(Module.new do
  define_method(:lookup) do |name, *arguments, &block|
    keys << name
    super(name, *arguments, &block)
  end
end)

manifests.each do |manifest|
  keys.clear
  Puppet::Pal.in_tmp_environment('test', modulepath: [modules], facts: {}) do |pal|
    pal.with_catalog_compiler(manifest_file: manifest, &:evaluate_additions)
  end
  puts keys.uniq.sort.join(' ')
end
