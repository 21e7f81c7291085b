# Make Psych 5 parse dates like the older Psych on nodes, which uses the Julian calendar before October 1582.
require 'date'
require 'psych'

if Psych::VERSION.to_i >= 5
  Date.singleton_class.prepend(Module.new do
    def strptime(text, format, _start)
      super(text, format, Date::ITALY)
    end
  end)
end
