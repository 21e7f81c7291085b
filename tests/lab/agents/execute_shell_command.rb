module MCollective
  module Agent
    # Behaves like the agent of the same name on a Fuel node.
    class Execute_shell_command < RPC::Agent
      action "execute" do
        stdout, stderr = "", ""
        shell = Shell.new(request[:cmd],
                          "stdout" => stdout,
                          "stderr" => stderr,
                          "cwd"    => request[:cwd] || "/tmp")
        shell.runcommand
        reply[:stdout] = encode_output(stdout)
        reply[:stderr] = encode_output(stderr)
        reply[:exit_code] = exit_code(shell.status)
      end

      private

      # ASCII output is sent as text, anything else as bytes.
      def encode_output(output)
        output.dup.force_encoding(output.b.ascii_only? ? Encoding::UTF_8 : Encoding::BINARY)
      end

      def exit_code(status)
        return -1 unless status
        return 128 + status.termsig if status.signaled?
        status.exitstatus || -1
      end
    end
  end
end
