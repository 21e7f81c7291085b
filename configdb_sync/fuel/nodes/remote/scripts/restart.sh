# Arguments: DAEMONS_PROGRAM NODE_LAYOUT SECONDS STEP...
# Restart or start programs, and print the name of each. SECONDS limits each wait for Pacemaker or Apache. The steps:
#   init PROGRAM
#   apache "PROGRAM..."
#   pacemaker PROGRAM PRIMITIVE CLONE NODE CLEANUP SHARED
# CLONE, CLEANUP and SHARED may be empty. SHARED is set if other resources run the same program.
set -f
daemons_program=$1 node_layout=$2 seconds=$3
shift 3

fail() { printf '%s\n' "$1" >&2; exit 1; }
# Discard the output, because a supervisor's messages can contain configuration values.
silence() { "$@" </dev/null >/dev/null 2>&1; }
run() { silence "$@" || fail "$* failed"; }
wait_until() {
    deadline=$(($(date +%s) + seconds))
    until silence "$@"; do
        [ "$(date +%s)" -lt "$deadline" ] || return 1
        sleep 0.5
    done
}
have_ended() {
    for pid do [ ! -e "/proc/$pid" ] || return 1; done
}

# If a program is running although its job is stopped, it has another supervisor. Do not start a second copy.
restart_with_init() {
    if has_systemd; then
        state=$(systemctl show --property=LoadState,ActiveState -- "$1.service") || exit 1
        case $state in *LoadState=loaded*) ;; *) return ;; esac
        case $state in *=inactive* | *=failed*) silence find_processes "$1" && return ;; esac
        silence systemctl reset-failed -- "$1.service"
        run systemctl restart -- "$1.service"
    else
        has_upstart && state=$(initctl status -- "$1" 2>/dev/null) || return
        case $state in
        *' start/'*) run initctl restart -- "$1" ;;
        *)
            silence find_processes "$1" && return
            run initctl start -- "$1"
            ;;
        esac
    fi
    printf '%s\n' "$1"
}

reload_apache() {
    run apachectl configtest
    old_pids= running=
    for program do
        [ "$program" != apache2 ] && pids=$(find_processes "$program") || continue
        old_pids="$old_pids $pids" running="$running $program"
    done
    # Use "restart". systemd can report a dead SysV service as active, in which case "start" does nothing.
    if silence find_apache; then run apachectl graceful; else run service apache2 restart; fi
    wait_until have_ended $old_pids || fail "Apache did not replace$running in $seconds seconds; see its error log"
    for program in $running; do
        wait_until find_processes "$program" || fail "Apache did not start $program again; see its error log"
    done
    wait_until find_apache || fail "Apache is not running; see its error log"
    printf '%s\n' "$@"
}

# Print "here", "elsewhere" or "nowhere", or nothing if Pacemaker does not respond.
locate_resource() {
    locations=$(crm_resource --resource "$resource" --locate) || return
    case "$(echo $locations) " in
    *"running on: $node "*) echo here ;;
    *"running on: "*) echo elsewhere ;;
    *) echo nowhere ;;
    esac
}
has_stopped() { location=$(locate_resource) && [ "$location" != here ] && have_ended $old_pids; }
has_started() {
    case $(locate_resource) in
    here) find_processes "$program" ;;
    elsewhere) [ -z "$clone" ] ;;
    *) false ;;
    esac
}

# Create the same constraint as "crm_resource --ban --lifetime", but with a separate ID. Using crm_resource would
# overwrite a ban that the operator has set, and "--clear" would then remove it.
ban_resource() {
    end=$(date -u -d "$((seconds + 30)) seconds" '+%Y-%m-%d %H:%M:%SZ')
    silence cibadmin --create --scope constraints --xml-text "<rsc_location id='$ban' rsc='$resource'>
        <rule id='$ban-rule' score='-INFINITY' boolean-op='and'>
        <expression id='$ban-node' attribute='#uname' operation='eq' value='$node'/>
        <date_expression id='$ban-end' operation='lt' end='$end'/></rule></rsc_location>"
}
# Remove the ban when standard input is closed. setsid ensures that this happens even if the script is killed.
clear_ban_at_end_of_input() {
    setsid sh -c 'cat; exec timeout 60 cibadmin --delete --scope constraints --xml-text "$1"' clear \
        "<rsc_location id='$ban'/>" >/dev/null 2>&1
}
stop_resource() {
    ban_resource || fail "Pacemaker refused to ban $resource from $node"
    wait_until has_stopped || fail "Pacemaker did not stop $program in $seconds seconds; see crm_mon -1"
}

restart_with_pacemaker() {
    program=$1 primitive=$2 clone=$3 node=$4 cleanup=$5 shared=$6
    resource=${clone:-$primitive}
    ban=configdb-sync-restart-$resource-on-$node
    for name in $clone $primitive; do
        crm_resource --resource "$name" --meta --get-parameter target-role 2>/dev/null | grep -qix stopped && return
    done
    # The process of a shared program may belong to another resource, so only Pacemaker can confirm the stop.
    old_pids=
    [ -n "$shared" ] || old_pids=$(find_processes "$program" | head -n 1)
    # The cleanup must come first. Lifting a ban starts the resource, and a cleanup at that moment can make
    # Pacemaker drop its connection to the executor, which fails the monitors of all other resources on the node.
    # Old versions of crm_resource can hang while waiting for replies, so use a timeout and ignore the exit code.
    [ -z "$cleanup" ] || silence timeout 10 crm_resource --resource "$resource" --node "$node" --cleanup
    # Remove any ban that was left behind because the node lost power during an earlier restart.
    clear_ban_at_end_of_input </dev/null
    error=$({ stop_resource | clear_ban_at_end_of_input; } 2>&1) || fail "${error:-cannot remove the constraint $ban}"
    [ -z "$error" ] || fail "$error"
    wait_until has_started || fail "Pacemaker did not start $program in $seconds seconds; see its log and crm_mon -1"
    printf '%s\n' "$program"
}

while [ $# -gt 0 ]; do
    case $1 in
    init) restart_with_init "$2"; shift 2 ;;
    apache) reload_apache $2; shift 2 ;;
    pacemaker) restart_with_pacemaker "$2" "$3" "$4" "$5" "$6" "$7"; shift 7 ;;
    *) exit 2 ;;
    esac
done
