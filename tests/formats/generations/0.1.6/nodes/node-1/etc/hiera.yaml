--- 
  !ruby/sym logger: noop
  !ruby/sym backends: 
    - yaml
  !ruby/sym yaml: 
    !ruby/sym datadir: /etc/hiera
  !ruby/sym hierarchy: 
    - "plugins/backup%{disable_globals_yaml}"
    - "override/node/%{::fqdn}%{disable_globals_yaml}"
    - "override/class/%{calling_class}%{disable_globals_yaml}"
    - "override/module/%{calling_module}%{disable_globals_yaml}"
    - "override/plugins%{disable_globals_yaml}"
    - "override/common%{disable_globals_yaml}"
    - "override/configuration/%{::fqdn}%{disable_globals_yaml}"
    - "override/configuration/role%{disable_globals_yaml}"
    - "override/configuration/cluster%{disable_globals_yaml}"
    - "override/configuration/default_route%{disable_globals_yaml}"
    - "override/configuration/remove_ovs_usage%{disable_globals_yaml}"
    - "class/%{calling_class}%{disable_globals_yaml}"
    - "module/%{calling_module}%{disable_globals_yaml}"
    - "deleted_nodes%{disable_globals_yaml}"
    - "nodes%{disable_globals_yaml}"
    - "old_admin_user%{disable_globals_yaml}"
    - "globals%{disable_globals_yaml}"
    - astute
  !ruby/sym merge_behavior: deeper
