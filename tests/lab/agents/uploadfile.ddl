metadata :name        => "uploadfile",
         :description => "Writes a file",
         :author      => "configdb-sync",
         :license     => "Apache-2.0",
         :version     => "1.0",
         :url         => "https://example.com/configdb-sync",
         :timeout     => 60

action "upload", :description => "Write a file with owner and mode" do
  display :failed

  input :path,
        :prompt      => "Path",
        :description => "Where the file is to be",
        :type        => :string,
        :validation  => :shellsafe,
        :optional    => false,
        :maxlength   => 256

  input :content,
        :prompt      => "Content",
        :description => "What it is to hold",
        :type        => :string,
        :validation  => "^.+$",
        :optional    => false,
        :maxlength   => 0

  input :overwrite,
        :prompt      => "Overwrite",
        :description => "Whether to write over a file that is there",
        :type        => :boolean,
        :optional    => false,
        :default     => false

  input :parents,
        :prompt      => "Parents",
        :description => "Whether to make directories that are missing",
        :type        => :boolean,
        :optional    => false,
        :default     => true

  input :user_owner,
        :prompt      => "Owner",
        :description => "Whose it is to be",
        :type        => :string,
        :validation  => :shellsafe,
        :optional    => false,
        :default     => "root",
        :maxlength   => 0

  input :group_owner,
        :prompt      => "Group",
        :description => "Which group's it is to be",
        :type        => :string,
        :validation  => :shellsafe,
        :optional    => false,
        :default     => "root",
        :maxlength   => 0

  input :permissions,
        :prompt      => "Mode",
        :description => "Octal mode of the file",
        :type        => :string,
        :validation  => "^[0-7]{3,4}$",
        :optional    => false,
        :default     => "0644",
        :maxlength   => 4

  input :dir_permissions,
        :prompt      => "Mode of the directory",
        :description => "Octal mode of the directory that it is in",
        :type        => :string,
        :validation  => "^[0-7]{3,4}$",
        :optional    => true,
        :maxlength   => 4

  output :msg,
         :description => "What was done",
         :display_as  => "Result"
end
