# fuel-plugin-builder pastes this file into its spec file, which is the only way for a plugin to configure rpmbuild. The
# following definitions take effect during the build, and are not part of the installed script.
# Newer versions of rpmbuild may compress with zstd, which CentOS 7 cannot read.
%global _binary_payload w6.gzdio
# Stripping and byte-compiling would change files after the builder has recorded their checksums.
%global __os_install_post %{nil}
# The bundled libraries are private. If the package declared libz.so.1, yum could mistake it for the system's copy.
%global _use_internal_dependency_generator 0
%global __find_provides %{nil}
%global __find_requires %{nil}

# Run by rpm before it installs the files. An upgrade replaces files that a rollout or a sync may still be reading, so
# wait up to five minutes in total for their locks. Rollouts come first, because they start syncs.
state=/var/lib/configdb-sync
# Use the state directory only if it is owned by root and has mode 0700.
if command -v flock > /dev/null 2>&1 &&
    [ "$(LC_ALL=C stat -c '%%F %%u %%a' "$state" 2> /dev/null)" = 'directory 0 700' ]; then
    timeout 300 sh -c 'for lock in "$1"/rollout-*.lock "$1"/environment-*.lock; do
        [ ! -f "$lock" ] || flock "$lock" true
    done' sh "$state" ||
        echo "configdb-sync: a sync or a rollout is still running (see the locks in $state); if it fails, run it again"
fi
