# Arguments: FILE PROGRAM...
# Print "outdated PROGRAM" for each running program that started before FILE last changed, else "current PROGRAM".
file=$1
shift
[ -e "$file" ] || exit 0
changed=$(date -r "$file" +%s.%N) && ticks=$(getconf CLK_TCK) || exit 1
for program do
    # The oldest process is the one that has read the file. Its workers may be younger.
    pid=$(pgrep -o -f "^([^ ]*python[^ ]*( -[^ ]+)* )?([^ ]*/)?$program( |\$)")
    case $? in
    0) ;;
    1) continue ;;
    *) exit 1 ;;
    esac
    started=$(sed 's/.*) //' "/proc/$pid/stat" | cut -d ' ' -f 20)
    [ -n "$started" ] || continue
    # The kernel counts from the boot, so compare the two ages.
    awk -v now="$(date +%s.%N)" -v changed="$changed" -v started="$started" -v ticks="$ticks" -v program="$program" \
        '{ print ($1 - started / ticks > now - changed ? "outdated" : "current"), program }' /proc/uptime || exit 1
done
