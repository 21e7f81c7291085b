# Have Pacemaker stop the resources in a partition without a quorum, if Fuel's tasks have told it to ignore that.
set -- --type crm_config --name no-quorum-policy
policy=$(crm_attribute "$@" --query --quiet --default stop) || exit 1
[ "$policy" != ignore ] || crm_attribute "$@" --update stop
