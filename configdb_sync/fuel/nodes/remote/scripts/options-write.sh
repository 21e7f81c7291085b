# Arguments: (FILE TYPE TITLES)...
# Have Puppet's providers write these options with the values in Hiera, as Fuel's tasks would. A missing file is skipped,
# because its service is not installed. Relations such as "notify" are left out: they name resources of Fuel's manifests.
# Puppet quotes values, so it gets neither a log nor a report.
while [ $# -gt 0 ]; do
    if [ -e "$1" ]; then
        FACTER_configdb_type=$2 FACTER_configdb_titles=$3 LC_ALL=C.UTF-8 puppet apply --detailed-exitcodes \
            --no-report --logdest console --modulepath /etc/puppet/modules --execute '
            define configdb_option() {
                $entry = $::configdb_options[$title]
                $resources = { "${title}" => { "ensure" => "present", "value" => $entry["value"] } }
                create_resources($::configdb_type, $resources)
            }
            $configdb_types = hiera_hash("configuration")
            $configdb_options = $configdb_types[$::configdb_type]
            $titles = split($::configdb_titles, "\n")
            configdb_option { $titles: }' </dev/null >/dev/null 2>&1
        case $? in
        0 | 2) ;;
        *) echo "Puppet's type $2 rejects one of the options, or cannot read Hiera or write $1" >&2 && exit 1 ;;
        esac
    fi
    shift 3
done
