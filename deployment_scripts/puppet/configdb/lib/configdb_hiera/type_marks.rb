# encoding: utf-8
require 'date'

module ConfigdbHiera
  # Restores the Ruby types that JSON lacks (docs/design/files.md). Mirrors configdb_sync/basics/hiera/type_marks.py.
  #
  # ConfigDB stores Symbols, integer keys, dates and times as strings. Type marks record where these types occur in the
  # node's file. A marked string is converted back only if it is in the type's canonical format. If all existing keys or
  # items of a collection have the same type, new keys or items are converted to this type too.
  module TypeMarks
    INTEGER = /\A(?:0|-?[1-9][0-9]*)\z/
    DATE = /\A\d{4}-\d{2}-\d{2}\z/
    TIME = /\A(\d{4})-(\d{2})-(\d{2})T(\d{2}):(\d{2}):(\d{2})(?:\.\d*[1-9])?(?:Z|[-+](\d{2}):(\d{2}))?\z/

    class << self
      # Returns { key => { 'key' => kind, 'value' => marks } } for the top-level keys that need marks.
      def extract(document)
        document.each_with_object({}) do |(key, value), marks|
          key_marks = { 'key' => key_kind(key), 'value' => value_marks(value) }.reject { |_, mark| mark.nil? }
          marks[key_text(key)] = key_marks unless key_marks.empty?
        end
      end

      # Applies the result of `extract` to a document from ConfigDB.
      def restore_document(document, marks)
        return document if marks.empty?
        document.each_with_object({}) do |(key, value), restored|
          key_marks = marks[key] || {}
          restored[restore_scalar(key, key_marks['key'])] = restore(value, key_marks['value'])
        end
      end

      # Applies marks to a JSON value, ignoring marks that do not fit it.
      def restore(value, marks)
        return restore_scalar(value, marks) if value.is_a?(String)
        return value unless marks.is_a?(Hash)
        case value
        when Hash then restore_hash(value, marks)
        when Array then restore_array(value, marks)
        else value
        end
      end

      private

      def value_marks(value)
        case value
        when Symbol then 'symbol'
        when Time then 'time'
        when Date then 'date'
        when Hash then hash_marks(value)
        when Array then array_marks(value)
        end
      end

      def hash_marks(hash)
        key_kinds, child_marks = {}, {}
        hash.each do |key, value|
          kind = key_kind(key)
          key_kinds[key_text(key)] = kind if kind
          marks = value_marks(value)
          child_marks[key_text(key)] = marks if marks
        end
        uniform = key_kinds.size == hash.size && key_kinds.values.uniq.size == 1
        marks = {}
        marks['keys'] = uniform ? key_kinds.values.first : key_kinds unless key_kinds.empty?
        marks['values'] = child_marks unless child_marks.empty?
        marks.empty? ? nil : marks
      end

      def array_marks(array)
        marks = array.map { |item| value_marks(item) }
        return nil if marks.all?(&:nil?)
        return { 'each' => marks.first } if marks.all? { |mark| mark == marks.first }
        item_marks = {}
        marks.each_with_index { |mark, index| item_marks[index.to_s] = mark if mark }
        { 'items' => item_marks }
      end

      def restore_hash(hash, marks)
        key_kinds = marks['keys']
        child_marks = marks['values'].is_a?(Hash) ? marks['values'] : {}
        hash.each_with_object({}) do |(key, value), restored|
          kind = key_kinds.is_a?(Hash) ? key_kinds[key] : key_kinds
          restored[restore_scalar(key, kind)] = restore(value, child_marks[key])
        end
      end

      def restore_array(array, marks)
        return array.map { |item| restore(item, marks['each']) } if marks.key?('each')
        item_marks = marks['items'].is_a?(Hash) ? marks['items'] : {}
        array.each_with_index.map { |item, index| restore(item, item_marks[index.to_s]) }
      end

      def restore_scalar(text, kind)
        case kind
        when 'symbol' then text.start_with?(':') ? text[1..-1].to_sym : text
        when 'integer' then text =~ INTEGER ? text.to_i : text
        when 'date' then parse_date(text) || text
        when 'time' then (canonical_time?(text) && parse_as(Time, text)) || text
        else text
        end
      end

      def parse_date(text)
        date = text =~ DATE && parse_as(Date, text)
        date if date && key_text(date) == text
      end

      # Uses this Ruby's YAML parser, so that the value is exactly what the node's file would give.
      def parse_as(type, text)
        value = YamlFiles.parse(text)
        value if value.is_a?(type)
      rescue YamlFiles::UnreadableError
        nil
      end

      # Rejects times that Ruby would roll over into the next minute, day or month.
      def canonical_time?(text)
        match = TIME.match(text)
        return false unless match
        year, month, day, hour, minute, second, offset_hours, offset_minutes = match.captures.map(&:to_i)
        year >= 1 && Date.valid_date?(year, month, day, Date::GREGORIAN) &&
          hour < 24 && minute < 60 && second < 60 && offset_hours < 24 && offset_minutes < 60
      end

      def key_kind(key)
        case key
        when Symbol then 'symbol'
        when Integer then 'integer'
        when Time then 'time'
        when Date then 'date'
        end
      end

      def key_text(key)
        case key
        when Symbol then ":#{key}"
        when Date then key.strftime('%Y-%m-%d')
        else key.to_s
        end
      end
    end
  end
end
