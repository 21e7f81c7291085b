# Arguments: SERVICE...
if [ -d /run/systemd/system ]; then init=systemctl; else init=initctl; fi
for name do
    "$init" restart "$name" </dev/null >/dev/null 2>&1 || { echo "$init restart $name failed" >&2 && exit 1; }
done
