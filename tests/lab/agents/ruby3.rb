# Restores the methods that MCollective uses but Ruby 3 lacks.
class Process::Status
  def thread
    Thread.new {}
  end unless method_defined?(:thread)
end
[File, Dir].each do |klass|
  klass.singleton_class.send(:alias_method, :exists?, :exist?) unless klass.respond_to?(:exists?)
end
