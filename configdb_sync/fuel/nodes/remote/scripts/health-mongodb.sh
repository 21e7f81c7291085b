# Print "true" if the local MongoDB is a primary, secondary or arbiter of the replica set, and "false" otherwise. Print
# nothing on nodes without a replica set.
grep -qs '^[^#]*replSet' /etc/mongodb.conf /etc/mongod.conf || exit 0
# Unlike rs.status(), db.isMaster() does not require authentication.
mongo --quiet --norc 127.0.0.1:27017/admin \
    --eval 'var state = db.isMaster(); print(Boolean(state.ismaster || state.secondary || state.arbiterOnly))'
