# Arguments: FILE PROGRAM...
# Print "outdated PROGRAM" for each running program that started before FILE last changed, else "current PROGRAM".
file=$1
shift
[ -e "$file" ] || exit 0
changed=$(date -r "$file" +%s.%N) && ticks=$(getconf CLK_TCK) || exit 1
# The kernel counts whole ticks from the boot. Reading the clocks in this order, and rounding up, can only make a start
# seem a moment later than it was. That is harmless, because a daemon takes longer than that to reach its file.
read -r uptime _ </proc/uptime && now=$(date +%s.%N) || exit 1
for program do
    # The oldest process is the one that has read the file. Its workers may be younger.
    pid=$(find_processes "$program" -o)
    case $? in
    0) ;;
    1) continue ;;
    *) exit 1 ;;
    esac
    started=$(sed 's/.*) //' "/proc/$pid/stat" | cut -d ' ' -f 20)
    [ -n "$started" ] || continue
    state=$(awk -v now="$now" -v uptime="$uptime" -v changed="$changed" -v started="$started" -v ticks="$ticks" \
        'BEGIN { print (now - uptime + (started + 1) / ticks < changed ? "outdated" : "current") }') || exit 1
    echo "$state $program"
done
