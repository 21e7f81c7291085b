# Looks up keys with Puppet's Hiera 5.
#
# Reads {"compare": boolean, "environments": path, "modules": path, "work_dir": path, "cases": [...]} from stdin.
# Each case is {"environment": name, "other_environment": name, "facts": {...}, "keys": [...], "merges": [...]}.
# Without "compare", prints {"value": ...}, {"raised": true} or {} for each case, merge and key, using "environment".
# With "compare", prints {"lookups": count, "differences": [...], "errors": count} for the two environments.
require 'json'
require 'puppet'
require 'puppet/parser/compiler'
require_relative 'strict_equal'

Failure = Struct.new(:type, :message)

def configure_puppet(request)
  work_dir = request['work_dir']
  Puppet.initialize_settings(
    ['--confdir', "#{work_dir}/conf", '--vardir', "#{work_dir}/var", '--environmentpath', request['environments'],
     '--basemodulepath', request['modules'], '--strict', 'warning', '--log_level', 'warning']
  )
  Puppet.push_context(Puppet.base_context(Puppet.settings))
end

def look_up(key, merge, invocation)
  Puppet::Pops::Lookup.lookup(key, nil, :missing, true, merge, invocation)
rescue StandardError => error
  Failure.new(error.class.name, error.message.gsub(/\S*yaml_data\S*|\S*configdb::data\S*/, '...'))
end

# Returns [key, merge, value] for each merge and key.
def look_up_all(environment_name, test_case)
  environment = Puppet.lookup(:environments).get!(environment_name)
  facts = Puppet::Node::Facts.new('node', test_case['facts'])
  node = Puppet::Node.new('node', :environment => environment, :facts => facts)
  node.merge(test_case['facts'])
  node.trusted_data = { 'certname' => 'node', 'extensions' => {} }
  trusted_information = Puppet::Context::TrustedInformation.new(false, 'node', {})
  Puppet.override(:current_environment => environment, :trusted_information => trusted_information) do
    compiler = Puppet::Parser::Compiler.new(node)
    compiler.send(:set_node_parameters)
    Puppet.override(compiler.context_overrides, 'for the lookups') do
      invocation = Puppet::Pops::Lookup::Invocation.new(compiler.topscope)
      test_case['merges'].product(test_case['keys']).map { |merge, key| [key, merge, look_up(key, merge, invocation)] }
    end
  end
end

def list_values(test_case)
  look_up_all(test_case['environment'], test_case).map do |_, _, value|
    case value
    when :missing then {}
    when Failure then { 'raised' => true }
    else { 'value' => value }
    end
  end
end

def compare(cases)
  count = errors = 0
  differences = []
  cases.each_with_index do |test_case, index|
    first, second = test_case.values_at('environment', 'other_environment').map { |name| look_up_all(name, test_case) }
    first.zip(second).each do |(key, merge, expected), (_, _, actual)|
      count += 1
      errors += 1 if actual.is_a?(Failure)
      next if expected != :missing && strict_equal?(expected, actual)
      differences << [index, key, merge, expected.inspect[0, 300], actual.inspect[0, 300]]
    end
  end
  { 'lookups' => count, 'differences' => differences, 'errors' => errors }
end

request = JSON.parse($stdin.read)
configure_puppet(request)
cases = request['cases']
puts JSON.generate(request['compare'] ? compare(cases) : cases.map { |test_case| list_values(test_case) })
