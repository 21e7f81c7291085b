require "fileutils"

module MCollective
  module Agent
    # Behaves like the agent of the same name on a Fuel node, including its flaws: it writes in place, follows symlinks,
    # and sets the owner and mode only afterward.
    class Uploadfile < RPC::Agent
      action "upload" do
        path = request[:path]
        directory = File.dirname(path)
        if File.exist?(path) && !request[:overwrite]
          reply.fail!("File #{path} already exists and may not be overwritten")
        end
        unless File.directory?(directory)
          reply.fail!("Directory #{directory} does not exist") unless request[:parents]
          FileUtils.mkdir_p(directory)
        end
        File.open(path, "wb") { |file| file.write(request[:content]) }
        FileUtils.chown(request[:user_owner], request[:group_owner], path)
        FileUtils.chmod(request[:permissions].to_i(8), path)
        FileUtils.chmod(request[:dir_permissions].to_i(8), directory) if request[:dir_permissions]
        reply[:msg] = "File was uploaded!"
      end
    end
  end
end
