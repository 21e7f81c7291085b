# Print "true" if the local member has its place in the replica set, or else "false". Print nothing on other nodes.
grep -qs '^[^#]*replSet' /etc/mongodb.conf /etc/mongod.conf || exit 0
# Unlike rs.status(), this needs no login.
mongo --quiet --norc 127.0.0.1:27017/admin \
    --eval 'var state = db.isMaster(); print(Boolean(state.ismaster || state.secondary || state.arbiterOnly))'
