# Arguments: TYPE FORMER_TYPE TITLE...
# Fail unless a service's file has these options as Hiera has them. FORMER_TYPE is the name of TYPE in Fuel 9.0's Hiera.
# Puppet compares them in noop mode, so no value leaves the node, and each is converted as it is in a deployment.
export FACTER_configdb_type="$1" FACTER_configdb_former_type="$2"
shift 2
output=$(FACTER_configdb_titles=$(printf '%s\n' "$@") LC_ALL=C.UTF-8 puppet apply --noop --detailed-exitcodes \
    --verbose --logdest console --modulepath /etc/puppet/modules --execute '
    define configdb_option() {
        $options = $::configdb_types[$::configdb_type]
        $former_options = $::configdb_types[$::configdb_former_type]
        if $options and $options[$title] {
            $resources = { "${title}" => $options[$title] }
        } elsif $former_options and $former_options[$title] {
            $resources = { "${title}" => $former_options[$title] }
        } else {
            # Its override was removed, so any value of Fuel is right.
            $resources = {}
        }
        create_resources($::configdb_type, $resources)
    }
    # Fail if Hiera finds no data at all.
    $node_id = hiera("uid")
    $configdb_types = hiera_hash("configuration", {})
    $titles = split($::configdb_titles, "\n")
    configdb_option { $titles: }' </dev/null 2>&1)
case $? in
0 | 2) ;;
*) echo 'Puppet rejects one of the options, or cannot read Hiera; see /var/log/puppet.log' >&2 && exit 1 ;;
esac
for title do
    case $output in
    *"[$title]/value: "* | *"[$title]/ensure: "*)
        printf 'the tasks did not write %s; look for Override_resources in /var/log/puppet.log\n' "$title" >&2
        exit 1
        ;;
    esac
done
