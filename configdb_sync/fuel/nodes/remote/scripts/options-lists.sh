# Arguments: TYPE
# Print "all" if the Puppet resource type writes every item of a list, or "first" if it treats them as alternatives.
output=$(FACTER_configdb_type=$1 LC_ALL=C.UTF-8 puppet apply --no-report --logdest console \
    --modulepath /etc/puppet/modules --execute '
    notice(inline_template("matching=<%= Puppet::Type.type(@configdb_type).attrclass(:value).array_matching %>"))
    ' </dev/null 2>/dev/null)
case $output in
*matching=all*) echo all ;;
*matching=first*) echo first ;;
*) echo "Puppet cannot load the type $1" >&2 && exit 1 ;;
esac
