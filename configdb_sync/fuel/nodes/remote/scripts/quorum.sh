# If Fuel tasks have set Pacemaker's no-quorum-policy to "ignore", set it to "stop". Pacemaker then stops the resources
# in a partition that has lost quorum.
set -- --type crm_config --name no-quorum-policy
policy=$(crm_attribute "$@" --query --quiet --default stop) || exit 1
[ "$policy" != ignore ] || crm_attribute "$@" --update stop
