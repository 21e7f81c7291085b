# Run by rpm before it installs the files. An upgrade replaces files that a rollout or a sync may still be reading, so
# wait up to five minutes in total for their locks. Rollouts come first, because they start syncs.
state=/var/lib/configdb-sync
# Ignore the state directory unless it is a private directory of root.
if command -v flock > /dev/null 2>&1 &&
    [ "$(LC_ALL=C stat -c '%%F %%u %%a' "$state" 2> /dev/null)" = 'directory 0 700' ]; then
    timeout 300 sh -c 'for lock in "$1"/rollout-*.lock "$1"/environment-*.lock; do
        [ ! -f "$lock" ] || flock "$lock" true
    done' sh "$state" ||
        echo "configdb-sync: a sync or a rollout is still running (see the locks in $state); if it fails, run it again"
fi
