# encoding: utf-8
require 'yaml'

module ConfigdbHiera
  module Setup
    # Adds `configdb` to the backends in a hiera.yaml, either instead of `yaml` or just before it.
    #
    # The edit only inserts text, and keeps any replaced text in a comment, so it can be reverted byte for byte.
    module HieraYaml
      REPLACED_MARKER = '# configdb-sync:'
      ADDED_MARKER = '# configdb-sync added this'
      # Puppet 3 writes a Symbol as `!ruby/sym name`, and indents the top level too.
      BACKENDS_KEY = %r{(?::|!ruby/sym(?:bol)? +)backends[ \t]*:}
      TOP_LEVEL_INDENT = /^(?!---) *(?=[^\s#%])/
      YAML_ITEM = /- *(?:yaml|"yaml"|'yaml')[ \t]*(?:#.*)?\r?$/

      class << self
        # Returns the text with the backend added, if it is missing. Raises SettingsError if the file cannot be
        # edited reversibly.
        def add_backend(text, keep_yaml = false)
          config = parse_config(text)
          old_backends = [config[:backends] || 'yaml'].flatten.map(&:to_s)
          return text if old_backends.include?('configdb')
          backends = build_backends(old_backends, keep_yaml)
          new_text = edit_backends(text.dup.force_encoding('BINARY'), backends, keep_yaml).force_encoding(text.encoding)
          return new_text if only_backends_changed?(new_text, config, backends) && remove_backend(new_text) == text
          reject('its :backends: list has an unsupported format')
        end

        # Reverts `add_backend`.
        def remove_backend(text)
          bytes = text.dup.force_encoding('BINARY')
          bytes = bytes.gsub(/^(.*)(?:- configdb|\[[^\]\n]*\]) #{REPLACED_MARKER} (.*)$/n) { $1 + $2 }
          bytes = bytes.gsub(/^.*#{ADDED_MARKER}\n/n, '').sub(/\n[^\n]*#{ADDED_MARKER}\z/n, '')
          bytes.force_encoding(text.encoding)
        end

        # Returns whether `configdb` is one of the backends. If the YAML is invalid, any occurrence of the word counts,
        # because the operator may still repair the file.
        def lists_backend?(text)
          config = YamlFiles.parse(text)
          config.is_a?(Hash) && [config[:backends]].flatten.map(&:to_s).include?('configdb')
        rescue YamlFiles::UnreadableError
          text.include?('configdb')
        end

        private

        def build_backends(old_backends, keep_yaml)
          return ['configdb'] + old_backends unless old_backends.include?('yaml')
          replacement = keep_yaml ? %w[configdb yaml] : %w[configdb]
          old_backends.flat_map { |name| name == 'yaml' ? replacement : [name] }
        end

        def only_backends_changed?(text, old_config, backends)
          YamlFiles.parse(text) == old_config.merge(:backends => backends)
        rescue YamlFiles::UnreadableError
          false
        end

        def edit_backends(text, backends, keep_yaml)
          indent = text[TOP_LEVEL_INDENT]
          match = /^#{indent}#{BACKENDS_KEY}/.match(text)
          return append_backends(text, backends, indent) if match.nil?
          head, tail = match.pre_match + match[0], match.post_match
          inline_value = tail[/\A[^\n]*/n].strip
          return head + edit_block_list(tail, keep_yaml) if inline_value.empty? || inline_value.start_with?('#')
          spaces = tail[/\A[ \t]*/n]
          head + "#{spaces}[#{backends.join(', ')}] #{REPLACED_MARKER} " + tail[spaces.size..-1]
        end

        # `text` starts after the colon of the key, and the list items are on the following lines.
        def edit_block_list(text, keep_yaml)
          list = text[/\A[^\n]*\n(?:(?:[ \t]*-[^\n]*|[ \t]*#[^\n]*|[ \t]*)(?:\n|\z))*/n] || ''
          yaml_offset = YAML_ITEM =~ list
          return text.dup.insert(yaml_offset, "- configdb #{REPLACED_MARKER} ") if yaml_offset && !keep_yaml
          line_offset = yaml_offset ? (list.rindex("\n", yaml_offset) || -1) + 1 : /^[ \t]*-/n =~ list
          return text if line_offset.nil?
          indent = list[line_offset..-1][/\A[ \t]*/n]
          text.dup.insert(line_offset, "#{indent}- configdb #{ADDED_MARKER}\n")
        end

        def append_backends(text, backends, indent)
          line = "#{indent}:backends: [#{backends.join(', ')}] #{ADDED_MARKER}"
          text.empty? || text.end_with?("\n") ? "#{text}#{line}\n" : "#{text}\n#{line}"
        end

        def parse_config(text)
          config = YamlFiles.parse(text) || {}
          reject('it is not a mapping') unless config.is_a?(Hash)
          if config['version'] || config[:version]
            reject('it uses version 5; see docs/how-to/hiera-backend.md for the entry to add')
          end
          config
        rescue YamlFiles::UnreadableError => error
          reject("it is not valid YAML (#{error.message})")
        end

        def reject(reason)
          raise SettingsError, "cannot edit hiera.yaml automatically because #{reason}"
        end
      end
    end
  end
end
