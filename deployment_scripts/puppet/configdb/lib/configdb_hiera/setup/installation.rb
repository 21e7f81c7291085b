# encoding: utf-8
require 'fileutils'
require 'rbconfig'

module ConfigdbHiera
  module Setup
    # Installs and removes the backend's code, its settings file and its entry in hiera.yaml.
    #
    # The node's file system may be in a directory other than `/`. A "node path" is relative to that root, and a
    # "local path" includes it.
    class Installation
      SOURCE_DIR = File.expand_path('../../..', __FILE__)
      SCRIPT = File.expand_path('../../../hiera_backend', SOURCE_DIR)
      # The task configdb_hiera_off runs this link if it exists. It is created first and removed last, so that the task
      # also cleans up after an interrupted run.
      SCRIPT_LINK = '/etc/configdb-sync/hiera_backend'
      # Distinguishes a generated settings file from one that the operator wrote.
      GENERATED_MARKER = "# Written by configdb-sync's task"
      HIERA_YAML_PATHS = %w[/etc/hiera.yaml /etc/puppet/hiera.yaml /etc/puppetlabs/puppet/hiera.yaml].freeze
      # Removal searches all of these, because the code may have been installed for a different Ruby.
      RUBY_LIB_DIRS = %w[/usr/local/lib /usr/local/lib/ruby /usr/local/share/ruby /usr/lib/ruby /usr/share/ruby].freeze
      CODE_PATHS = %w[configdb_hiera.rb configdb_hiera hiera/backend/configdb_backend.rb].freeze
      # The suffix of temporary files that a killed `write_atomically` or `PrivateFiles.write` leaves behind.
      TEMP_SUFFIX = /\A\.\d+\.(?:new|[0-9a-f]{1,8})\z/
      MAX_SYMLINKS = 40

      attr_reader :settings_file

      def initialize(root)
        @root = root
        @site_dir = RbConfig::CONFIG['sitelibdir']
        @settings_file = local_path(Settings::DEFAULT_PATH)
      end

      # Converts a node path to a local path, without following a symlink in its last segment. Raises SettingsError.
      def local_path(path)
        File.join(real_path(File.dirname(path)), File.basename(path))
      end

      # Converts a local path to a node path.
      def node_path(path)
        @root == '/' ? path : path[File.join(@root, '').size - 1..-1]
      end

      # Points SCRIPT_LINK to this version of the plugin. Raises SettingsError.
      def link_script
        link = local_path(SCRIPT_LINK)
        directory = File.dirname(link)
        PrivateFiles.ensure_directory(directory, 'the settings directory') unless File.directory?(directory)
        FileUtils.rm_f(link)
        File.symlink(SCRIPT, link)
      end

      def copy_code
        runtime_files.each do |name|
          write_atomically(local_path(File.join(@site_dir, name)), File.binread(File.join(SOURCE_DIR, name)), 0644)
        end
      end

      # Writes the settings file unless the operator wrote it. Raises SettingsError if its directory is not private.
      def write_settings(values)
        return if operator_settings?
        PrivateFiles.ensure_directory(File.dirname(@settings_file), 'the settings directory')
        content = "#{GENERATED_MARKER}. Delete this line to manage the file yourself.\n#{YAML.dump(values)}"
        PrivateFiles.write(@settings_file, content) unless read_settings == content.dup.force_encoding('BINARY')
      end

      # Whether the operator wrote the settings file.
      def operator_settings?
        File.exist?(@settings_file) && !File.binread(@settings_file).start_with?(GENERATED_MARKER)
      end

      # Returns [path, new text] for each hiera.yaml, without writing anything. Raises SettingsError.
      def prepare_hiera_yamls(keep_yaml)
        paths = hiera_yaml_files
        raise SettingsError, "no hiera.yaml found; tried #{HIERA_YAML_PATHS.join(', ')}" if paths.empty?
        paths.map { |path| [path, add_backend(path, keep_yaml)] }
      end

      def write_hiera_yamls(texts)
        texts.each do |path, text|
          write_atomically(path, text) unless File.binread(path) == text.dup.force_encoding('BINARY')
        end
      end

      def restore_hiera_yamls
        write_hiera_yamls(hiera_yaml_files.map { |path| [path, original_text(path)] })
      end

      # Returns the node paths that `remove` would delete or restore. The operator's settings file is not included.
      def installed_paths
        paths = edited_hiera_yamls + temp_hiera_yamls + settings_paths + code_paths + link_paths
        paths.map { |path| node_path(path) }.uniq
      end

      # Uninstalls the backend. Raises SettingsError if something cannot be removed. If the backend was added to a
      # hiera.yaml by hand, it raises before changing anything.
      def remove
        manual_file = hiera_yaml_files.find { |path| HieraYaml.lists_backend?(original_text(path)) }
        if manual_file
          raise SettingsError, "configdb was added to #{node_path(manual_file)} by hand; remove that line first"
        end
        restore_hiera_yamls
        (temp_hiera_yamls + settings_paths).each { |path| FileUtils.rm_rf(path, :secure => true) }
        remove_code
        FileUtils.rm_f(link_paths) if installed_paths.size == link_paths.size
        remove_if_empty(File.dirname(@settings_file))
        remaining_paths = installed_paths
        raise SettingsError, "cannot remove #{remaining_paths.join(', ')}" unless remaining_paths.empty?
      end

      # Returns the node's environment ID from the settings file or from Fuel's files, or nil.
      def environment
        candidates = [
          [@settings_file, 'environment'],
          [real_path('/etc/hiera/astute.yaml'), 'deployment_id'],
          [real_path('/etc/hiera/cluster.yaml'), 'deployment_id']
        ]
        candidates.each do |path, key|
          # These files can be large, so match the line instead of parsing them.
          id = File.file?(path) && File.binread(path)[/^#{key}:[ \t]*["']?(\d{1,18})["']?[ \t]*\r?$/, 1]
          return id.to_i if id
        end
        nil
      end

      private

      # Converts a node path to a local path, resolving symlinks as the node would so that none escapes the root.
      def real_path(path)
        current, segments, link_count = '/', path.split('/'), 0
        until segments.empty?
          segment = segments.shift
          next if segment.empty? || segment == '.'
          candidate = File.join(@root, current, segment)
          if segment == '..'
            current = File.dirname(current)
          elsif File.symlink?(candidate)
            raise SettingsError, "#{path} has too many levels of symbolic links" if (link_count += 1) > MAX_SYMLINKS
            target = File.readlink(candidate)
            current = '/' if target.start_with?('/')
            segments = target.split('/') + segments
          else
            current = File.join(current, segment)
          end
        end
        File.join(@root, current)
      end

      # Symlinks are resolved, so that writing replaces the target rather than the link.
      def hiera_yaml_files
        HIERA_YAML_PATHS.map { |path| real_path(path) }.select { |path| File.file?(path) }.uniq
      end

      def add_backend(path, keep_yaml)
        HieraYaml.add_backend(File.binread(path).force_encoding('UTF-8'), keep_yaml)
      rescue SettingsError => error
        raise SettingsError, "#{path}: #{error.message}"
      end

      def original_text(path)
        HieraYaml.remove_backend(File.binread(path))
      end

      def edited_hiera_yamls
        hiera_yaml_files.reject { |path| original_text(path) == File.binread(path) }
      end

      def temp_hiera_yamls
        hiera_yaml_files.flat_map { |path| temp_files(path) }
      end

      def settings_paths
        generated_files = operator_settings? ? [] : select_existing([@settings_file])
        generated_files + temp_files(@settings_file) + select_existing([local_path(Settings::SYSTEM_CACHE_DIR)])
      end

      def link_paths
        select_existing([local_path(SCRIPT_LINK)])
      end

      def code_paths
        library_dirs.flat_map do |directory|
          paths = CODE_PATHS.map { |name| local_path(File.join(directory, name)) }
          select_existing(paths) + paths.flat_map { |path| temp_files(path) }
        end
      end

      def remove_code
        code_paths.each { |path| FileUtils.rm_rf(path) }
        library_dirs.product(%w[hiera/backend hiera]).each do |directory, name|
          remove_if_empty(local_path(File.join(directory, name)))
        end
      end

      def remove_if_empty(path)
        Dir.rmdir(path) if File.directory?(path) && !File.symlink?(path) && list_directory(path).empty?
      end

      def library_dirs
        directories = RUBY_LIB_DIRS.product(%w[site_ruby vendor_ruby]).flat_map do |parent, name|
          directory = File.join(parent, name)
          [directory] + list_directory(real_path(directory)).map { |version| File.join(directory, version) }
        end
        ([@site_dir] + directories).uniq
      end

      def temp_files(path)
        directory, name = File.split(path)
        entries = list_directory(directory).select { |entry| entry.start_with?(name) }
        entries.select { |entry| entry[name.size..-1] =~ TEMP_SUFFIX }.map { |entry| File.join(directory, entry) }
      end

      def list_directory(path)
        File.directory?(path) ? (Dir.entries(path) - %w[. ..]).sort : []
      end

      # Includes dangling symlinks.
      def select_existing(paths)
        paths.select { |path| File.symlink?(path) || File.exist?(path) }
      end

      def read_settings
        PrivateFiles.read(@settings_file, 'the settings file')
      rescue SettingsError
        nil
      end

      # The files to install, relative to SOURCE_DIR. Lookups do not need the setup directory.
      def runtime_files
        paths = Dir.glob(File.join(SOURCE_DIR, '{configdb_hiera.rb,configdb_hiera/*.rb,hiera/backend/*.rb}'))
        paths.map { |path| path[SOURCE_DIR.size + 1..-1] }.sort
      end

      # Preserves the owner of an existing file, and its mode unless `mode` is given.
      def write_atomically(path, content, mode = nil)
        FileUtils.mkdir_p(File.dirname(path))
        stat = File.stat(path) if File.exist?(path)
        temp_path = "#{path}.#{Process.pid}.new"
        File.open(temp_path, File::WRONLY | File::CREAT | File::EXCL, 0600) do |file|
          file.binmode
          file.write(content)
          file.chown(stat.uid, stat.gid) if stat
          file.chmod(mode || stat.mode & 07777)
        end
        File.rename(temp_path, path)
      ensure
        FileUtils.rm_f(temp_path) if temp_path
      end
    end
  end
end
