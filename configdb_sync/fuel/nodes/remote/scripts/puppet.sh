# Arguments: MANIFEST
# Apply a manifest with the node's modules. Puppet may quote values from the files, so its output goes only to its log.
LC_ALL=C.UTF-8 puppet apply --detailed-exitcodes --modulepath /etc/puppet/modules --logdest /var/log/puppet.log \
    --execute "$1" </dev/null >/dev/null 2>&1
case $? in
0 | 2) ;;
*) echo 'Puppet failed; see /var/log/puppet.log' >&2 && exit 1 ;;
esac
