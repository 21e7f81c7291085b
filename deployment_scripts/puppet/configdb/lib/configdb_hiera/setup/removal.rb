# encoding: utf-8
require 'json'

module ConfigdbHiera
  module Setup
    # The node's side of `configdb-sync admin hiera-backend remove`. That command concatenates this file with its
    # dependencies, and runs the result on each node.
    module Removal
      # Prints a one-line report for `configdb_sync.fuel.nodes.hiera_backend`.
      #
      # Nodes outside `environment` are skipped. A node whose environment is unknown is changed only if `explicit` is
      # "yes", which means that the user named it. Any `action` other than "remove" is a dry run.
      def self.main(root, environment, explicit, action, out = $stdout)
        report = { 'environment' => nil, 'paths' => [], 'operator_config' => nil, 'error' => nil }
        begin
          installation = Installation.new(root)
          node_environment = report['environment'] = installation.environment
          if node_environment.nil? || node_environment.to_s == environment
            settings_path = installation.node_path(installation.settings_file)
            report['operator_config'] = settings_path if installation.operator_settings?
            report['paths'] = installation.installed_paths
            selected = node_environment || explicit == 'yes'
            installation.remove if action == 'remove' && selected && !report['paths'].empty?
          end
        rescue Error => error
          report['error'] = error.message
        rescue SystemCallError => error
          report['error'] = "cannot access the node's files: #{PrivateFiles.errno_name(error)}"
        end
        out.puts "configdb-sync 1 #{JSON.generate(report)}"
      end
    end
  end
end
