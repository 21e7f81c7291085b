metadata :name        => "execute_shell_command",
         :description => "Runs a command",
         :author      => "configdb-sync",
         :license     => "Apache-2.0",
         :version     => "1.0",
         :url         => "https://example.com/configdb-sync",
         :timeout     => 3600

action "execute", :description => "Run a command and return its output" do
  display :failed

  input :cmd,
        :prompt      => "Command",
        :description => "The command to run",
        :type        => :string,
        :validation  => ".*",
        :optional    => false,
        :maxlength   => 0

  input :cwd,
        :prompt      => "Directory",
        :description => "The working directory",
        :type        => :string,
        :validation  => ".*",
        :optional    => true,
        :default     => "/tmp",
        :maxlength   => 0

  output :stdout,
         :description => "The standard output",
         :display_as  => "Output"

  output :stderr,
         :description => "The standard error",
         :display_as  => "Errors"

  output :exit_code,
         :description => "The exit code",
         :display_as  => "Exit code"
end
