# Arguments: PROGRAM...
# For each running program, print "0 PROGRAM", and "INODE PROGRAM" for each of its connections to a broker.
unset sockets
for program do
    pids=$(find_processes "$program" -d ,) || continue
    # Workers may have renamed themselves.
    workers=$(pgrep -d , -P "$pids") && pids=$pids,$workers
    sockets=${sockets-$(ss -tnpe state established '( dport = :5673 or dport = :5672 or dport = :5671 )')} || exit 1
    echo "0 $program"
    # The ss of Ubuntu 14.04 prints ("name",1,2), and later ones ("name",pid=1,fd=2).
    printf '%s\n' "$sockets" | grep -E "\",(pid=)?($(echo "$pids" | tr , '|'))," |
        sed -n "s/.* ino:\([0-9]*\).*/\1 $program/p"
done
