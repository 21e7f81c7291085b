# Prepended to every script. The agent inherits the node's environment, and these variables change how programs behave.
unset POSIXLY_CORRECT _POSIX2_VERSION QUOTING_STYLE GZIP CDPATH
export LC_ALL=C
# Leave the agent's working directory, /tmp, where any user could plant a Python module or a configuration file.
cd /
# The agent captures our output in a world-readable file below /tmp and reads it by name after we exit. Replace it with
# a private file, because another user may already have opened the original.
out=$(readlink "/proc/$$/fd/1") || out=
case $out in
*/systemu_*/stdout)
    chmod 700 -- "${out%/*}" && (umask 077 && : >"$out.own") && mv -f -- "$out.own" "$out" && exec >"$out"
    ;;
esac
