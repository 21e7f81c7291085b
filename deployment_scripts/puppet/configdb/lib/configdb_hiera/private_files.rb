# encoding: utf-8
module ConfigdbHiera
  # Reads and writes files that contain secrets and must be accessible only to their owner.
  #
  # `label` describes the file in error messages, as in "the token file".
  module PrivateFiles
    MAX_BYTES = 1024 * 1024

    class << self
      # Returns the bytes of a file. The file, and a symlink to it, must belong to this user or to root.
      # Raises SettingsError.
      def read(path, label, max_bytes = MAX_BYTES)
        link = File.lstat(path)
        reject(path, label, 'is a symlink that belongs to another user') if link.symlink? && !trusted_owner?(link)
        # Check the open file rather than the path, to avoid a race. NONBLOCK keeps a FIFO from blocking us.
        File.open(path, File::RDONLY | File::NONBLOCK) do |file|
          check_file(path, label, file.stat, max_bytes)
          file.binmode
          content = file.read(max_bytes + 1) || ''
          reject(path, label, "is larger than #{max_bytes} bytes") if content.size > max_bytes
          content
        end
      rescue SystemCallError => error
        raise SettingsError, "cannot read #{label} #{path}: #{errno_name(error)}"
      end

      # Atomically writes a file with mode 0600. Raises SystemCallError.
      def write(path, content)
        temp_path = "#{path}.#{Process.pid}.#{rand(1 << 32).to_s(16)}"
        File.open(temp_path, File::WRONLY | File::CREAT | File::EXCL, 0600) do |file|
          file.binmode
          file.write(content)
        end
        File.rename(temp_path, path)
      rescue SystemCallError
        File.unlink(temp_path) if File.exist?(temp_path)
        raise
      end

      # Creates a directory with mode 0700, or checks that the existing one is private. Raises SettingsError.
      def ensure_directory(path, label)
        parent = File.dirname(path)
        unless File.directory?(parent)
          require 'fileutils'
          FileUtils.mkdir_p(parent)
        end
        begin
          Dir.mkdir(path, 0700)
        rescue Errno::EEXIST
          check_directory(path, label, File.lstat(path))
        end
      rescue SystemCallError => error
        raise SettingsError, "cannot create #{label} #{path}: #{errno_name(error)}"
      end

      # Returns a name such as ENOENT. Unlike the error's message, it does not repeat the path.
      def errno_name(error)
        error.class.name.split('::').last
      end

      private

      def check_file(path, label, stat, max_bytes)
        reject(path, label, 'is not a regular file') unless stat.file?
        reject(path, label, 'belongs to another user') unless trusted_owner?(stat)
        check_mode(path, label, stat, '0600')
        reject(path, label, "is larger than #{max_bytes} bytes") if stat.size > max_bytes
      end

      def check_directory(path, label, stat)
        reject(path, label, 'is not a directory') unless stat.directory?
        reject(path, label, 'belongs to another user') unless stat.uid == Process.euid
        check_mode(path, label, stat, '0700')
      end

      def check_mode(path, label, stat, private_mode)
        return if stat.mode & 077 == 0
        mode = format('%04o', stat.mode & 07777)
        reject(path, label, "is accessible to other users (mode #{mode}); set its mode to #{private_mode}")
      end

      def trusted_owner?(stat)
        [0, Process.euid].include?(stat.uid)
      end

      def reject(path, label, problem)
        raise SettingsError, "#{label} #{path} #{problem}"
      end
    end
  end
end
