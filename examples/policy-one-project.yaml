# A policy for --policy-file that limits the operators of the tenant admin API to one project.
#
# By default, as in other OpenStack services, the admin role on any project makes a user an operator of all tenants.
# Replace the ID with that of your operators' project (`openstack project show admin -f value -c id`), and the role
# with that of --admin-role. With --auth token there is no project, so this policy rejects everyone.
"operator": "role:admin and project_id:4f1c0a8e5b7d4c1f9a3e2d6b8c0f1a2b"
