BEGIN TRANSACTION;
CREATE TABLE configdb_sync_schema (
	version_num VARCHAR(32) NOT NULL, 
	CONSTRAINT configdb_sync_schema_pkc PRIMARY KEY (version_num)
);
INSERT INTO "configdb_sync_schema" VALUES('v0006');
CREATE TABLE finding_changes (
	finding VARCHAR(32) NOT NULL, 
	body BLOB NOT NULL, 
	CONSTRAINT pk_finding_changes PRIMARY KEY (finding)
);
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
INSERT INTO "findings" VALUES('a2d4841b48fbaf0eaef226b400d13867',5,'rollout-unfinished','','','','nova.port','the change of nova.port is blocked until a rollout succeeds; if no rollout is running, continue with `configdb-sync deploy`',1,1767225673.2,1767225673.4,NULL,NULL);
INSERT INTO "findings" VALUES('3db23bb0d3a58f132162d6a8cb81a408',5,'rollout-interrupted','2','','','','a rollout was interrupted: transaction 18 may continue in Fuel, and its outcome has not been checked, so services may be down',1,1767225697.8,1767225697.8,NULL,NULL);
CREATE TABLE fingerprints (
	source TEXT NOT NULL, 
	environment INTEGER NOT NULL, 
	node TEXT NOT NULL, 
	body BLOB NOT NULL, 
	CONSTRAINT pk_fingerprints PRIMARY KEY (source, environment, node)
);
INSERT INTO "fingerprints" VALUES('directory:@NODES@',5,'3',deflate('{"state":"800d252592db7bfadaa5a3c6b3140a33031afa27235dd2d9024b35a9e0a57e97","node":{"id":"3","levels":[["nodes","3"]],"fqdn":"node-3.example.com","name":null,"roles":["compute"]},"rules_digest":"4fddae0b8f7b986726ad45f08363a1a88df60cb45e65b65865e10282d2898eea","unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"required_sources":["override/node","globals","astute"],"warnings":[],"keys_digest":"e2d76d78840f04559b1bb3abe4dde7bc0bc1ead9db590f699535fb53e9dc8a05"}'));
INSERT INTO "fingerprints" VALUES('directory:@NODES@',5,'1',deflate('{"state":"b72f7400e2e1f96626c53d41e8fe38a71d072969e367a57ed5fbd6cc50369343","node":{"id":"1","levels":[["nodes","1"]],"fqdn":"node-1.example.com","name":null,"roles":["primary-controller","rabbitmq","database","keystone","neutron"]},"rules_digest":"f02969108479192b8a2880ba38e3dba972b9c2b38f2ba7cabfb40d2010c14d74","unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"required_sources":["override/node","globals","astute"],"warnings":[],"keys_digest":"3138b7678deb6795e1bd755387c70397156632efb90b7345285b9ea67c0987e5"}'));
INSERT INTO "fingerprints" VALUES('',5,'',deflate('{"revision":{"writes":61,"last_write":61,"own_writes":0},"counted_at":"0001-01-01T00:00:00Z"}'));
INSERT INTO "fingerprints" VALUES('directory:@NODES@',5,'2',deflate('{"state":"b42578f34e1b760705acece9bbb4cd00cf69a39520c6823b0f6a552bcf79dd27","node":{"id":"2","levels":[["nodes","2"]],"fqdn":"node-2.example.com","name":null,"roles":["compute"]},"rules_digest":"f02969108479192b8a2880ba38e3dba972b9c2b38f2ba7cabfb40d2010c14d74","unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"required_sources":["override/node","globals","astute"],"warnings":[],"keys_digest":"3138b7678deb6795e1bd755387c70397156632efb90b7345285b9ea67c0987e5"}'));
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
	run TEXT NOT NULL, unchecked BOOLEAN DEFAULT 0 NOT NULL, 
	CONSTRAINT pk_nodes PRIMARY KEY (source, environment, node)
);
INSERT INTO "nodes" VALUES('directory:@NODES@',5,'1','node-1.example.com','req-ae2a461f-86ef-4286-a38b-f53b29735ac0',0);
INSERT INTO "nodes" VALUES('directory:@NODES@',5,'2','node-2.example.com','req-ae2a461f-86ef-4286-a38b-f53b29735ac0',0);
INSERT INTO "nodes" VALUES('directory:@NODES@',5,'3','node-3.example.com','req-ae2a461f-86ef-4286-a38b-f53b29735ac0',0);
CREATE TABLE open_problems (
	environment INTEGER NOT NULL, 
	source TEXT NOT NULL, 
	node TEXT NOT NULL, 
	number INTEGER NOT NULL, 
	message TEXT NOT NULL, 
	run TEXT NOT NULL, 
	data_source TEXT, from_plan BOOLEAN DEFAULT 0 NOT NULL, 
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
INSERT INTO "records" VALUES('directory:@NODES@',5,'1','globals',deflate('{"values_digest":"668958a009bddea20e57cbee891ab55cf0f77a145d23c0577d24a917cc5a49bd","file_digests":["1a1dca7d14c758375cfc334c4edbd52f2145709d139d49b4d40bf67ea14c64a1"],"overridden":{},"original_texts":{},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"d576685cb3f5a5a5"}'),'req-ae2a461f-86ef-4286-a38b-f53b29735ac0',1);
INSERT INTO "records" VALUES('directory:@NODES@',5,'2','globals',deflate('{"values_digest":"668958a009bddea20e57cbee891ab55cf0f77a145d23c0577d24a917cc5a49bd","file_digests":["1a1dca7d14c758375cfc334c4edbd52f2145709d139d49b4d40bf67ea14c64a1"],"overridden":{},"original_texts":{},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"d576685cb3f5a5a5"}'),'req-ae2a461f-86ef-4286-a38b-f53b29735ac0',2);
INSERT INTO "records" VALUES('directory:@NODES@',5,'3','globals',deflate('{"values_digest":"668958a009bddea20e57cbee891ab55cf0f77a145d23c0577d24a917cc5a49bd","file_digests":["1a1dca7d14c758375cfc334c4edbd52f2145709d139d49b4d40bf67ea14c64a1"],"overridden":{},"original_texts":{},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"d576685cb3f5a5a5"}'),'req-ae2a461f-86ef-4286-a38b-f53b29735ac0',3);
INSERT INTO "records" VALUES('directory:@NODES@',5,'3','astute',deflate('{"values_digest":"01f84a30f464847228950c7f5ac262ba50097346a66626e1eb68d32a7fa9b16f","file_digests":["b443f18152d2f598d907fd4585668dc95bdaf7ae5e91bfd1c5da7ea434976348"],"overridden":{"nova":{"node_value":[{"db_password":"old","port":1}],"written_values":[[{"db_password":"old","port":4}]]}},"original_texts":{"nova":["nova:\n  db_password: old\n  port: 1","5a62a505637aae0564cdcd5b9f1422743c7dc91978d28718202fff1281890fa3"]},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"f5aac22495c3e434"}'),'req-a37e4736-913d-45b4-bbe9-24559cfb258f',15);
INSERT INTO "records" VALUES('directory:@NODES@',5,'1','astute',deflate('{"values_digest":"6a9e126d75ea99d445a5c8ab43a14027aa2a8b517ca5580b613a37250ac722b0","file_digests":["26ed5b10bade62a6fdc2cbfc37b5652ba5ca61af6595f003a537d619f849f81f"],"overridden":{"nova":{"node_value":[{"db_password":"old","port":1}],"written_values":[[{"db_password":"old","port":999}]]}},"original_texts":{"nova":["nova:\n  db_password: old\n  port: 1","21d886916d3a4c2298011b9fe1dd2b194b278a4e56e94b4f670828a450c252fd"]},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"2ce6b566f0681e2f"}'),'req-0f082736-95e1-4788-bade-8a1358e86b85',19);
INSERT INTO "records" VALUES('directory:@NODES@',5,'2','astute',deflate('{"values_digest":"76f2ea89e7ab4de791596ece48d4adfefab87b12b608df2de0175a7292092ff4","file_digests":["fb7781bfa228fa63ee6b0e428a08a1d41a66e7c5c423f0683fd0f496c94c40e9"],"overridden":{"nova":{"node_value":[{"db_password":"old","port":1}],"written_values":[[{"db_password":"old","port":999}]]}},"original_texts":{"nova":["nova:\n  db_password: old\n  port: 1","21d886916d3a4c2298011b9fe1dd2b194b278a4e56e94b4f670828a450c252fd"]},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"631ae33900f04b6e"}'),'req-d53ee615-8c7b-4ae7-83ec-36ab02ecb498',23);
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
INSERT INTO "rollouts" VALUES(5,X'7B226F70656E5F6261746368223A7B226261746368223A7B226B657973223A7B2232223A5B7B226B6579223A5B226E6F7661222C22706F7274225D2C2270617468223A5B226E6F7661222C22706F7274225D2C22646967657374223A22653935343131666632633134653632343863613130336332222C2272656164657273223A5B5D2C2269735F72656D6F766564223A66616C73652C2269735F70656E64696E67223A747275652C226F7074696F6E73223A5B5D2C2264726F707065645F6F7074696F6E73223A5B5D2C227761735F72656164223A66616C73652C227761735F6465706C6F796564223A66616C73652C2269735F696E5F757365223A66616C73657D5D7D2C2269735F636F6E74726F6C5F706C616E65223A66616C73652C2269735F646972656374223A66616C73657D2C227365727669636573223A7B2232223A5B226E6F76612D636F6D70757465222C22737368225D7D2C2269735F6E6F6F70223A66616C73652C2270726576696F75735F6964223A31362C226964223A31382C2269735F726F6C6C696E675F6261636B223A66616C73652C226861735F73617665645F6368616E676573223A66616C73657D2C2273746F707065645F7365727669636573223A7B7D2C22756E726573746F726564223A7B7D7D');
CREATE TABLE run_nodes (
	run TEXT NOT NULL, 
	node TEXT NOT NULL, 
	outcome TEXT NOT NULL, 
	uploads INTEGER NOT NULL, 
	writes INTEGER NOT NULL, 
	problems INTEGER NOT NULL, 
	CONSTRAINT pk_run_nodes PRIMARY KEY (run, node)
);
INSERT INTO "run_nodes" VALUES('req-ae2a461f-86ef-4286-a38b-f53b29735ac0','1','done',2,0,0);
INSERT INTO "run_nodes" VALUES('req-ae2a461f-86ef-4286-a38b-f53b29735ac0','2','done',2,0,0);
INSERT INTO "run_nodes" VALUES('req-ae2a461f-86ef-4286-a38b-f53b29735ac0','3','done',2,0,0);
INSERT INTO "run_nodes" VALUES('req-acf6f17d-60a8-4ea1-bb6c-cd90c5cab35d','1','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-ac4d9dfd-b04c-4de4-bdde-0bcef12b3b45','1','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-d53deeb1-7331-4135-9476-6ac6eaae598f','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-696a2239-78f1-4712-98a4-eabe105fd1ed','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-a1727e21-2f01-460f-876e-c1568b4f07c0','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-00cffd75-a722-406d-a17b-1e9e0dd30c7b','2','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-75931fb6-4d02-4e5a-ba3c-8defda430435','2','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-25e58f30-28cc-492a-8d1d-0cf0893ed029','2','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-b610f282-5374-4875-983e-6dc20edb1b16','2','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-24d935a5-eeb1-4369-9ec1-8b815f8a360f','2','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-7ae14c0e-0858-488a-8aea-92dca3f180c3','3','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-a37e4736-913d-45b4-bbe9-24559cfb258f','3','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-588e97e2-49aa-432a-985f-1d9e9f9132fc','3','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-f49803f9-09d5-49f4-8c7a-f170096f4ec2','3','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-8fcbebd7-8d44-4243-a067-a8630ef35c44','3','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-fc2ed949-9862-44b4-bda6-3a8b03018f9a','1','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-0f082736-95e1-4788-bade-8a1358e86b85','1','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-ec109704-de70-46ad-adbc-0b126c46ce68','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-2f1f66ef-6b82-4b32-83c2-ab8b96f058a6','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-587c7baa-ef6e-4b34-ad66-c0e5102f2930','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-c7788abf-70d3-4b79-87b8-0eabbe03b478','2','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-d53ee615-8c7b-4ae7-83ec-36ab02ecb498','2','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-ab3ba802-ec99-4175-85da-1e5f0f6e24d7','2','done',0,0,0);
CREATE TABLE run_reports (
	run TEXT NOT NULL, 
	body BLOB NOT NULL, 
	CONSTRAINT pk_run_reports PRIMARY KEY (run)
);
INSERT INTO "run_reports" VALUES('req-ae2a461f-86ef-4286-a38b-f53b29735ac0',deflate('{"json":{"run":"req-ae2a461f-86ef-4286-a38b-f53b29735ac0","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":null,"duration_seconds":0.0,"uploads":6,"writes":0,"digest":"1ba577e4b72a0f6b","unsafe_digest":null,"environment_change":{"creates_environment":true,"component":"admin/5","data_sources":["astute","globals","override/node"]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[{"data_source":"globals","file":"globals.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["debug"],"before":null,"after":"false"},{"key":["neutron_config"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]},{"data_source":"astute","file":"astute.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["uid"],"before":null,"after":"\"1\""},{"key":["fqdn"],"before":null,"after":"\"node-1.example.com\""},{"key":["user_node_name"],"before":null,"after":"\"Server 1\""},{"key":["deployment_id"],"before":null,"after":"5"},{"key":["role"],"before":null,"after":"\"primary-controller\""},{"key":["roles"],"before":null,"after":"[\"primary-controller\"]"},{"key":["workers"],"before":null,"after":"2"},{"key":["nova"],"before":null,"after":"{2 keys}"},{"key":["debug"],"before":null,"after":"false"},{"key":["external_ntp"],"before":null,"after":"\"a\""},{"key":["use_cow_images"],"before":null,"after":"true"},{"key":["quantum_settings"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":["globals","astute"],"written_sources":[]},{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"globals","file":"globals.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["debug"],"before":null,"after":"false"},{"key":["neutron_config"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]},{"data_source":"astute","file":"astute.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["uid"],"before":null,"after":"\"2\""},{"key":["fqdn"],"before":null,"after":"\"node-2.example.com\""},{"key":["user_node_name"],"before":null,"after":"\"Server 2\""},{"key":["deployment_id"],"before":null,"after":"5"},{"key":["role"],"before":null,"after":"\"compute\""},{"key":["roles"],"before":null,"after":"[\"compute\"]"},{"key":["workers"],"before":null,"after":"2"},{"key":["nova"],"before":null,"after":"{2 keys}"},{"key":["debug"],"before":null,"after":"false"},{"key":["external_ntp"],"before":null,"after":"\"a\""},{"key":["use_cow_images"],"before":null,"after":"true"},{"key":["quantum_settings"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":["globals","astute"],"written_sources":[]},{"node":"3","fqdn":"node-3.example.com","documents":[{"data_source":"globals","file":"globals.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["debug"],"before":null,"after":"false"},{"key":["neutron_config"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]},{"data_source":"astute","file":"astute.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["uid"],"before":null,"after":"\"3\""},{"key":["fqdn"],"before":null,"after":"\"node-3.example.com\""},{"key":["user_node_name"],"before":null,"after":"\"Server 3\""},{"key":["deployment_id"],"before":null,"after":"5"},{"key":["role"],"before":null,"after":"\"compute\""},{"key":["roles"],"before":null,"after":"[\"compute\"]"},{"key":["workers"],"before":null,"after":"2"},{"key":["nova"],"before":null,"after":"{2 keys}"},{"key":["debug"],"before":null,"after":"false"},{"key":["external_ntp"],"before":null,"after":"\"a\""},{"key":["use_cow_images"],"before":null,"after":"true"},{"key":["quantum_settings"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":["globals","astute"],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 3 nodes, 6 documents uploaded, 0 files written in 0.0 s","ConfigDB: created environment, component admin/5, data sources astute, globals, override/node","","node 1 (node-1.example.com)","  globals: uploaded 2 keys (first upload)","  astute: uploaded 12 keys (first upload)","","node 2 (node-2.example.com)","  globals: uploaded 2 keys (first upload)","  astute: uploaded 12 keys (first upload)","","node 3 (node-3.example.com)","  globals: uploaded 2 keys (first upload)","  astute: uploaded 12 keys (first upload)","","Run req-ae2a461f-86ef-4286-a38b-f53b29735ac0: all in sync."],"markdown":["## Run `req-ae2a461f-86ef-4286-a38b-f53b29735ac0` on environment 5","","3 nodes, 6 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`","","Creates the environment in ConfigDB: data sources `astute`, `globals`, `override/node` in component `admin/5`","","### Node `1` (`node-1.example.com`)","","- `globals`: upload 2 keys (first upload)","- `astute`: upload 12 keys (first upload)","","### Node `2` (`node-2.example.com`)","","- `globals`: upload 2 keys (first upload)","- `astute`: upload 12 keys (first upload)","","### Node `3` (`node-3.example.com`)","","- `globals`: upload 2 keys (first upload)","- `astute`: upload 12 keys (first upload)"]}'));
INSERT INTO "run_reports" VALUES('req-acf6f17d-60a8-4ea1-bb6c-cd90c5cab35d',deflate('{"json":{"run":"req-acf6f17d-60a8-4ea1-bb6c-cd90c5cab35d","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"6084d9acad87f1dc","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"4","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[{"kind":"globals-input","key":["nova"],"message":"Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you"}],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 1 (node-1.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 4 (override for all nodes by alice)","","Warnings:","  Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you (node 1)","","Run req-acf6f17d-60a8-4ea1-bb6c-cd90c5cab35d: all in sync."],"markdown":["## Run `req-acf6f17d-60a8-4ea1-bb6c-cd90c5cab35d` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`","","### Node `1` (`node-1.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 4 (override for all nodes by alice)`","","### Warnings (1)","","- `Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you (node 1)`"]}'));
INSERT INTO "run_reports" VALUES('req-ac4d9dfd-b04c-4de4-bdde-0bcef12b3b45',deflate('{"json":{"run":"req-ac4d9dfd-b04c-4de4-bdde-0bcef12b3b45","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":"pre","duration_seconds":0.0,"uploads":0,"writes":1,"digest":"6084d9acad87f1dc","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"4","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 1 (node-1.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 4 (override for all nodes by alice)","","Run req-ac4d9dfd-b04c-4de4-bdde-0bcef12b3b45: all in sync."],"markdown":["## Run `req-ac4d9dfd-b04c-4de4-bdde-0bcef12b3b45` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`","","### Node `1` (`node-1.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 4 (override for all nodes by alice)`"]}'));
INSERT INTO "run_reports" VALUES('req-d53deeb1-7331-4135-9476-6ac6eaae598f',deflate('{"json":{"run":"req-d53deeb1-7331-4135-9476-6ac6eaae598f","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":"main","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 1","","Run req-d53deeb1-7331-4135-9476-6ac6eaae598f: all in sync."],"markdown":["## Run `req-d53deeb1-7331-4135-9476-6ac6eaae598f` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-696a2239-78f1-4712-98a4-eabe105fd1ed',deflate('{"json":{"run":"req-696a2239-78f1-4712-98a4-eabe105fd1ed","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":"post","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 1","","Run req-696a2239-78f1-4712-98a4-eabe105fd1ed: all in sync."],"markdown":["## Run `req-696a2239-78f1-4712-98a4-eabe105fd1ed` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-a1727e21-2f01-460f-876e-c1568b4f07c0',deflate('{"json":{"run":"req-a1727e21-2f01-460f-876e-c1568b4f07c0","environment":5,"started_at":"2026-01-01T00:00:02+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 1","","Run req-a1727e21-2f01-460f-876e-c1568b4f07c0: all in sync."],"markdown":["## Run `req-a1727e21-2f01-460f-876e-c1568b4f07c0` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:02+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-00cffd75-a722-406d-a17b-1e9e0dd30c7b',deflate('{"json":{"run":"req-00cffd75-a722-406d-a17b-1e9e0dd30c7b","environment":5,"started_at":"2026-01-01T00:00:24+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"94b33474eae38fa6","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"4","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[{"kind":"globals-input","key":["nova"],"message":"Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you"}],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 2 (node-2.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 4 (override for all nodes by alice)","","Warnings:","  Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you (node 2)","","Run req-00cffd75-a722-406d-a17b-1e9e0dd30c7b: all in sync."],"markdown":["## Run `req-00cffd75-a722-406d-a17b-1e9e0dd30c7b` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:24+00:00. Outcome `OK`: `all in sync.`","","### Node `2` (`node-2.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 4 (override for all nodes by alice)`","","### Warnings (1)","","- `Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you (node 2)`"]}'));
INSERT INTO "run_reports" VALUES('req-75931fb6-4d02-4e5a-ba3c-8defda430435',deflate('{"json":{"run":"req-75931fb6-4d02-4e5a-ba3c-8defda430435","environment":5,"started_at":"2026-01-01T00:00:24+00:00","stage":"pre","duration_seconds":0.0,"uploads":0,"writes":1,"digest":"94b33474eae38fa6","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"4","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 2 (node-2.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 4 (override for all nodes by alice)","","Run req-75931fb6-4d02-4e5a-ba3c-8defda430435: all in sync."],"markdown":["## Run `req-75931fb6-4d02-4e5a-ba3c-8defda430435` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:24+00:00. Outcome `OK`: `all in sync.`","","### Node `2` (`node-2.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 4 (override for all nodes by alice)`"]}'));
INSERT INTO "run_reports" VALUES('req-25e58f30-28cc-492a-8d1d-0cf0893ed029',deflate('{"json":{"run":"req-25e58f30-28cc-492a-8d1d-0cf0893ed029","environment":5,"started_at":"2026-01-01T00:00:24+00:00","stage":"main","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 2","","Run req-25e58f30-28cc-492a-8d1d-0cf0893ed029: all in sync."],"markdown":["## Run `req-25e58f30-28cc-492a-8d1d-0cf0893ed029` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:24+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-b610f282-5374-4875-983e-6dc20edb1b16',deflate('{"json":{"run":"req-b610f282-5374-4875-983e-6dc20edb1b16","environment":5,"started_at":"2026-01-01T00:00:24+00:00","stage":"post","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 2","","Run req-b610f282-5374-4875-983e-6dc20edb1b16: all in sync."],"markdown":["## Run `req-b610f282-5374-4875-983e-6dc20edb1b16` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:24+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-24d935a5-eeb1-4369-9ec1-8b815f8a360f',deflate('{"json":{"run":"req-24d935a5-eeb1-4369-9ec1-8b815f8a360f","environment":5,"started_at":"2026-01-01T00:00:26+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 2","","Run req-24d935a5-eeb1-4369-9ec1-8b815f8a360f: all in sync."],"markdown":["## Run `req-24d935a5-eeb1-4369-9ec1-8b815f8a360f` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:26+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-7ae14c0e-0858-488a-8aea-92dca3f180c3',deflate('{"json":{"run":"req-7ae14c0e-0858-488a-8aea-92dca3f180c3","environment":5,"started_at":"2026-01-01T00:00:48+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"8f70708884d5c2de","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"3","fqdn":"node-3.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"4","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[{"kind":"globals-input","key":["nova"],"message":"Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you"}],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 3 (node-3.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 4 (override for all nodes by alice)","","Warnings:","  Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you (node 3)","","Run req-7ae14c0e-0858-488a-8aea-92dca3f180c3: all in sync."],"markdown":["## Run `req-7ae14c0e-0858-488a-8aea-92dca3f180c3` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:48+00:00. Outcome `OK`: `all in sync.`","","### Node `3` (`node-3.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 4 (override for all nodes by alice)`","","### Warnings (1)","","- `Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you (node 3)`"]}'));
INSERT INTO "run_reports" VALUES('req-a37e4736-913d-45b4-bbe9-24559cfb258f',deflate('{"json":{"run":"req-a37e4736-913d-45b4-bbe9-24559cfb258f","environment":5,"started_at":"2026-01-01T00:00:48+00:00","stage":"pre","duration_seconds":0.0,"uploads":0,"writes":1,"digest":"8f70708884d5c2de","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"3","fqdn":"node-3.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"4","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 3 (node-3.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 4 (override for all nodes by alice)","","Run req-a37e4736-913d-45b4-bbe9-24559cfb258f: all in sync."],"markdown":["## Run `req-a37e4736-913d-45b4-bbe9-24559cfb258f` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:48+00:00. Outcome `OK`: `all in sync.`","","### Node `3` (`node-3.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 4 (override for all nodes by alice)`"]}'));
INSERT INTO "run_reports" VALUES('req-588e97e2-49aa-432a-985f-1d9e9f9132fc',deflate('{"json":{"run":"req-588e97e2-49aa-432a-985f-1d9e9f9132fc","environment":5,"started_at":"2026-01-01T00:00:48+00:00","stage":"main","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"3","fqdn":"node-3.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 3","","Run req-588e97e2-49aa-432a-985f-1d9e9f9132fc: all in sync."],"markdown":["## Run `req-588e97e2-49aa-432a-985f-1d9e9f9132fc` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:48+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-f49803f9-09d5-49f4-8c7a-f170096f4ec2',deflate('{"json":{"run":"req-f49803f9-09d5-49f4-8c7a-f170096f4ec2","environment":5,"started_at":"2026-01-01T00:00:49+00:00","stage":"post","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"3","fqdn":"node-3.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 3","","Run req-f49803f9-09d5-49f4-8c7a-f170096f4ec2: all in sync."],"markdown":["## Run `req-f49803f9-09d5-49f4-8c7a-f170096f4ec2` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:49+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-8fcbebd7-8d44-4243-a067-a8630ef35c44',deflate('{"json":{"run":"req-8fcbebd7-8d44-4243-a067-a8630ef35c44","environment":5,"started_at":"2026-01-01T00:00:51+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"3","fqdn":"node-3.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 3","","Run req-8fcbebd7-8d44-4243-a067-a8630ef35c44: all in sync."],"markdown":["## Run `req-8fcbebd7-8d44-4243-a067-a8630ef35c44` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:51+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-fc2ed949-9862-44b4-bda6-3a8b03018f9a',deflate('{"json":{"run":"req-fc2ed949-9862-44b4-bda6-3a8b03018f9a","environment":5,"started_at":"2026-01-01T00:01:13+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"8a1bfeb1931f5c78","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"4","after":"999","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:01:13.200000Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[{"kind":"globals-input","key":["nova"],"message":"Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you"}],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 1 (node-1.example.com)","  astute.yaml: wrote","    ~ nova.port: 4 -> 999 (override for all nodes by alice)","","Warnings:","  Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you (node 1)","","Run req-fc2ed949-9862-44b4-bda6-3a8b03018f9a: all in sync."],"markdown":["## Run `req-fc2ed949-9862-44b4-bda6-3a8b03018f9a` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:01:13+00:00. Outcome `OK`: `all in sync.`","","### Node `1` (`node-1.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 4 -> 999 (override for all nodes by alice)`","","### Warnings (1)","","- `Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you (node 1)`"]}'));
INSERT INTO "run_reports" VALUES('req-0f082736-95e1-4788-bade-8a1358e86b85',deflate('{"json":{"run":"req-0f082736-95e1-4788-bade-8a1358e86b85","environment":5,"started_at":"2026-01-01T00:01:13+00:00","stage":"pre","duration_seconds":0.0,"uploads":0,"writes":1,"digest":"ccda3c0d6a5bb956","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"999","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:01:13.200000Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 1 (node-1.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 999 (override for all nodes by alice)","","Run req-0f082736-95e1-4788-bade-8a1358e86b85: all in sync."],"markdown":["## Run `req-0f082736-95e1-4788-bade-8a1358e86b85` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:01:13+00:00. Outcome `OK`: `all in sync.`","","### Node `1` (`node-1.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 999 (override for all nodes by alice)`"]}'));
INSERT INTO "run_reports" VALUES('req-ec109704-de70-46ad-adbc-0b126c46ce68',deflate('{"json":{"run":"req-ec109704-de70-46ad-adbc-0b126c46ce68","environment":5,"started_at":"2026-01-01T00:01:13+00:00","stage":"main","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 1","","Run req-ec109704-de70-46ad-adbc-0b126c46ce68: all in sync."],"markdown":["## Run `req-ec109704-de70-46ad-adbc-0b126c46ce68` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:01:13+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-2f1f66ef-6b82-4b32-83c2-ab8b96f058a6',deflate('{"json":{"run":"req-2f1f66ef-6b82-4b32-83c2-ab8b96f058a6","environment":5,"started_at":"2026-01-01T00:01:13+00:00","stage":"post","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 1","","Run req-2f1f66ef-6b82-4b32-83c2-ab8b96f058a6: all in sync."],"markdown":["## Run `req-2f1f66ef-6b82-4b32-83c2-ab8b96f058a6` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:01:13+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-587c7baa-ef6e-4b34-ad66-c0e5102f2930',deflate('{"json":{"run":"req-587c7baa-ef6e-4b34-ad66-c0e5102f2930","environment":5,"started_at":"2026-01-01T00:01:15+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 1","","Run req-587c7baa-ef6e-4b34-ad66-c0e5102f2930: all in sync."],"markdown":["## Run `req-587c7baa-ef6e-4b34-ad66-c0e5102f2930` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:01:15+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-c7788abf-70d3-4b79-87b8-0eabbe03b478',deflate('{"json":{"run":"req-c7788abf-70d3-4b79-87b8-0eabbe03b478","environment":5,"started_at":"2026-01-01T00:01:37+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"624c3f24f21a40e0","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"4","after":"999","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:01:13.200000Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[{"kind":"globals-input","key":["nova"],"message":"Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you"}],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 2 (node-2.example.com)","  astute.yaml: wrote","    ~ nova.port: 4 -> 999 (override for all nodes by alice)","","Warnings:","  Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you (node 2)","","Run req-c7788abf-70d3-4b79-87b8-0eabbe03b478: all in sync."],"markdown":["## Run `req-c7788abf-70d3-4b79-87b8-0eabbe03b478` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:01:37+00:00. Outcome `OK`: `all in sync.`","","### Node `2` (`node-2.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 4 -> 999 (override for all nodes by alice)`","","### Warnings (1)","","- `Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you (node 2)`"]}'));
INSERT INTO "run_reports" VALUES('req-d53ee615-8c7b-4ae7-83ec-36ab02ecb498',deflate('{"json":{"run":"req-d53ee615-8c7b-4ae7-83ec-36ab02ecb498","environment":5,"started_at":"2026-01-01T00:01:37+00:00","stage":"pre","duration_seconds":0.0,"uploads":0,"writes":1,"digest":"7e32c822ce6e7ae6","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"999","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:01:13.200000Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 2 (node-2.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 999 (override for all nodes by alice)","","Run req-d53ee615-8c7b-4ae7-83ec-36ab02ecb498: all in sync."],"markdown":["## Run `req-d53ee615-8c7b-4ae7-83ec-36ab02ecb498` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:01:37+00:00. Outcome `OK`: `all in sync.`","","### Node `2` (`node-2.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 999 (override for all nodes by alice)`"]}'));
INSERT INTO "run_reports" VALUES('req-ab3ba802-ec99-4175-85da-1e5f0f6e24d7',deflate('{"json":{"run":"req-ab3ba802-ec99-4175-85da-1e5f0f6e24d7","environment":5,"started_at":"2026-01-01T00:01:37+00:00","stage":"main","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 2","","Run req-ab3ba802-ec99-4175-85da-1e5f0f6e24d7: all in sync."],"markdown":["## Run `req-ab3ba802-ec99-4175-85da-1e5f0f6e24d7` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:01:37+00:00. Outcome `OK`: `all in sync.`"]}'));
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
INSERT INTO "runs" VALUES('req-ae2a461f-86ef-4286-a38b-f53b29735ac0',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225600.0,'small',NULL,1767225600.0,'OK',0,3,6,0,0,'1ba577e4b72a0f6b',1114,1,NULL);
INSERT INTO "runs" VALUES('req-acf6f17d-60a8-4ea1-bb6c-cd90c5cab35d',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225600.0,'small',NULL,1767225600.0,'OK',0,1,0,1,0,'6084d9acad87f1dc',368,2,NULL);
INSERT INTO "runs" VALUES('req-ac4d9dfd-b04c-4de4-bdde-0bcef12b3b45',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225600.0,'small','pre',1767225600.0,'OK',0,1,0,1,0,'6084d9acad87f1dc',368,3,4);
INSERT INTO "runs" VALUES('req-d53deeb1-7331-4135-9476-6ac6eaae598f',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225600.0,'small','main',1767225600.0,'OK',0,1,0,0,0,'ff3841ede285d12e',0,4,4);
INSERT INTO "runs" VALUES('req-696a2239-78f1-4712-98a4-eabe105fd1ed',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225600.2,'small','post',1767225600.2,'OK',0,1,0,0,0,'ff3841ede285d12e',0,5,4);
INSERT INTO "runs" VALUES('req-a1727e21-2f01-460f-876e-c1568b4f07c0',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225602.4,'small',NULL,1767225602.4,'OK',0,1,0,0,0,'ff3841ede285d12e',0,6,NULL);
INSERT INTO "runs" VALUES('req-00cffd75-a722-406d-a17b-1e9e0dd30c7b',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225624.4,'small',NULL,1767225624.4,'OK',0,1,0,1,0,'94b33474eae38fa6',346,7,NULL);
INSERT INTO "runs" VALUES('req-75931fb6-4d02-4e5a-ba3c-8defda430435',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225624.4,'small','pre',1767225624.4,'OK',0,1,0,1,0,'94b33474eae38fa6',346,8,8);
INSERT INTO "runs" VALUES('req-25e58f30-28cc-492a-8d1d-0cf0893ed029',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225624.4,'small','main',1767225624.4,'OK',0,1,0,0,0,'ff3841ede285d12e',0,9,8);
INSERT INTO "runs" VALUES('req-b610f282-5374-4875-983e-6dc20edb1b16',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225624.6,'small','post',1767225624.6,'OK',0,1,0,0,0,'ff3841ede285d12e',0,10,8);
INSERT INTO "runs" VALUES('req-24d935a5-eeb1-4369-9ec1-8b815f8a360f',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225626.8,'small',NULL,1767225626.8,'OK',0,1,0,0,0,'ff3841ede285d12e',0,11,NULL);
INSERT INTO "runs" VALUES('req-7ae14c0e-0858-488a-8aea-92dca3f180c3',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225648.8,'small',NULL,1767225648.8,'OK',0,1,0,1,0,'8f70708884d5c2de',346,12,NULL);
INSERT INTO "runs" VALUES('req-a37e4736-913d-45b4-bbe9-24559cfb258f',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225648.8,'small','pre',1767225648.8,'OK',0,1,0,1,0,'8f70708884d5c2de',346,13,12);
INSERT INTO "runs" VALUES('req-588e97e2-49aa-432a-985f-1d9e9f9132fc',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225648.8,'small','main',1767225648.8,'OK',0,1,0,0,0,'ff3841ede285d12e',0,14,12);
INSERT INTO "runs" VALUES('req-f49803f9-09d5-49f4-8c7a-f170096f4ec2',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225649.0,'small','post',1767225649.0,'OK',0,1,0,0,0,'ff3841ede285d12e',0,15,12);
INSERT INTO "runs" VALUES('req-8fcbebd7-8d44-4243-a067-a8630ef35c44',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225651.2,'small',NULL,1767225651.2,'OK',0,1,0,0,0,'ff3841ede285d12e',0,16,NULL);
INSERT INTO "runs" VALUES('req-fc2ed949-9862-44b4-bda6-3a8b03018f9a',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225673.2,'small',NULL,1767225673.2,'OK',0,1,0,1,0,'8a1bfeb1931f5c78',370,17,NULL);
INSERT INTO "runs" VALUES('req-0f082736-95e1-4788-bade-8a1358e86b85',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225673.2,'small','pre',1767225673.2,'OK',0,1,0,1,0,'ccda3c0d6a5bb956',370,18,16);
INSERT INTO "runs" VALUES('req-ec109704-de70-46ad-adbc-0b126c46ce68',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225673.2,'small','main',1767225673.2,'OK',0,1,0,0,0,'ff3841ede285d12e',0,19,16);
INSERT INTO "runs" VALUES('req-2f1f66ef-6b82-4b32-83c2-ab8b96f058a6',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225673.4,'small','post',1767225673.4,'OK',0,1,0,0,0,'ff3841ede285d12e',0,20,16);
INSERT INTO "runs" VALUES('req-587c7baa-ef6e-4b34-ad66-c0e5102f2930',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225675.6,'small',NULL,1767225675.6,'OK',0,1,0,0,0,'ff3841ede285d12e',0,21,NULL);
INSERT INTO "runs" VALUES('req-c7788abf-70d3-4b79-87b8-0eabbe03b478',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225697.6,'small',NULL,1767225697.6,'OK',0,1,0,1,0,'624c3f24f21a40e0',348,22,NULL);
INSERT INTO "runs" VALUES('req-d53ee615-8c7b-4ae7-83ec-36ab02ecb498',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225697.6,'small','pre',1767225697.6,'OK',0,1,0,1,0,'7e32c822ce6e7ae6',348,23,20);
INSERT INTO "runs" VALUES('req-ab3ba802-ec99-4175-85da-1e5f0f6e24d7',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225697.6,'small','main',1767225697.6,'OK',0,1,0,0,0,'ff3841ede285d12e',0,24,20);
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
INSERT INTO "tenant_audit" VALUES(1,1767225600000000,'admin','','create','alice','run','req-f71eff3b-d5df-4cda-8fcf-ad424a846758','{"metadata": {}}');
INSERT INTO "tenant_audit" VALUES(2,1767225600000000,'admin','environments/5','home','alice','run','req-f71eff3b-d5df-4cda-8fcf-ad424a846758','{}');
INSERT INTO "tenant_audit" VALUES(3,1767225600000000,'admin','environments/5','own','alice','run','req-f71eff3b-d5df-4cda-8fcf-ad424a846758','{"data_sources": ["astute", "globals", "override/node"]}');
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
CREATE TABLE tenant_former_homes (
	tenant INTEGER NOT NULL, 
	resource INTEGER NOT NULL, 
	CONSTRAINT pk_tenant_former_homes PRIMARY KEY (tenant, resource)
);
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
	updated BIGINT NOT NULL, set_by_driver BOOLEAN DEFAULT 0 NOT NULL, 
	CONSTRAINT uq_tenant_holdings_tenant_environment UNIQUE (tenant, environment), 
	CONSTRAINT fk_tenant_holdings_tenant FOREIGN KEY(tenant) REFERENCES tenants (number) ON DELETE CASCADE
);
INSERT INTO "tenant_holdings" VALUES(1,1,5,1,3,0,0,2,'error','2 of 3 data sources: ERROR; astute (node 2: a rollout was interrupted; changes are blocked until a rollout succeeds; node 2: changes are synced but not deployed); globals (node 2: a rollout was interrupted)',65,55,1767225600000000,1767225697800000,0);
CREATE TABLE tenant_outbox (
	number INTEGER NOT NULL PRIMARY KEY AUTOINCREMENT, 
	kind VARCHAR(16) NOT NULL, 
	environment BIGINT NOT NULL, 
	body TEXT NOT NULL, 
	created_at BIGINT NOT NULL, 
	tries INTEGER DEFAULT '0' NOT NULL, 
	failure TEXT
);
INSERT INTO "tenant_outbox" VALUES(1,'align',5,'null',1767225600000000,0,NULL);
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
	updated BIGINT NOT NULL, set_by_driver BOOLEAN DEFAULT 0 NOT NULL, 
	CONSTRAINT uq_tenant_resources_environment_name UNIQUE (environment, name), 
	CONSTRAINT fk_tenant_resources_holding FOREIGN KEY(holding) REFERENCES tenant_holdings (number) ON DELETE CASCADE
);
INSERT INTO "tenant_resources" VALUES(1,1,5,'override/node',1,3,NULL,NULL,NULL,49,49,1767225600000000,1767225697600000,0);
INSERT INTO "tenant_resources" VALUES(2,1,5,'globals',2,3,NULL,'error','node 2: a rollout was interrupted',50,50,1767225600000000,1767225697800000,0);
INSERT INTO "tenant_resources" VALUES(3,1,5,'astute',3,3,NULL,'error','node 2: a rollout was interrupted; changes are blocked until a rollout succeeds; node 2: changes are synced but not deployed',63,9,1767225600000000,1767225697800000,0);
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
	purge_after BIGINT, token_replaced BIGINT, set_by_driver BOOLEAN DEFAULT 0 NOT NULL, 
	CONSTRAINT ck_tenants_id_length CHECK (length(id) BETWEEN 1 AND 255), 
	CONSTRAINT uq_tenants_id UNIQUE (id)
);
INSERT INTO "tenants" VALUES(1,'admin','{}',1,3,0,0,2,'error','2 of 3 data sources: ERROR; astute in environment 5 (node 2: a rollout was interrupted; changes are blocked until a rollout succeeds; node 2: changes are synced but not deployed); globals in environment 5 (node 2: a rollout was interrupted)',65,55,1767225600000000,1767225697800000,NULL,NULL,NULL,0);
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
INSERT INTO "tracked_nodes" VALUES(5,'1',X'7B226B657973223A5B7B226B6579223A5B226E6F7661222C22706F7274225D2C22646967657374223A22653935343131666632633134653632343863613130336332222C227374617465223A226465706C6F796564222C2273696E6365223A31372C226F7074696F6E73223A5B5D2C2264726F707065645F6F7074696F6E73223A5B5D2C226B6570745F6F7074696F6E73223A5B5D2C22666F726D65725F646967657374223A22633263336133646161313562636138663531316363333538222C22726561645F64696765737473223A5B22653935343131666632633134653632343863613130336332225D2C22646174615F736F7572636573223A5B22617374757465225D7D5D2C2269735F726573746F726564223A66616C73652C22636865636B223A7B2270656E64696E67223A5B5D2C2270656E64696E675F736F7572636573223A5B5D7D2C22756E776174636865645F6964223A31372C22696E70757473223A5B5B5B5D2C22386633616336393963343030623761616466373136636562222C66616C73655D2C5B5B226E6F7661222C22706F7274225D2C22303038326333623638396262656237653163336161396638222C66616C73655D5D2C2269735F6E6577223A66616C73652C22756E7665726966696564223A6E756C6C2C226578706972696573223A5B5D7D',2106248203,0,0,1,0,0,0);
INSERT INTO "tracked_nodes" VALUES(5,'2',X'7B226B657973223A5B7B226B6579223A5B226E6F7661222C22706F7274225D2C22646967657374223A22653935343131666632633134653632343863613130336332222C227374617465223A226E6F74206465706C6F796564222C2273696E6365223A31372C226F7074696F6E73223A5B5D2C2264726F707065645F6F7074696F6E73223A5B5D2C226B6570745F6F7074696F6E73223A5B5D2C22666F726D65725F646967657374223A22633263336133646161313562636138663531316363333538222C22726561645F64696765737473223A5B22653935343131666632633134653632343863613130336332225D2C22646174615F736F7572636573223A5B22617374757465225D7D5D2C2269735F726573746F726564223A66616C73652C22636865636B223A7B2270656E64696E67223A5B5D2C2270656E64696E675F736F7572636573223A5B5D7D2C22756E776174636865645F6964223A32312C22696E70757473223A5B5B5B5D2C22393066303362643233663561356465336636383061636234222C66616C73655D2C5B5B226E6F7661222C22706F7274225D2C22303038326333623638396262656237653163336161396638222C66616C73655D5D2C2269735F6E6577223A66616C73652C22756E7665726966696564223A6E756C6C2C226578706972696573223A5B5D7D',2136734989,0,1,0,1,0,0);
INSERT INTO "tracked_nodes" VALUES(5,'3',X'7B226B657973223A5B7B226B6579223A5B226E6F7661222C22706F7274225D2C22646967657374223A22633263336133646161313562636138663531316363333538222C227374617465223A226465706C6F796564222C2273696E6365223A31372C226F7074696F6E73223A5B5D2C2264726F707065645F6F7074696F6E73223A5B5D2C226B6570745F6F7074696F6E73223A5B5D2C22726561645F64696765737473223A5B22633263336133646161313562636138663531316363333538225D2C22646174615F736F7572636573223A5B22617374757465225D7D5D2C2269735F726573746F726564223A66616C73652C22636865636B223A7B2270656E64696E67223A5B5D2C22756E747261636B6564223A5B5D2C2270656E64696E675F736F7572636573223A5B5D7D2C22756E776174636865645F6964223A31332C22696E70757473223A5B5B5B5D2C22393066303362643233663561356465336636383061636234222C66616C73655D2C5B5B226E6F7661222C22706F7274225D2C22326433343833383261313563623831363338373664623431222C66616C73655D5D2C2269735F6E6577223A66616C73652C22756E7665726966696564223A6E756C6C2C226578706972696573223A5B5D7D',1453027649,0,0,1,0,0,0);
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
INSERT INTO "sqlite_sequence" VALUES('tenants',1);
INSERT INTO "sqlite_sequence" VALUES('tenant_audit',3);
INSERT INTO "sqlite_sequence" VALUES('tenant_holdings',1);
INSERT INTO "sqlite_sequence" VALUES('tenant_outbox',1);
INSERT INTO "sqlite_sequence" VALUES('tenant_resources',3);
COMMIT;
