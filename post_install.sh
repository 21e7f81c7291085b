# Run by rpm after it has installed the files. The macro below expands to configdb-sync-X.Y.
plugin=/var/www/nailgun/plugins/%{name}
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
sh "$plugin/services/claim"
