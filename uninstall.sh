# Run by rpm when the plugin is removed, but not on an upgrade. Keeps the state directory and the settings.
plugin=/var/www/nailgun/plugins/%{name}
active_command=$(readlink /usr/bin/configdb-sync)
# The newest other installed version, if any.
other_version=$(ls -d /var/www/nailgun/plugins/configdb-sync-*/services/claim 2> /dev/null |
    grep -vxF "$plugin/services/claim" | sort -V | tail -n 1)
if [ -n "$other_version" ]; then
    # Switch the command, the units and the logrotate file to the other version, unless it is already active.
    if [ "$active_command" = "$plugin/deployment_scripts/configdb-sync" ] || [ ! -e /usr/bin/configdb-sync ]; then
        sh "$other_version"
    fi
else
    # Remove the dashboard links and the catalog entry. A failure must not block the removal.
    if [ -d /var/lib/configdb-sync ]; then
        timeout 120 "$plugin/deployment_scripts/configdb-sync" admin api --disable >/dev/null 2>&1 || :
        timeout 120 "$plugin/deployment_scripts/configdb-sync" admin status-page --disable >/dev/null 2>&1 || :
    fi
    if [ -d /run/systemd/system ]; then
        systemctl disable configdb-sync-configdb.service configdb-sync-tenants.service configdb-sync-watch.timer || :
        systemctl stop configdb-sync-configdb.service configdb-sync-tenants.service configdb-sync-watch.timer \
            configdb-sync-watch.service || :
    fi
    for name in configdb.service tenants.service watch.service watch.timer; do
        rm -rf "/etc/systemd/system/configdb-sync-$name" "/etc/systemd/system/configdb-sync-$name.d"
    done
    if [ -d /run/systemd/system ]; then
        systemctl daemon-reload || :
    fi
    rm -f /etc/logrotate.d/configdb-sync
    if [ "$active_command" = "$plugin/deployment_scripts/configdb-sync" ]; then
        rm -f /usr/bin/configdb-sync
    fi
    for file in bash-completion/completions/configdb-sync man/man1/configdb-sync.1; do
        if [ "$(readlink "/usr/share/$file")" = "$plugin/share/$file" ]; then
            rm -f "/usr/share/$file"
        fi
    done
    rm -rf /var/cache/configdb-sync
    echo "configdb-sync: /var/lib/configdb-sync and /etc/configdb-sync were kept, and contain passwords."
    echo "configdb-sync: delete both when you no longer need them."
fi
