# Arguments: SECONDS
# Print Apache's PID, or 0 if it is not running. Then print "STATUS NAME" for each WSGI application. STATUS is the HTTP
# status, or 000 if there was no response within SECONDS. If SECONDS is 0, no requests are sent.
applications=$(cat /etc/apache2/ports.conf /etc/apache2/sites-enabled/* 2>/dev/null | tr -d "\"'>" | awk '
    function get_port(text) { sub(/.*:/, "", text); return text }
    { directive = tolower($1) }
    directive == "listen" && $2 ~ /:/ { listeners[get_port($2)] = $2 }
    directive == "<virtualhost" { address = $2; scheme = "http"; host = "localhost"; name = path = "" }
    directive == "servername" { host = $2; sub(/.*\//, "", host) }
    directive == "sslengine" && tolower($2) == "on" { scheme = "https" }
    directive == "wsgiscriptalias" && path == "" { path = $2 }
    directive == "wsgiprocessgroup" && name == "" { name = $2 }
    directive == "wsgidaemonprocess" {
        name = $2
        for (i = 3; i <= NF; i++) if (sub(/^display-name=/, "", $i) && $i !~ /%/) name = $i
    }
    directive == "</virtualhost" && name != "" && path != "" {
        port = get_port(address)
        if (address ~ /^(\*|_default_):/ && port in listeners) address = listeners[port]
        sub(/^(\*|_default_|0\.0\.0\.0):/, "127.0.0.1:", address)
        print name, host, scheme "://" address path
    }') || exit 1
if ! find_apache; then
    [ -z "$applications" ] || echo 0
    set -- 0
fi
[ -n "$applications" ] || exit 0
[ "$1" = 0 ] || command -v curl >/dev/null || { echo 'curl is not installed' >&2 && exit 1; }
# Send a request to each application. mod_wsgi loads an application only on the first request, and its processes keep
# running even if loading fails.
printf '%s\n' "$applications" | while read -r name host url; do
    {
        [ "$1" = 0 ] && status=000 || status=$(curl -q --silent --globoff --insecure --noproxy '*' --max-time "$1" \
            --header "Host: $host" --output /dev/null --write-out '%{http_code}' "$url")
        printf '%s %s\n' "${status:-000}" "$name"
    } &
done | cat
