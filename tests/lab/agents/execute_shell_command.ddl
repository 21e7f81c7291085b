metadata :name        => "execute_shell_command",
         :description => "Runs a command",
         :author      => "configdb-sync",
         :license     => "Apache-2.0",
         :version     => "1.0",
         :url         => "https://example.com/configdb-sync",
         :timeout     => 3600

action "execute", :description => "Run a command and give what it printed" do
  display :failed

  input :cmd,
        :prompt      => "Command",
        :description => "What to run",
        :type        => :string,
        :validation  => ".*",
        :optional    => false,
        :maxlength   => 0

  input :cwd,
        :prompt      => "Directory",
        :description => "Where to run it",
        :type        => :string,
        :validation  => ".*",
        :optional    => true,
        :default     => "/tmp",
        :maxlength   => 0

  output :stdout,
         :description => "What it printed",
         :display_as  => "Output"

  output :stderr,
         :description => "What it complained of",
         :display_as  => "Errors"

  output :exit_code,
         :description => "How it ended",
         :display_as  => "Exit code"
end
