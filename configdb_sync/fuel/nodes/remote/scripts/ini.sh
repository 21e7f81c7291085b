# Functions for the scripts that read and restore the options in a service's file.

# Arguments: TITLES RULES FILE...
# Run rules of awk on INI files. TITLES has one SECTION/OPTION per line. For each line of a file, "title" is the one of
# them that the line sets or continues, or else empty. As in oslo.config, an indented line continues the previous one,
# a colon may stand for the equals sign, and the case of a section's name does not matter, except for DEFAULT.
scan_ini() (
    export TITLES="$1"
    rules=$2
    shift 2
    awk '
    function fold(name) { return name == "DEFAULT" ? name : tolower(name) }
    BEGIN {
        count = split(ENVIRON["TITLES"], titles, "\n")
        for (i = 1; i <= count; i++) {
            slash = index(titles[i], "/")
            sections[titles[i]] = fold(substr(titles[i], 1, slash - 1))
            wanted[sections[titles[i]], substr(titles[i], slash + 1)] = titles[i]
        }
    }
    !/^[ \t]+[^ \t\r]/ { title = "" }
    /^\[/ { section = substr($0, 2); sub(/\][ \t\r]*$/, "", section); section = fold(section) }
    /^[^[#; \t]/ {
        name = $0
        sub(/[ \t]*[=:].*/, "", name)
        if ((section, name) in wanted) title = wanted[section, name]
    }
    '"$rules" "$@"
)

# The old lines may hold secrets. They must outlast a reboot, because a rollout may resume after one.
SAVED_DIRECTORY=/var/lib/configdb-sync-rollback
locate_saved_lines() { printf '%s/%s\n' "$SAVED_DIRECTORY" "$(printf %s "$1" | tr / _)"; }
