# Run by rpm after it has installed the files.
# These directories hold secrets, so they must be private from the start. If the parent is writable by others, as
# /var/log is on some systems, another user may have created the directory or a link in its place.
for directory in /etc/configdb-sync /var/log/configdb-sync; do
    mkdir -p -m 0700 "$directory"
    if [ "$(stat -c %%u "$directory")" = 0 ] && [ "$(stat -L -c %%u "$directory")" = 0 ]; then
        chmod 0700 "$directory"
        # Create the file now. A text editor would use mode 0644, which makes every command and deployment fail.
        if [ "$directory" = /etc/configdb-sync ] && [ ! -e "$directory/settings.yaml" ]; then
            (set -C && umask 077 && echo '# See `man configdb-sync`. Keep the mode 0600.' > "$directory/settings.yaml")
        fi
    else
        echo "configdb-sync: $directory belongs to another user; remove it and reinstall the plugin"
    fi
done

%posttrans
# fuel-plugin-builder pastes this file into its spec file, so the line above starts another script. rpm runs it after it
# has deleted the previous release's files, which Python could otherwise import. The macro expands to configdb-sync-X.Y.
plugin=/var/www/nailgun/plugins/%{name}
timer=/etc/systemd/system/configdb-sync-watch.timer
upgrade=
[ ! -e "$timer" ] || upgrade=--upgrade
sh "$plugin/services/claim"
# Turn the watcher on only once, so that it stays off if the operator disables it. Removing the plugin deletes the mark.
if [ -d /run/systemd/system ] && [ ! -e "$timer.d/installed" ]; then
    if "$plugin/deployment_scripts/configdb-sync" admin services install $upgrade; then
        mkdir -p "$timer.d"
        echo 'While this file exists, upgrades do not enable the timer.' > "$timer.d/installed"
    else
        echo "configdb-sync: the watcher was not started; set services.watch.enabled, and run 'admin services apply'"
    fi
fi
