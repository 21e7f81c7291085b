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
        :description => "The path of the file",
        :type        => :string,
        :validation  => :shellsafe,
        :optional    => false,
        :maxlength   => 256

  input :content,
        :prompt      => "Content",
        :description => "The content of the file",
        :type        => :string,
        :validation  => "^.+$",
        :optional    => false,
        :maxlength   => 0

  input :overwrite,
        :prompt      => "Overwrite",
        :description => "Whether to overwrite an existing file",
        :type        => :boolean,
        :optional    => false,
        :default     => false

  input :parents,
        :prompt      => "Parents",
        :description => "Whether to create missing directories",
        :type        => :boolean,
        :optional    => false,
        :default     => true

  input :user_owner,
        :prompt      => "Owner",
        :description => "The owner of the file",
        :type        => :string,
        :validation  => :shellsafe,
        :optional    => false,
        :default     => "root",
        :maxlength   => 0

  input :group_owner,
        :prompt      => "Group",
        :description => "The group of the file",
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
        :description => "Octal mode of the parent directory",
        :type        => :string,
        :validation  => "^[0-7]{3,4}$",
        :optional    => true,
        :maxlength   => 4

  output :msg,
         :description => "A status message",
         :display_as  => "Result"
end
