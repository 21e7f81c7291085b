BEGIN TRANSACTION;
CREATE TABLE configdb_sync_schema (
	version_num VARCHAR(32) NOT NULL, 
	CONSTRAINT configdb_sync_schema_pkc PRIMARY KEY (version_num)
);
INSERT INTO "configdb_sync_schema" VALUES('v0004');
CREATE TABLE finding_changes (
	finding VARCHAR(32) NOT NULL, 
	body BLOB NOT NULL, 
	CONSTRAINT pk_finding_changes PRIMARY KEY (finding)
);
INSERT INTO "finding_changes" VALUES('45153815985d1973085fe43520c64934',deflate('{"changes":["~ libvirt_type: \"qemu\" -> \"kvm\""]}'));
CREATE TABLE findings (
	id VARCHAR(32) NOT NULL, 
	environment INTEGER NOT NULL, 
	kind TEXT NOT NULL, 
	node TEXT NOT NULL, 
	data_source TEXT NOT NULL, 
	level TEXT NOT NULL, 
	"key" TEXT NOT NULL, 
	text TEXT NOT NULL, 
	count INTEGER NOT NULL, 
	first_seen DOUBLE NOT NULL, 
	last_seen DOUBLE NOT NULL, 
	resolved_at DOUBLE, 
	notification INTEGER, 
	CONSTRAINT pk_findings PRIMARY KEY (id)
);
INSERT INTO "findings" VALUES('a66425147e72d76cc0df42c164c05915',1,'withheld','1','plugins/backup','','','would remove 1 of 1 keys: waiting for approval; run `configdb-sync approve 8f7de6c4015f`, then `configdb-sync sync --env 1`',1,1767225600.0,1767225600.0,1767225600.0,NULL);
INSERT INTO "findings" VALUES('45153815985d1973085fe43520c64934',1,'pending','2','astute','','','waiting for a sync: libvirt_type',1,1767312000.0,1767312000.0,1767312000.0,NULL);
INSERT INTO "findings" VALUES('45f647af644667b333625b40e25f3efd',1,'override-expired','','','role compute','libvirt_type','node 2: the temporary rule on libvirt_type for role compute expired at 2026-01-01 01:00 UTC',1,1767312000.0,1767312000.0,1767312000.0,NULL);
CREATE TABLE fingerprints (
	source TEXT NOT NULL, 
	environment INTEGER NOT NULL, 
	node TEXT NOT NULL, 
	body BLOB NOT NULL, 
	CONSTRAINT pk_fingerprints PRIMARY KEY (source, environment, node)
);
INSERT INTO "fingerprints" VALUES('directory:@NODES@',1,'1',deflate('{"state":"46a1a33ef26762b03b5d7fd7fd8bdfaf8ff61ef39c6a4ee665a36d01ed7e81b5","node":{"id":"1","levels":[["nodes","1"]],"fqdn":"node-1.cloud.example.com","name":"The controller node","roles":["primary-controller","primary-database","primary-keystone","primary-neutron","primary-rabbitmq"]},"rules_digest":"f96e809e577335ac484cd5cebe720f152d25f802d36d0589b11384e2922fe147","unchanged_sources":["plugins/backup","override/node","override/plugins","override/common","override/configuration","override/configuration/node","override/configuration/role","override/configuration/cluster","override/configuration/default_route","override/configuration/remove_ovs_usage","override/hostname","deleted_nodes","nodes","old_admin_user","globals","astute"],"undeclared_files":[],"notes":[],"required_sources":["plugins/backup","override/node","override/plugins","override/common","override/configuration","override/configuration/node","override/configuration/role","override/configuration/cluster","override/configuration/default_route","override/configuration/remove_ovs_usage","override/hostname","deleted_nodes","nodes","old_admin_user","globals","astute"],"warnings":[],"keys_digest":"917f2661d9ac04fda6227be8184ac810ee71bacc137117d8099eaf047ede198e"}'));
INSERT INTO "fingerprints" VALUES('directory:@NODES@',1,'2',deflate('{"state":"a6e4fffcd0a1816d3f6d2b25c090d57c38412fad2f16f066efbd42ad3d69a21b","node":{"id":"2","levels":[["nodes","2"]],"fqdn":"node-2.cloud.example.com","name":"The compute node","roles":["compute"]},"rules_digest":"256a061879ac97198d2b4c1df6c4b62fc02d68d2a8c540f0fe600dc4eec37196","unchanged_sources":["override/node","override/plugins","override/common","override/configuration","override/configuration/node","override/configuration/role","override/configuration/cluster","override/configuration/default_route","override/configuration/remove_ovs_usage","override/hostname","deleted_nodes","nodes","old_admin_user","globals","astute","plugins/backup"],"undeclared_files":[],"notes":[],"required_sources":["override/node","override/plugins","override/common","override/configuration","override/configuration/node","override/configuration/role","override/configuration/cluster","override/configuration/default_route","override/configuration/remove_ovs_usage","override/hostname","deleted_nodes","nodes","old_admin_user","globals","astute"],"warnings":[],"keys_digest":"e45e452b9edb18b3ceae775875e6a1801457b0ba72d9adeb3f494f078ed71c48"}'));
CREATE TABLE leases (
	name TEXT NOT NULL, 
	holder TEXT NOT NULL, 
	host TEXT NOT NULL, 
	until DOUBLE NOT NULL, 
	CONSTRAINT pk_leases PRIMARY KEY (name)
);
CREATE TABLE nodes (
	source TEXT NOT NULL, 
	environment INTEGER NOT NULL, 
	node TEXT NOT NULL, 
	fqdn TEXT NOT NULL, 
	run TEXT NOT NULL, 
	CONSTRAINT pk_nodes PRIMARY KEY (source, environment, node)
);
INSERT INTO "nodes" VALUES('directory:@NODES@',1,'1','node-1.cloud.example.com','req-4fa009cb-4909-45dd-a0f4-ec66fce22563');
INSERT INTO "nodes" VALUES('directory:@NODES@',1,'2','node-2.cloud.example.com','req-4fa009cb-4909-45dd-a0f4-ec66fce22563');
CREATE TABLE open_problems (
	environment INTEGER NOT NULL, 
	source TEXT NOT NULL, 
	node TEXT NOT NULL, 
	number INTEGER NOT NULL, 
	message TEXT NOT NULL, 
	run TEXT NOT NULL, 
	data_source TEXT, 
	CONSTRAINT pk_open_problems PRIMARY KEY (environment, source, node, number)
);
CREATE TABLE records (
	source TEXT NOT NULL, 
	environment INTEGER NOT NULL, 
	node TEXT NOT NULL, 
	data_source TEXT NOT NULL, 
	body BLOB NOT NULL, 
	run TEXT NOT NULL, 
	number BIGINT DEFAULT '0' NOT NULL, 
	CONSTRAINT pk_records PRIMARY KEY (source, environment, node, data_source)
);
INSERT INTO "records" VALUES('directory:@NODES@',1,'2','override/configuration/cluster',deflate('{"values_digest":"071eb07a1c14c1dbc2c3f6eefd9f3780fdbe26f4087f36fc7f65e26f6ac607b0","file_digests":["fce7dfc5c0674adf9e43f9db52c6899d61aa4334a0a29e7d0b0ead19f271ee97"],"overridden":{},"original_texts":{},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"eaf0b4668615f038"}'),'req-4fa009cb-4909-45dd-a0f4-ec66fce22563',2);
INSERT INTO "records" VALUES('directory:@NODES@',1,'1','plugins/backup',deflate('{"values_digest":"382b3e8039614129d184aaa8042fecaa95b20d8c61419656af6993d886024a13","file_digests":["5ef501db4d0963fac4016ce64ef8bc0fc2aeaa54c463f81c185052aa1c4c04a8"],"overridden":{"backup":{"node_value":[{"enabled":true,"hour":2,"keep_days":14,"target":"rsync://backup.example.com/small-cloud"}],"written_values":[[{"enabled":true,"hour":4,"keep_days":14,"target":"rsync://backup.example.com/small-cloud"}]]}},"original_texts":{"backup":["backup:\n  enabled: true\n  hour: 2\n  keep_days: 14\n  target: ''rsync://backup.example.com/small-cloud''","f90b2c28ba541bdc40f18d6defc9d2aadbad1566b1a8c7aa9080a11ab803d335"]},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"893069c2f7d7b3bc"}'),'req-45eab714-08f4-4cbf-9d21-a4e593906fa4',5);
INSERT INTO "records" VALUES('directory:@NODES@',1,'1','override/node',deflate('{"values_digest":"e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855","file_digests":["4a89a98f851ce022f18833b317050c628092af6748ba0907f214bda6124d491a"],"overridden":{"in_a_new_file":{"node_value":[],"written_values":[[1]]}},"original_texts":{},"marks":{},"created":true,"ambiguous_keys":[],"checksum":"ab6ce0d813eb896b"}'),'req-45eab714-08f4-4cbf-9d21-a4e593906fa4',5);
INSERT INTO "records" VALUES('directory:@NODES@',1,'1','globals',deflate('{"values_digest":"dd37de4a754bc5581ddaf0ea3dd315641ed64b1899d90f12402d8c430580a665","file_digests":["3ad04146cd5ede1454a73ebd4a3c310baf647b11bcf4613f99dd3e7f7f26d159"],"overridden":{"mysql":{"node_value":[{"root_password":"not-real-mysql-root"}],"written_values":[[{"root_password":"not-a-real-override"}]]}},"original_texts":{"mysql":["  mysql: \n    root_password: not-real-mysql-root","b75f834cbbed61adfd3a7199fb5870c339c5ebf46d73036488c9eafab2cb2685"]},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"d24e9aa0f9f0c48c"}'),'req-45eab714-08f4-4cbf-9d21-a4e593906fa4',5);
INSERT INTO "records" VALUES('directory:@NODES@',1,'1','astute',deflate('{"values_digest":"9937451513afcaddd7052062a62d5f02d74cc323f9587e913c4b5e3a77f5c670","file_digests":["634757423bd088ae092f491a37027da292ca8a9274f819390c39e2fff2e8bc80"],"overridden":{"mysql":{"node_value":[{"root_password":"not-real-mysql-root"}],"written_values":[[{"root_password":"not-a-real-override"}]]},"public_ssl":{"node_value":[{"horizon":false,"hostname":"cloud.example.com","services":false}],"written_values":[[{"horizon":true,"hostname":"cloud.example.com","services":false}]]}},"original_texts":{"mysql":["mysql:\n  root_password: not-real-mysql-root","99014a57647c75020a5a97d3ae13e2cd434f965b73d274f9de124066af894f7b"],"public_ssl":["public_ssl:\n  horizon: false\n  hostname: cloud.example.com\n  services: false","7a395f8d10366343dde370c8865d9271b863e5d1f6f7e2d477e9aa30ab56203a"]},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"25469b124c73a61d"}'),'req-45eab714-08f4-4cbf-9d21-a4e593906fa4',5);
INSERT INTO "records" VALUES('directory:@NODES@',1,'2','globals',deflate('{"values_digest":"71087711588345a91e547ad73846290b06c109e635814e86a812ccde3c07ab48","file_digests":["1636cd4311cdfbc4d18adb34d16f19744b487beded338ab6b2dc4bc91fa07b92"],"overridden":{"debug":{"node_value":[false],"written_values":[[true]]}},"original_texts":{"debug":["  debug: false","106b519c03a4f7c9ecbc1eb460c50b46f25102b961a99a76fafc817817cfc0f8"]},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"c37b76091314b46b"}'),'req-45eab714-08f4-4cbf-9d21-a4e593906fa4',7);
INSERT INTO "records" VALUES('directory:@NODES@',1,'2','astute',deflate('{"values_digest":"9400a79159f8a66242ad4b221d9096bc77a68f0e59be3310bb9a23746a0a3c56","file_digests":["4a987d54f2f25328ca60ed18762b93274fb45dbd043480e6f7719b6e5f9b5e54"],"overridden":{"debug":{"node_value":[false],"written_values":[[true]]},"public_ssl":{"node_value":[{"horizon":false,"hostname":"cloud.example.com","services":false}],"written_values":[[{"horizon":true,"hostname":"cloud.example.com","services":false}]]}},"original_texts":{"debug":["debug: false","a86a7b056c254a96fa63ecd1f4373f93c39beb2d33701e6d2db5b0bf727478df"],"public_ssl":["public_ssl:\n  horizon: false\n  hostname: cloud.example.com\n  services: false","7a395f8d10366343dde370c8865d9271b863e5d1f6f7e2d477e9aa30ab56203a"]},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"f349c91224e5fe36"}'),'req-d36c52b7-5cec-4618-979d-da65c8b8dd15',9);
CREATE TABLE removed_nodes (
	environment INTEGER NOT NULL, 
	node TEXT NOT NULL, 
	CONSTRAINT pk_removed_nodes PRIMARY KEY (environment, node)
);
CREATE TABLE rollouts (
	environment INTEGER NOT NULL, 
	body BLOB NOT NULL, 
	CONSTRAINT pk_rollouts PRIMARY KEY (environment)
);
INSERT INTO "rollouts" VALUES(1,X'7B226F70656E5F6261746368223A7B226261746368223A7B226B657973223A7B2232223A5B7B226B6579223A5B22636F6E66696775726174696F6E222C226E6F76615F636F6E666967225D2C2270617468223A5B22636F6E66696775726174696F6E222C226E6F76615F636F6E666967225D2C22646967657374223A22222C2272656164657273223A5B22746F702D726F6C652D636F6D70757465225D2C2269735F72656D6F766564223A747275652C2269735F70656E64696E67223A66616C73652C226F7074696F6E73223A5B5D2C2264726F707065645F6F7074696F6E73223A5B5B226E6F76615F636F6E666967222C2244454641554C542F776F726B657273225D5D2C227761735F72656164223A66616C73652C227761735F6465706C6F796564223A66616C73657D5D7D2C2269735F636F6E74726F6C5F706C616E65223A66616C73652C2269735F646972656374223A66616C73652C2269735F7265747279223A66616C73657D2C227365727669636573223A7B2232223A5B226E6F76612D636F6D70757465225D7D2C2269735F6E6F6F70223A66616C73652C2270726576696F75735F6964223A372C226964223A382C2269735F726F6C6C696E675F6261636B223A66616C73652C226861735F73617665645F6368616E676573223A747275657D2C2273746F707065645F7365727669636573223A7B2231223A5B226E6F76612D636F6D70757465225D7D2C22756E726573746F726564223A7B7D7D');
CREATE TABLE run_nodes (
	run TEXT NOT NULL, 
	node TEXT NOT NULL, 
	outcome TEXT NOT NULL, 
	uploads INTEGER NOT NULL, 
	writes INTEGER NOT NULL, 
	problems INTEGER NOT NULL, 
	CONSTRAINT pk_run_nodes PRIMARY KEY (run, node)
);
INSERT INTO "run_nodes" VALUES('req-4fa009cb-4909-45dd-a0f4-ec66fce22563','1','done',3,0,0);
INSERT INTO "run_nodes" VALUES('req-4fa009cb-4909-45dd-a0f4-ec66fce22563','2','done',3,0,0);
INSERT INTO "run_nodes" VALUES('req-b427d29c-cb1e-4fb3-8403-48bde695da56','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-b427d29c-cb1e-4fb3-8403-48bde695da56','2','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-45eab714-08f4-4cbf-9d21-a4e593906fa4','1','done',0,4,0);
INSERT INTO "run_nodes" VALUES('req-45eab714-08f4-4cbf-9d21-a4e593906fa4','2','done',0,2,0);
INSERT INTO "run_nodes" VALUES('req-d36c52b7-5cec-4618-979d-da65c8b8dd15','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-d36c52b7-5cec-4618-979d-da65c8b8dd15','2','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-5cf002eb-57d7-438a-862a-f17fcf726237','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-5cf002eb-57d7-438a-862a-f17fcf726237','2','done',0,0,0);
CREATE TABLE run_reports (
	run TEXT NOT NULL, 
	body BLOB NOT NULL, 
	CONSTRAINT pk_run_reports PRIMARY KEY (run)
);
INSERT INTO "run_reports" VALUES('req-4fa009cb-4909-45dd-a0f4-ec66fce22563',deflate('{"json":{"run":"req-4fa009cb-4909-45dd-a0f4-ec66fce22563","environment":1,"started_at":"2026-01-01T00:00:00+00:00","stage":null,"duration_seconds":0.0,"uploads":6,"writes":0,"digest":"bfe32c157fc65ac6","unsafe_digest":null,"environment_change":{"creates_environment":true,"component":"admin/1","data_sources":["astute","deleted_nodes","globals","nodes","old_admin_user","override/common","override/configuration","override/configuration/cluster","override/configuration/default_route","override/configuration/node","override/configuration/remove_ovs_usage","override/configuration/role","override/hostname","override/node","override/plugins","plugins/backup"]},"nodes":[{"node":"1","fqdn":"node-1.cloud.example.com","documents":[{"data_source":"plugins/backup","file":"plugins/backup.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["backup"],"before":null,"after":"{4 keys}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]},{"data_source":"globals","file":"globals.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["access"],"before":null,"after":"{4 keys}"},{"key":["amqp_hosts"],"before":null,"after":"\"192.168.0.11:5673\""},{"key":["amqp_port"],"before":null,"after":"\"5673\""},{"key":["apache_ports"],"before":null,"after":"[\"192.168.0.11:80\", \"192.168.0.11:5000\", \"192.168.0.11:35357\"]"},{"key":["base_mac"],"before":null,"after":"\"fa:16:3e:00:00:00\""},{"key":["cinder"],"before":null,"after":"{3 keys}"},{"key":["cinder_rate_limits"],"before":null,"after":"{3 keys}"},{"key":["database_vip"],"before":null,"after":"\"192.168.0.2\""},{"key":["debug"],"before":null,"after":"false"},{"key":["default_log_levels"],"before":null,"after":"{2 keys}"},{"key":["deployment_mode"],"before":null,"after":"\"ha_compact\""},{"key":["dns_nameservers"],"before":null,"after":"[]"},{"key":["idle_timeout"],"before":null,"after":"\"3600\""},{"key":["keystone"],"before":null,"after":"{3 keys}"},{"key":["kombu_compression"],"before":null,"after":"\"\""},{"key":["manage_volumes"],"before":null,"after":"\"iscsi\""},{"key":["management_vip"],"before":null,"after":"\"192.168.0.2\""},{"key":["master_ip"],"before":null,"after":"\"10.20.0.2\""},{"key":["max_overflow"],"before":null,"after":"20"},{"key":["max_pool_size"],"before":null,"after":"20"},{"key":["max_retries"],"before":null,"after":"\"-1\""},{"key":["multi_host"],"before":null,"after":"true"},{"key":["mysql"],"before":null,"after":"{1 key}"},{"key":["node"],"before":null,"after":"{9 keys}"},{"key":["node_name"],"before":null,"after":"\"node-1\""},{"key":["nova"],"before":null,"after":"{7 keys}"},{"key":["nova::logging::default_log_levels"],"before":null,"after":"{2 keys}"},{"key":["nova_db_password"],"before":null,"after":"\"<masked aa1386c5>\""},{"key":["openstack_version"],"before":null,"after":"\"mitaka-9.0\""},{"key":["primary_controller"],"before":null,"after":"true"},{"key":["public_vip"],"before":null,"after":"\"172.16.0.2\""},{"key":["rabbit"],"before":null,"after":"{2 keys}"},{"key":["roles"],"before":null,"after":"[\"primary-controller\", \"primary-database\", \"primary-keystone\", \"primary-neutron\", \"primary-rabbitmq\u2026"},{"key":["sql_connection"],"before":null,"after":"\"<masked 16512099>\""},{"key":["storage"],"before":null,"after":"{4 keys}"},{"key":["syslog"],"before":null,"after":"{4 keys}"},{"key":["use_neutron"],"before":null,"after":"true"},{"key":["use_syslog"],"before":null,"after":"true"},{"key":["verbose"],"before":null,"after":"true"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]},{"data_source":"astute","file":"astute.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["access"],"before":null,"after":"{4 keys}"},{"key":["auto_assign_floating_ip"],"before":null,"after":"false"},{"key":["cinder"],"before":null,"after":"{2 keys}"},{"key":["cluster"],"before":null,"after":"{5 keys}"},{"key":["configuration"],"before":null,"after":"{}"},{"key":["debug"],"before":null,"after":"false"},{"key":["deployment_id"],"before":null,"after":"1"},{"key":["deployment_mode"],"before":null,"after":"\"ha_compact\""},{"key":["external_ntp"],"before":null,"after":"{1 key}"},{"key":["fqdn"],"before":null,"after":"\"node-1.cloud.example.com\""},{"key":["fuel_version"],"before":null,"after":"\"9.0\""},{"key":["keystone"],"before":null,"after":"{2 keys}"},{"key":["libvirt_type"],"before":null,"after":"\"kvm\""},{"key":["master_ip"],"before":null,"after":"\"10.20.0.2\""},{"key":["mysql"],"before":null,"after":"{1 key}"},{"key":["network_metadata"],"before":null,"after":"{2 keys}"},{"key":["nodes"],"before":null,"after":"[{\"fqdn\": \"node-1.cloud.example.com\", \"internal_address\": \"192.168.0.11\", \"internal_netmask\": \"255.\u2026"},{"key":["nova"],"before":null,"after":"{3 keys}"},{"key":["online"],"before":null,"after":"true"},{"key":["openstack_version"],"before":null,"after":"\"mitaka-9.0\""},{"key":["plugins"],"before":null,"after":"[{\"name\": \"backup\", \"repositories\": [], \"scripts\": [{\"local_path\": \"/etc/fuel/plugins/backup-1.0/\",\u2026"},{"key":["public_ssl"],"before":null,"after":"{3 keys}"},{"key":["puppet_debug"],"before":null,"after":"true"},{"key":["quantum"],"before":null,"after":"true"},{"key":["rabbit"],"before":null,"after":"{1 key}"},{"key":["roles"],"before":null,"after":"[\"primary-controller\", \"primary-database\", \"primary-keystone\", \"primary-neutron\", \"primary-rabbitmq\u2026"},{"key":["status"],"before":null,"after":"\"ready\""},{"key":["storage"],"before":null,"after":"{4 keys}"},{"key":["syslog"],"before":null,"after":"{4 keys}"},{"key":["uid"],"before":null,"after":"\"1\""},{"key":["use_cow_images"],"before":null,"after":"true"},{"key":["user_node_name"],"before":null,"after":"\"The controller node\""},{"key":["vms_conf"],"before":null,"after":"[]"},{"key":["workloads_collector"],"before":null,"after":"{4 keys}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","override/plugins","override/common","override/configuration","override/configuration/node","override/configuration/role","override/configuration/cluster","override/configuration/default_route","override/configuration/remove_ovs_usage","override/hostname","deleted_nodes","nodes","old_admin_user"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":["plugins/backup","globals","astute"],"written_sources":[]},{"node":"2","fqdn":"node-2.cloud.example.com","documents":[{"data_source":"override/configuration/cluster","file":"override/configuration/cluster.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["configuration"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]},{"data_source":"globals","file":"globals.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["access"],"before":null,"after":"{4 keys}"},{"key":["amqp_hosts"],"before":null,"after":"\"192.168.0.11:5673\""},{"key":["amqp_port"],"before":null,"after":"\"5673\""},{"key":["apache_ports"],"before":null,"after":"[\"192.168.0.12:80\", \"192.168.0.12:5000\", \"192.168.0.12:35357\"]"},{"key":["base_mac"],"before":null,"after":"\"fa:16:3e:00:00:00\""},{"key":["cinder"],"before":null,"after":"{3 keys}"},{"key":["cinder_rate_limits"],"before":null,"after":"{3 keys}"},{"key":["database_vip"],"before":null,"after":"\"192.168.0.2\""},{"key":["debug"],"before":null,"after":"false"},{"key":["default_log_levels"],"before":null,"after":"{2 keys}"},{"key":["deployment_mode"],"before":null,"after":"\"ha_compact\""},{"key":["dns_nameservers"],"before":null,"after":"[]"},{"key":["idle_timeout"],"before":null,"after":"\"3600\""},{"key":["keystone"],"before":null,"after":"{3 keys}"},{"key":["kombu_compression"],"before":null,"after":"\"\""},{"key":["manage_volumes"],"before":null,"after":"\"iscsi\""},{"key":["management_vip"],"before":null,"after":"\"192.168.0.2\""},{"key":["master_ip"],"before":null,"after":"\"10.20.0.2\""},{"key":["max_overflow"],"before":null,"after":"20"},{"key":["max_pool_size"],"before":null,"after":"20"},{"key":["max_retries"],"before":null,"after":"\"-1\""},{"key":["multi_host"],"before":null,"after":"true"},{"key":["mysql"],"before":null,"after":"{1 key}"},{"key":["node"],"before":null,"after":"{9 keys}"},{"key":["node_name"],"before":null,"after":"\"node-2\""},{"key":["nova"],"before":null,"after":"{7 keys}"},{"key":["nova::logging::default_log_levels"],"before":null,"after":"{2 keys}"},{"key":["nova_db_password"],"before":null,"after":"\"<masked aa1386c5>\""},{"key":["openstack_version"],"before":null,"after":"\"mitaka-9.0\""},{"key":["primary_controller"],"before":null,"after":"false"},{"key":["public_vip"],"before":null,"after":"\"172.16.0.2\""},{"key":["rabbit"],"before":null,"after":"{2 keys}"},{"key":["roles"],"before":null,"after":"[\"compute\"]"},{"key":["sql_connection"],"before":null,"after":"\"<masked 16512099>\""},{"key":["storage"],"before":null,"after":"{4 keys}"},{"key":["syslog"],"before":null,"after":"{4 keys}"},{"key":["use_neutron"],"before":null,"after":"true"},{"key":["use_syslog"],"before":null,"after":"true"},{"key":["verbose"],"before":null,"after":"true"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]},{"data_source":"astute","file":"astute.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["access"],"before":null,"after":"{4 keys}"},{"key":["auto_assign_floating_ip"],"before":null,"after":"false"},{"key":["cinder"],"before":null,"after":"{2 keys}"},{"key":["cluster"],"before":null,"after":"{5 keys}"},{"key":["configuration"],"before":null,"after":"{}"},{"key":["debug"],"before":null,"after":"false"},{"key":["deployment_id"],"before":null,"after":"1"},{"key":["deployment_mode"],"before":null,"after":"\"ha_compact\""},{"key":["external_ntp"],"before":null,"after":"{1 key}"},{"key":["fqdn"],"before":null,"after":"\"node-2.cloud.example.com\""},{"key":["fuel_version"],"before":null,"after":"\"9.0\""},{"key":["keystone"],"before":null,"after":"{2 keys}"},{"key":["libvirt_type"],"before":null,"after":"\"kvm\""},{"key":["master_ip"],"before":null,"after":"\"10.20.0.2\""},{"key":["mysql"],"before":null,"after":"{1 key}"},{"key":["network_metadata"],"before":null,"after":"{2 keys}"},{"key":["nodes"],"before":null,"after":"[{\"fqdn\": \"node-1.cloud.example.com\", \"internal_address\": \"192.168.0.11\", \"internal_netmask\": \"255.\u2026"},{"key":["nova"],"before":null,"after":"{3 keys}"},{"key":["online"],"before":null,"after":"true"},{"key":["openstack_version"],"before":null,"after":"\"mitaka-9.0\""},{"key":["plugins"],"before":null,"after":"[{\"name\": \"backup\", \"repositories\": [], \"scripts\": [{\"local_path\": \"/etc/fuel/plugins/backup-1.0/\",\u2026"},{"key":["public_ssl"],"before":null,"after":"{3 keys}"},{"key":["puppet_debug"],"before":null,"after":"true"},{"key":["quantum"],"before":null,"after":"true"},{"key":["rabbit"],"before":null,"after":"{1 key}"},{"key":["roles"],"before":null,"after":"[\"compute\"]"},{"key":["status"],"before":null,"after":"\"ready\""},{"key":["storage"],"before":null,"after":"{4 keys}"},{"key":["syslog"],"before":null,"after":"{4 keys}"},{"key":["uid"],"before":null,"after":"\"2\""},{"key":["use_cow_images"],"before":null,"after":"true"},{"key":["user_node_name"],"before":null,"after":"\"The compute node\""},{"key":["vms_conf"],"before":null,"after":"[]"},{"key":["workloads_collector"],"before":null,"after":"{4 keys}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","override/plugins","override/common","override/configuration","override/configuration/node","override/configuration/role","override/configuration/default_route","override/configuration/remove_ovs_usage","override/hostname","deleted_nodes","nodes","old_admin_user","plugins/backup"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":["override/configuration/cluster","globals","astute"],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 1: 2 nodes, 6 documents uploaded, 0 files written in 0.0 s","ConfigDB: created environment, component admin/1, data sources astute, deleted_nodes, globals, nodes, old_admin_user, override/common, override/configuration, override/configuration/cluster, override/configuration/default_route, override/configuration/node, override/configuration/remove_ovs_usage, override/configuration/role, override/hostname, override/node, override/plugins, plugins/backup","","node 1 (node-1.cloud.example.com)","  plugins/backup: uploaded 1 key (first upload)","  globals: uploaded 39 keys (first upload)","  astute: uploaded 34 keys (first upload)","","node 2 (node-2.cloud.example.com)","  override/configuration/cluster: uploaded 1 key (first upload)","  globals: uploaded 39 keys (first upload)","  astute: uploaded 34 keys (first upload)","","Run req-4fa009cb-4909-45dd-a0f4-ec66fce22563: all in sync."],"markdown":["## Run `req-4fa009cb-4909-45dd-a0f4-ec66fce22563` on environment 1","","2 nodes, 6 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`","","Creates the environment in ConfigDB: data sources `astute`, `deleted_nodes`, `globals`, `nodes`, `old_admin_user`, `override/common`, `override/configuration`, `override/configuration/cluster`, `override/configuration/default_route`, `override/configuration/node`, `override/configuration/remove_ovs_usage`, `override/configuration/role`, `override/hostname`, `override/node`, `override/plugins`, `plugins/backup` in component `admin/1`","","### Node `1` (`node-1.cloud.example.com`)","","- `plugins/backup`: upload 1 key (first upload)","- `globals`: upload 39 keys (first upload)","- `astute`: upload 34 keys (first upload)","","### Node `2` (`node-2.cloud.example.com`)","","- `override/configuration/cluster`: upload 1 key (first upload)","- `globals`: upload 39 keys (first upload)","- `astute`: upload 34 keys (first upload)"]}'));
INSERT INTO "run_reports" VALUES('req-b427d29c-cb1e-4fb3-8403-48bde695da56',deflate('{"json":{"run":"req-b427d29c-cb1e-4fb3-8403-48bde695da56","environment":1,"started_at":"2026-01-01T00:00:00+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":0,"digest":"a827d4ffa88d7e69","unsafe_digest":"8f7de6c4015f","environment_change":{"creates_environment":false,"component":"admin/1","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.cloud.example.com","documents":[],"unchanged_sources":["plugins/backup","override/node","override/plugins","override/common","override/configuration","override/configuration/node","override/configuration/role","override/configuration/cluster","override/configuration/default_route","override/configuration/remove_ovs_usage","override/hostname","deleted_nodes","nodes","old_admin_user","globals","astute"],"undeclared_files":[],"notes":[],"problems":[{"kind":"WithheldUpload","message":"withheld a change that would remove 1 of 1 keys (backup)","hint":"run `configdb-sync plan` to review the change and get the command that approves it","node":"1","data_source":"plugins/backup","file":"plugins/backup.yaml","phase":null,"request_id":null}],"unsafe_changes":[{"data_source":"plugins/backup","file":"plugins/backup.yaml","removed_keys":["backup"],"total_keys":1}],"warnings":[],"uploaded_sources":[],"written_sources":[]},{"node":"2","fqdn":"node-2.cloud.example.com","documents":[],"unchanged_sources":["override/node","override/plugins","override/common","override/configuration","override/configuration/node","override/configuration/role","override/configuration/default_route","override/configuration/remove_ovs_usage","override/hostname","deleted_nodes","nodes","old_admin_user","plugins/backup","override/configuration/cluster","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":5,"missing_nodes":[]},"text":["Synced environment 1: 2 nodes, 0 documents uploaded, 0 files written in 0.0 s; 1 problem","","Nothing to do on 1 node: 2","","Problems (1):","  node 1, file plugins/backup.yaml: withheld a change that would remove 1 of 1 keys (backup) (run `configdb-sync plan` to review the change and get the command that approves it)","Withheld as unsafe. To allow exactly these changes, run `configdb-sync approve 8f7de6c4015f` and then sync.","","Run req-b427d29c-cb1e-4fb3-8403-48bde695da56: 1 node with problems (1); the others are in sync. It is safe to sync again."],"markdown":["## Run `req-b427d29c-cb1e-4fb3-8403-48bde695da56` on environment 1","","2 nodes, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `UNSAFE`: `1 node with problems (1); the others are in sync. It is safe to sync again.`","","### Problems (1)","","- ``node 1, file plugins/backup.yaml: withheld a change that would remove 1 of 1 keys (backup) (run `configdb-sync plan` to review the change and get the command that approves it)``","","Withheld as unsafe. To allow exactly these changes, run `configdb-sync approve 8f7de6c4015f`."]}'));
INSERT INTO "run_reports" VALUES('req-45eab714-08f4-4cbf-9d21-a4e593906fa4',deflate('{"json":{"run":"req-45eab714-08f4-4cbf-9d21-a4e593906fa4","environment":1,"started_at":"2026-01-01T00:00:00+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":6,"digest":"eaecf51d2248b832","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/1","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.cloud.example.com","documents":[{"data_source":"plugins/backup","file":"plugins/backup.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["backup","hour"],"before":"2","after":"4"}],"updates_overrides":false,"node_changes":[]},{"data_source":"override/node","file":"override/node/node-1.cloud.example.com.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"create","file_changes":[{"key":["in_a_new_file"],"before":null,"after":"1","override":{"scope":{"kind":"node","name":"1"},"author":"olga","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]},{"data_source":"globals","file":"globals.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["mysql","root_password"],"before":"\"<masked 2235790d>\"","after":"\"<masked eb9bbff5>\"","override":{"scope":{"kind":"node","name":"1"},"author":"olga","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]},{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["mysql","root_password"],"before":"\"<masked 2235790d>\"","after":"\"<masked eb9bbff5>\"","override":{"scope":{"kind":"node","name":"1"},"author":"olga","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null}},{"key":["public_ssl","horizon"],"before":"false","after":"true","override":{"scope":{"kind":"all","name":""},"author":"olga","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":"2099-01-02T00:00:00Z"}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/plugins","override/common","override/configuration","override/configuration/node","override/configuration/role","override/configuration/cluster","override/configuration/default_route","override/configuration/remove_ovs_usage","override/hostname","deleted_nodes","nodes","old_admin_user"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[{"kind":"globals-input","key":["public_ssl"],"message":"Fuel''s globals task must run: it computes nova from public_ssl; on a master, the deploy command runs it"}],"uploaded_sources":[],"written_sources":["plugins/backup","override/node","globals","astute"]},{"node":"2","fqdn":"node-2.cloud.example.com","documents":[{"data_source":"globals","file":"globals.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["debug"],"before":"false","after":"true","override":{"scope":{"kind":"node","name":"2"},"author":"olga","created_at":"2026-01-01T00:00:00Z","reason":"ticket 4711","expires_at":null}}],"updates_overrides":false,"node_changes":[]},{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["debug"],"before":"false","after":"true","override":{"scope":{"kind":"node","name":"2"},"author":"olga","created_at":"2026-01-01T00:00:00Z","reason":"ticket 4711","expires_at":null}},{"key":["libvirt_type"],"before":"\"kvm\"","after":"\"qemu\"","override":{"scope":{"kind":"role","name":"compute"},"author":"olga","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":"2026-01-01T01:00:00Z"}},{"key":["public_ssl","horizon"],"before":"false","after":"true","override":{"scope":{"kind":"all","name":""},"author":"olga","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":"2099-01-02T00:00:00Z"}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","override/plugins","override/common","override/configuration","override/configuration/node","override/configuration/role","override/configuration/cluster","override/configuration/default_route","override/configuration/remove_ovs_usage","override/hostname","deleted_nodes","nodes","old_admin_user","plugins/backup"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[{"kind":"globals-input","key":["debug"],"message":"Fuel''s globals task must run: it computes default_log_levels, *::default_log_levels from debug; on a master, the deploy command runs it"},{"kind":"globals-input","key":["public_ssl"],"message":"Fuel''s globals task must run: it computes nova from public_ssl; on a master, the deploy command runs it"}],"uploaded_sources":[],"written_sources":["globals","astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 1: 2 nodes, 0 documents uploaded, 6 files written in 0.0 s","","node 1 (node-1.cloud.example.com)","  plugins/backup.yaml: wrote","    ~ backup.hour: 2 -> 4","  override/node/node-1.cloud.example.com.yaml: created","    + in_a_new_file: 1 (override for node 1 by olga)","  globals.yaml: wrote","    ~ mysql.root_password: \"<masked 2235790d>\" -> \"<masked eb9bbff5>\" (override for node 1 by olga)","  astute.yaml: wrote","    ~ mysql.root_password: \"<masked 2235790d>\" -> \"<masked eb9bbff5>\" (override for node 1 by olga)","    ~ public_ssl.horizon: false -> true (override for all nodes by olga, until 2099-01-02 00:00 UTC)","","node 2 (node-2.cloud.example.com)","  globals.yaml: wrote","    ~ debug: false -> true (override for node 2 by olga: ticket 4711)","  astute.yaml: wrote","    ~ debug: false -> true (override for node 2 by olga: ticket 4711)","    ~ libvirt_type: \"kvm\" -> \"qemu\" (override for role compute by olga, until 2026-01-01 01:00 UTC)","    ~ public_ssl.horizon: false -> true (override for all nodes by olga, until 2099-01-02 00:00 UTC)","","Warnings:","  Fuel''s globals task must run: it computes nova from public_ssl; on a master, the deploy command runs it (nodes 1, 2)","  Fuel''s globals task must run: it computes default_log_levels, *::default_log_levels from debug; on a master, the deploy command runs it (node 2)","","Run req-45eab714-08f4-4cbf-9d21-a4e593906fa4: all in sync."],"markdown":["## Run `req-45eab714-08f4-4cbf-9d21-a4e593906fa4` on environment 1","","2 nodes, 0 documents uploaded, 6 files written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`","","### Node `1` (`node-1.cloud.example.com`)","","- `plugins/backup.yaml`: write","  - `~ backup.hour: 2 -> 4`","- `override/node/node-1.cloud.example.com.yaml`: create","  - `+ in_a_new_file: 1 (override for node 1 by olga)`","- `globals.yaml`: write","  - `~ mysql.root_password: \"<masked 2235790d>\" -> \"<masked eb9bbff5>\" (override for node 1 by olga)`","- `astute.yaml`: write","  - `~ mysql.root_password: \"<masked 2235790d>\" -> \"<masked eb9bbff5>\" (override for node 1 by olga)`","  - `~ public_ssl.horizon: false -> true (override for all nodes by olga, until 2099-01-02 00:00 UTC)`","","### Node `2` (`node-2.cloud.example.com`)","","- `globals.yaml`: write","  - `~ debug: false -> true (override for node 2 by olga: ticket 4711)`","- `astute.yaml`: write","  - `~ debug: false -> true (override for node 2 by olga: ticket 4711)`","  - `~ libvirt_type: \"kvm\" -> \"qemu\" (override for role compute by olga, until 2026-01-01 01:00 UTC)`","  - `~ public_ssl.horizon: false -> true (override for all nodes by olga, until 2099-01-02 00:00 UTC)`","","### Warnings (2)","","- `Fuel''s globals task must run: it computes nova from public_ssl; on a master, the deploy command runs it (nodes 1, 2)`","- `Fuel''s globals task must run: it computes default_log_levels, *::default_log_levels from debug; on a master, the deploy command runs it (node 2)`"]}'));
INSERT INTO "run_reports" VALUES('req-d36c52b7-5cec-4618-979d-da65c8b8dd15',deflate('{"json":{"run":"req-d36c52b7-5cec-4618-979d-da65c8b8dd15","environment":1,"started_at":"2026-01-02T00:00:00+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"25c591c52c9ec91f","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/1","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.cloud.example.com","documents":[],"unchanged_sources":["plugins/backup","override/node","override/plugins","override/common","override/configuration","override/configuration/node","override/configuration/role","override/configuration/cluster","override/configuration/default_route","override/configuration/remove_ovs_usage","override/hostname","deleted_nodes","nodes","old_admin_user","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]},{"node":"2","fqdn":"node-2.cloud.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["libvirt_type"],"before":"\"qemu\"","after":"\"kvm\""}],"updates_overrides":true,"node_changes":[]}],"unchanged_sources":["override/node","override/plugins","override/common","override/configuration","override/configuration/node","override/configuration/role","override/configuration/cluster","override/configuration/default_route","override/configuration/remove_ovs_usage","override/hostname","deleted_nodes","nodes","old_admin_user","globals","plugins/backup"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[{"kind":"expired","key":["libvirt_type"],"message":"the temporary rule on libvirt_type for role compute expired at 2026-01-01 01:00 UTC"}],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 1: 2 nodes, 0 documents uploaded, 1 file written in 0.0 s","","node 2 (node-2.cloud.example.com)","  astute.yaml: wrote","    ~ libvirt_type: \"qemu\" -> \"kvm\"","","Nothing to do on 1 node: 1","","Warnings:","  the temporary rule on libvirt_type for role compute expired at 2026-01-01 01:00 UTC (node 2)","","Run req-d36c52b7-5cec-4618-979d-da65c8b8dd15: all in sync."],"markdown":["## Run `req-d36c52b7-5cec-4618-979d-da65c8b8dd15` on environment 1","","2 nodes, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-02 00:00:00+00:00. Outcome `OK`: `all in sync.`","","### Node `2` (`node-2.cloud.example.com`)","","- `astute.yaml`: write","  - `~ libvirt_type: \"qemu\" -> \"kvm\"`","","### Warnings (1)","","- `the temporary rule on libvirt_type for role compute expired at 2026-01-01 01:00 UTC (node 2)`"]}'));
INSERT INTO "run_reports" VALUES('req-5cf002eb-57d7-438a-862a-f17fcf726237',deflate('{"json":{"run":"req-5cf002eb-57d7-438a-862a-f17fcf726237","environment":1,"started_at":"2026-01-02T00:00:00+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":0,"digest":"61cc09e58e38fd3a","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/1","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.cloud.example.com","documents":[],"unchanged_sources":["plugins/backup","override/node","override/plugins","override/common","override/configuration","override/configuration/node","override/configuration/role","override/configuration/cluster","override/configuration/default_route","override/configuration/remove_ovs_usage","override/hostname","deleted_nodes","nodes","old_admin_user","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]},{"node":"2","fqdn":"node-2.cloud.example.com","documents":[],"unchanged_sources":["override/node","override/plugins","override/common","override/configuration","override/configuration/node","override/configuration/role","override/configuration/cluster","override/configuration/default_route","override/configuration/remove_ovs_usage","override/hostname","deleted_nodes","nodes","old_admin_user","globals","astute","plugins/backup"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 1: 2 nodes, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 2 nodes: 1, 2","","Run req-5cf002eb-57d7-438a-862a-f17fcf726237: all in sync."],"markdown":["## Run `req-5cf002eb-57d7-438a-862a-f17fcf726237` on environment 1","","2 nodes, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-02 00:00:00+00:00. Outcome `OK`: `all in sync.`"]}'));
CREATE TABLE runs (
	id TEXT NOT NULL, 
	environment INTEGER NOT NULL, 
	source TEXT NOT NULL, 
	author TEXT NOT NULL, 
	host TEXT NOT NULL, 
	pid INTEGER NOT NULL, 
	kind TEXT NOT NULL, 
	started DOUBLE NOT NULL, 
	environment_name TEXT, 
	stage TEXT, 
	finished DOUBLE, 
	outcome TEXT, 
	exit INTEGER, 
	nodes INTEGER, 
	uploads INTEGER, 
	writes INTEGER, 
	problems INTEGER, 
	digest TEXT, 
	bytes BIGINT, 
	number BIGINT DEFAULT '0' NOT NULL, deployment BIGINT, 
	CONSTRAINT pk_runs PRIMARY KEY (id)
);
INSERT INTO "runs" VALUES('req-4fa009cb-4909-45dd-a0f4-ec66fce22563',1,'directory:@NODES@','olga','fuel.example.com',15427,'sync',1767225600.0,NULL,NULL,1767225600.0,'OK',0,2,6,0,0,'bfe32c157fc65ac6',15552,1,NULL);
INSERT INTO "runs" VALUES('req-b427d29c-cb1e-4fb3-8403-48bde695da56',1,'directory:@NODES@','olga','fuel.example.com',15427,'sync',1767225600.0,NULL,NULL,1767225600.0,'OK',0,2,0,0,1,'a827d4ffa88d7e69',0,2,NULL);
INSERT INTO "runs" VALUES('req-45eab714-08f4-4cbf-9d21-a4e593906fa4',1,'directory:@NODES@','olga','fuel.example.com',15427,'sync',1767225600.0,NULL,NULL,1767225600.0,'OK',0,2,0,6,0,'eaecf51d2248b832',16577,3,NULL);
INSERT INTO "runs" VALUES('req-d36c52b7-5cec-4618-979d-da65c8b8dd15',1,'directory:@NODES@','olga','fuel.example.com',15427,'sync',1767312000.0,NULL,NULL,1767312000.0,'OK',0,2,0,1,0,'25c591c52c9ec91f',5644,4,NULL);
INSERT INTO "runs" VALUES('req-5cf002eb-57d7-438a-862a-f17fcf726237',1,'directory:@NODES@','olga','fuel.example.com',15427,'sync',1767312000.0,NULL,NULL,1767312000.0,'OK',0,2,0,0,0,'61cc09e58e38fd3a',0,5,NULL);
CREATE TABLE tenant_audit (
	number INTEGER NOT NULL PRIMARY KEY AUTOINCREMENT, 
	time BIGINT NOT NULL, 
	tenant TEXT NOT NULL, 
	path TEXT NOT NULL, 
	action VARCHAR(32) NOT NULL, 
	actor TEXT NOT NULL, 
	origin TEXT NOT NULL, 
	request TEXT NOT NULL, 
	details TEXT DEFAULT '{}' NOT NULL
);
INSERT INTO "tenant_audit" VALUES(1,1767225600000000,'admin','','create','olga','run','req-55be895b-7605-42e4-9257-dc552a4023fc','{"metadata": {}}');
INSERT INTO "tenant_audit" VALUES(2,1767225600000000,'admin','environments/1','home','olga','run','req-55be895b-7605-42e4-9257-dc552a4023fc','{}');
INSERT INTO "tenant_audit" VALUES(3,1767225600000000,'admin','environments/1','own','olga','run','req-55be895b-7605-42e4-9257-dc552a4023fc','{"data_sources": ["astute", "deleted_nodes", "globals", "nodes", "old_admin_user", "override/common", "override/configuration", "override/configuration/cluster", "override/configuration/default_route", "override/configuration/node", "override/configuration/remove_ovs_usage", "override/configuration/role", "override/hostname", "override/node", "override/plugins", "plugins/backup"]}');
INSERT INTO "tenant_audit" VALUES(4,1767312000000000,'acme','','create','olga','command line','req-4ca244ac-df79-42e8-be27-71adaa0d21f7','{"metadata": {"contact": "ops@example.com"}}');
INSERT INTO "tenant_audit" VALUES(5,1767312000000000,'deleted','','create','olga','command line','req-a777b3a2-a8b8-4d36-9612-052b533a4b89','{"metadata": {"contact": "ops@example.com"}}');
INSERT INTO "tenant_audit" VALUES(6,1767312000000000,'purged','','create','olga','command line','req-939731fb-9264-4174-b2ce-07b9d97532df','{"metadata": {"contact": "ops@example.com"}}');
INSERT INTO "tenant_audit" VALUES(7,1767312000000000,'admin','environments/1/resources/plugins/backup','move','olga','command line','req-b4adaabe-4360-43f6-9382-979e5b6c9f1d','{"data_sources": 1, "from": "admin", "to": "deleted"}');
INSERT INTO "tenant_audit" VALUES(8,1767312000000000,'deleted','environments/1/resources/plugins/backup','arrive','olga','command line','req-b4adaabe-4360-43f6-9382-979e5b6c9f1d','{"data_sources": 1, "from": "admin", "to": "deleted"}');
INSERT INTO "tenant_audit" VALUES(9,1767312000000000,'deleted','','move','olga','command line','req-26772c3c-defd-4205-8ac5-f51d14d9ddda','{"data_sources": 1, "from": "deleted", "to": "acme"}');
INSERT INTO "tenant_audit" VALUES(10,1767312000000000,'acme','','arrive','olga','command line','req-26772c3c-defd-4205-8ac5-f51d14d9ddda','{"data_sources": 1, "from": "deleted", "to": "acme"}');
INSERT INTO "tenant_audit" VALUES(11,1767312000000000,'deleted','','delete','olga','command line','req-d244a89b-a428-45a1-966b-4e2ba3225351','{"data_sources": 0}');
INSERT INTO "tenant_audit" VALUES(12,1767312000000000,'admin','environments/1/resources/override/common','move','olga','command line','req-325660b1-39c5-4302-8396-579671db82fc','{"data_sources": 1, "from": "admin", "to": "purged"}');
INSERT INTO "tenant_audit" VALUES(13,1767312000000000,'purged','environments/1/resources/override/common','arrive','olga','command line','req-325660b1-39c5-4302-8396-579671db82fc','{"data_sources": 1, "from": "admin", "to": "purged"}');
INSERT INTO "tenant_audit" VALUES(14,1767312000000000,'purged','','delete','olga','command line','req-942870f7-def4-4b99-9e3c-8149ee76d2a4','{"data_sources": 1}');
INSERT INTO "tenant_audit" VALUES(15,1767398400000000,'purged','','purge','olga','command line','req-76609a6b-2644-4816-b36f-4c0b267d9b7e','{"data_sources": 1}');
CREATE TABLE tenant_ended_sessions (
	digest VARCHAR(64) NOT NULL, 
	until BIGINT NOT NULL, 
	CONSTRAINT pk_tenant_ended_sessions PRIMARY KEY (digest)
);
CREATE TABLE tenant_former_holders (
	tenant INTEGER NOT NULL, 
	holding INTEGER NOT NULL, 
	cutoff_version BIGINT NOT NULL, 
	moved_at BIGINT NOT NULL, 
	CONSTRAINT pk_tenant_former_holders PRIMARY KEY (tenant, holding), 
	CONSTRAINT fk_tenant_former_holders_tenant FOREIGN KEY(tenant) REFERENCES tenants (number) ON DELETE CASCADE, 
	CONSTRAINT fk_tenant_former_holders_holding FOREIGN KEY(holding) REFERENCES tenant_holdings (number) ON DELETE CASCADE
);
INSERT INTO "tenant_former_holders" VALUES(3,2,3,1767312000000000);
CREATE TABLE tenant_former_homes (
	tenant INTEGER NOT NULL, 
	resource INTEGER NOT NULL, 
	CONSTRAINT pk_tenant_former_homes PRIMARY KEY (tenant, resource)
);
INSERT INTO "tenant_former_homes" VALUES(1,1);
CREATE TABLE tenant_holdings (
	number INTEGER NOT NULL PRIMARY KEY AUTOINCREMENT, 
	tenant INTEGER NOT NULL, 
	environment BIGINT NOT NULL, 
	home BOOLEAN DEFAULT 0 NOT NULL, 
	size INTEGER DEFAULT '0' NOT NULL, 
	active INTEGER DEFAULT '0' NOT NULL, 
	build INTEGER DEFAULT '0' NOT NULL, 
	error INTEGER DEFAULT '0' NOT NULL, 
	status VARCHAR(6), 
	status_details VARCHAR(4096), 
	version BIGINT DEFAULT '1' NOT NULL, 
	tag BIGINT DEFAULT '1' NOT NULL, 
	created BIGINT NOT NULL, 
	updated BIGINT NOT NULL, 
	CONSTRAINT uq_tenant_holdings_tenant_environment UNIQUE (tenant, environment), 
	CONSTRAINT fk_tenant_holdings_tenant FOREIGN KEY(tenant) REFERENCES tenants (number) ON DELETE CASCADE
);
INSERT INTO "tenant_holdings" VALUES(1,1,1,1,14,4,0,0,'active','data sources: 4 in sync, 10 unused',15,15,1767225600000000,1767312000000000);
INSERT INTO "tenant_holdings" VALUES(2,2,1,0,1,1,0,0,'active','data sources: 1 in sync',3,3,1767312000000000,1767312000000000);
CREATE TABLE tenant_outbox (
	number INTEGER NOT NULL PRIMARY KEY AUTOINCREMENT, 
	kind VARCHAR(16) NOT NULL, 
	environment BIGINT NOT NULL, 
	body TEXT NOT NULL, 
	created_at BIGINT NOT NULL, 
	tries INTEGER DEFAULT '0' NOT NULL, 
	failure TEXT
);
INSERT INTO "tenant_outbox" VALUES(5,'purge',1,'{"tenant": "purged", "definitions": [[4, "override/common"]]}',1767398400000000,1,'GET embedded:/components returned 501 (check the server''s log and try again)');
CREATE TABLE tenant_resources (
	number INTEGER NOT NULL PRIMARY KEY AUTOINCREMENT, 
	holding INTEGER NOT NULL, 
	environment BIGINT NOT NULL, 
	name TEXT NOT NULL, 
	definition BIGINT, 
	entered BIGINT NOT NULL, 
	run TEXT, 
	status VARCHAR(6), 
	status_details VARCHAR(4096), 
	version BIGINT DEFAULT '1' NOT NULL, 
	tag BIGINT DEFAULT '1' NOT NULL, 
	created BIGINT NOT NULL, 
	updated BIGINT NOT NULL, 
	CONSTRAINT uq_tenant_resources_environment_name UNIQUE (environment, name), 
	CONSTRAINT fk_tenant_resources_holding FOREIGN KEY(holding) REFERENCES tenant_holdings (number) ON DELETE CASCADE
);
INSERT INTO "tenant_resources" VALUES(1,2,1,'plugins/backup',1,2,NULL,'active',NULL,12,11,1767225600000000,1767312000000000);
INSERT INTO "tenant_resources" VALUES(2,1,1,'override/node',2,3,NULL,'active',NULL,11,11,1767225600000000,1767312000000000);
INSERT INTO "tenant_resources" VALUES(3,1,1,'override/plugins',3,3,NULL,NULL,NULL,11,11,1767225600000000,1767312000000000);
INSERT INTO "tenant_resources" VALUES(5,1,1,'override/configuration',5,3,NULL,NULL,NULL,11,11,1767225600000000,1767312000000000);
INSERT INTO "tenant_resources" VALUES(6,1,1,'override/configuration/node',6,3,NULL,NULL,NULL,11,11,1767225600000000,1767312000000000);
INSERT INTO "tenant_resources" VALUES(7,1,1,'override/configuration/role',7,3,NULL,NULL,NULL,11,11,1767225600000000,1767312000000000);
INSERT INTO "tenant_resources" VALUES(8,1,1,'override/configuration/cluster',8,3,NULL,'active',NULL,11,11,1767225600000000,1767312000000000);
INSERT INTO "tenant_resources" VALUES(9,1,1,'override/configuration/default_route',9,3,NULL,NULL,NULL,11,11,1767225600000000,1767312000000000);
INSERT INTO "tenant_resources" VALUES(10,1,1,'override/configuration/remove_ovs_usage',10,3,NULL,NULL,NULL,11,11,1767225600000000,1767312000000000);
INSERT INTO "tenant_resources" VALUES(11,1,1,'override/hostname',11,3,NULL,NULL,NULL,11,11,1767225600000000,1767312000000000);
INSERT INTO "tenant_resources" VALUES(12,1,1,'deleted_nodes',12,3,NULL,NULL,NULL,11,11,1767225600000000,1767312000000000);
INSERT INTO "tenant_resources" VALUES(13,1,1,'nodes',13,3,NULL,NULL,NULL,11,11,1767225600000000,1767312000000000);
INSERT INTO "tenant_resources" VALUES(14,1,1,'old_admin_user',14,3,NULL,NULL,NULL,11,11,1767225600000000,1767312000000000);
INSERT INTO "tenant_resources" VALUES(15,1,1,'globals',15,3,NULL,'active',NULL,11,11,1767225600000000,1767312000000000);
INSERT INTO "tenant_resources" VALUES(16,1,1,'astute',16,3,NULL,'active',NULL,11,11,1767225600000000,1767312000000000);
CREATE TABLE tenant_status_turns (
	path_digest VARCHAR(64) NOT NULL, 
	polled_at BIGINT NOT NULL, 
	fresh BOOLEAN DEFAULT 1 NOT NULL, 
	CONSTRAINT pk_tenant_status_turns PRIMARY KEY (path_digest)
);
CREATE TABLE tenants (
	number INTEGER NOT NULL PRIMARY KEY AUTOINCREMENT, 
	id TEXT NOT NULL, 
	metadata TEXT DEFAULT '{}' NOT NULL, 
	updatable BOOLEAN DEFAULT 1 NOT NULL, 
	size INTEGER DEFAULT '0' NOT NULL, 
	active INTEGER DEFAULT '0' NOT NULL, 
	build INTEGER DEFAULT '0' NOT NULL, 
	error INTEGER DEFAULT '0' NOT NULL, 
	status VARCHAR(6), 
	status_details VARCHAR(4096), 
	version BIGINT DEFAULT '1' NOT NULL, 
	tag BIGINT DEFAULT '1' NOT NULL, 
	created BIGINT NOT NULL, 
	updated BIGINT NOT NULL, 
	deleted BIGINT, 
	purge_after BIGINT, token_replaced BIGINT, 
	CONSTRAINT ck_tenants_id_length CHECK (length(id) BETWEEN 1 AND 255), 
	CONSTRAINT uq_tenants_id UNIQUE (id)
);
INSERT INTO "tenants" VALUES(1,'admin','{}',1,14,4,0,0,'active','data sources: 4 in sync, 10 unused',15,15,1767225600000000,1767312000000000,NULL,NULL,NULL);
INSERT INTO "tenants" VALUES(2,'acme','{"contact": "ops@example.com"}',1,1,1,0,0,'active','data sources: 1 in sync',2,2,1767312000000000,1767312000000000,NULL,NULL,NULL);
INSERT INTO "tenants" VALUES(3,'deleted','{"contact": "ops@example.com"}',1,0,0,0,0,NULL,NULL,3,3,1767312000000000,1767312000000000,1767312000000000,4920912000000000,NULL);
CREATE TABLE tracked_nodes (
	environment INTEGER NOT NULL, 
	node TEXT NOT NULL, 
	body BLOB NOT NULL, 
	stamp INTEGER NOT NULL, 
	pending INTEGER NOT NULL, 
	synced INTEGER NOT NULL, 
	deployed INTEGER NOT NULL, 
	waiting INTEGER NOT NULL, 
	removed INTEGER NOT NULL, 
	unknown INTEGER NOT NULL, 
	CONSTRAINT pk_tracked_nodes PRIMARY KEY (environment, node)
);
INSERT INTO "tracked_nodes" VALUES(1,'2',X'7B226B657973223A5B7B226B6579223A5B226465627567225D2C22646967657374223A22643931613965653666323634393666313738633239393663222C226F7074696F6E73223A5B5D2C2264726F707065645F6F7074696F6E73223A5B5D2C226B6570745F6F7074696F6E73223A5B5D2C22726561645F64696765737473223A5B5D7D2C7B226B6579223A5B226C6962766972745F74797065225D2C22646967657374223A22222C2269735F72656D6F766564223A747275652C226F7074696F6E73223A5B5D2C2264726F707065645F6F7074696F6E73223A5B5D2C226B6570745F6F7074696F6E73223A5B5D2C22726561645F64696765737473223A5B5D7D2C7B226B6579223A5B227075626C69635F73736C222C22686F72697A6F6E225D2C22646967657374223A22643931613965653666323634393666313738633239393663222C226F7074696F6E73223A5B5D2C2264726F707065645F6F7074696F6E73223A5B5D2C226B6570745F6F7074696F6E73223A5B5D2C22726561645F64696765737473223A5B5D7D5D2C2269735F726573746F726564223A66616C73652C22636865636B223A7B7D2C22756E776174636865645F6964223A6E756C6C2C22696E70757473223A5B5B5B5D2C22313334663265346538313832333764386563353538353935222C66616C73655D2C5B5B226465627567225D2C22383364633239323064363266316434393934656637653037222C66616C73655D2C5B5B226C6962766972745F74797065225D2C22356266306539386264303164393336383732376238663031222C66616C73655D2C5B5B227075626C69635F73736C222C22686F72697A6F6E225D2C22336638656338313939396333326238643534613561663533222C66616C73655D5D7D',1800176211,0,2,0,0,0,3);
INSERT INTO "tracked_nodes" VALUES(1,'1',X'7B226B657973223A5B7B226B6579223A5B226261636B7570225D2C22646967657374223A22653038366165316434393161393864333739623265643934222C226F7074696F6E73223A5B5D2C2264726F707065645F6F7074696F6E73223A5B5D2C226B6570745F6F7074696F6E73223A5B5D2C22726561645F64696765737473223A5B5D7D2C7B226B6579223A5B22696E5F615F6E65775F66696C65225D2C22646967657374223A22633233643263323661613966623262373862323631663163222C226F7074696F6E73223A5B5D2C2264726F707065645F6F7074696F6E73223A5B5D2C226B6570745F6F7074696F6E73223A5B5D2C22726561645F64696765737473223A5B5D7D2C7B226B6579223A5B226D7973716C222C22726F6F745F70617373776F7264225D2C22646967657374223A22356337343638343335626636326664323563633166326564222C226F7074696F6E73223A5B5D2C2264726F707065645F6F7074696F6E73223A5B5D2C226B6570745F6F7074696F6E73223A5B5D2C22726561645F64696765737473223A5B5D7D2C7B226B6579223A5B227075626C69635F73736C222C22686F72697A6F6E225D2C22646967657374223A22643931613965653666323634393666313738633239393663222C226F7074696F6E73223A5B5D2C2264726F707065645F6F7074696F6E73223A5B5D2C226B6570745F6F7074696F6E73223A5B5D2C22726561645F64696765737473223A5B5D7D5D2C2269735F726573746F726564223A66616C73652C22636865636B223A7B7D2C22756E776174636865645F6964223A6E756C6C2C22696E70757473223A5B5B5B5D2C22663264366639323939323438346266653733313038623761222C66616C73655D2C5B5B226261636B7570225D2C22346237316466353836613765376163616261623661333430222C66616C73655D2C5B5B22696E5F615F6E65775F66696C65225D2C22353663393832316135653734373131323562313661396131222C66616C73655D2C5B5B226D7973716C222C22726F6F745F70617373776F7264225D2C22363064646633656638373165343934313338636261316230222C66616C73655D2C5B5B227075626C69635F73736C222C22686F72697A6F6E225D2C22336638656338313939396333326238643534613561663533222C66616C73655D5D7D',718851149,0,4,0,0,0,4);
CREATE TABLE watch_rounds (
	environment INTEGER NOT NULL, 
	started DOUBLE NOT NULL, 
	finished DOUBLE NOT NULL, 
	outcome TEXT NOT NULL, 
	text TEXT NOT NULL, 
	last_completed DOUBLE, 
	nodes INTEGER, 
	overrides INTEGER, 
	expiring INTEGER, 
	CONSTRAINT pk_watch_rounds PRIMARY KEY (environment)
);
INSERT INTO "watch_rounds" VALUES(1,1767312000.0,1767312000.0,'DRIFT','',1767312000.0,2,5,0);
CREATE TABLE withheld (
	id INTEGER NOT NULL, 
	digest TEXT NOT NULL, 
	environment INTEGER, 
	run TEXT, 
	recorded_at DOUBLE NOT NULL, 
	changes BLOB, 
	author TEXT, 
	approved_at DOUBLE, 
	consumed_by TEXT, 
	runs INTEGER DEFAULT '0' NOT NULL, 
	CONSTRAINT pk_withheld PRIMARY KEY (id)
);
INSERT INTO "withheld" VALUES(1,'8f7de6c4015f',1,'req-b427d29c-cb1e-4fb3-8403-48bde695da56',1767225600.0,deflate('[]'),'olga',1767225600.0,'req-45eab714-08f4-4cbf-9d21-a4e593906fa4',3);
CREATE INDEX records_by_number ON records (number);
CREATE INDEX records_by_node ON records (node);
CREATE INDEX runs_by_environment ON runs (environment, number);
CREATE INDEX runs_by_number ON runs (number);
CREATE INDEX findings_by_environment ON findings (environment, resolved_at);
CREATE INDEX ix_tenants_purge_after ON tenants (purge_after);
CREATE INDEX ix_tenant_holdings_environment ON tenant_holdings (environment);
CREATE UNIQUE INDEX uq_tenant_holdings_home ON tenant_holdings (environment) WHERE home;
CREATE INDEX ix_tenant_resources_holding_name ON tenant_resources (holding, name);
CREATE INDEX ix_tenant_former_homes_resource ON tenant_former_homes (resource);
CREATE INDEX ix_tenant_former_holders_holding ON tenant_former_holders (holding);
CREATE INDEX ix_tenant_audit_tenant_number ON tenant_audit (tenant, number);
CREATE INDEX ix_tenant_status_turns_polled_at ON tenant_status_turns (polled_at);
CREATE INDEX ix_tenant_ended_sessions_until ON tenant_ended_sessions (until);
DELETE FROM "sqlite_sequence";
INSERT INTO "sqlite_sequence" VALUES('tenants',4);
INSERT INTO "sqlite_sequence" VALUES('tenant_audit',15);
INSERT INTO "sqlite_sequence" VALUES('tenant_holdings',3);
INSERT INTO "sqlite_sequence" VALUES('tenant_outbox',5);
INSERT INTO "sqlite_sequence" VALUES('tenant_resources',16);
COMMIT;
