BEGIN TRANSACTION;
CREATE TABLE configdb_sync_schema (
	version_num VARCHAR(32) NOT NULL, 
	CONSTRAINT configdb_sync_schema_pkc PRIMARY KEY (version_num)
);
INSERT INTO "configdb_sync_schema" VALUES('v0005');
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
INSERT INTO "findings" VALUES('a2d4841b48fbaf0eaef226b400d13867',5,'rollout-unfinished','','','','nova.port','the change of nova.port is blocked until a rollout succeeds; if no rollout is running, continue with `configdb-sync deploy`',1,1767225694.6,1767225716.8,1767225765.0,NULL);
INSERT INTO "findings" VALUES('4c1dfe9ca9c1d0120841f9f747ff8bc7',5,'value-failed','','','','nova.port','nova.port = 999 failed on node 2 at 2026-01-01 00:02 UTC (the task logging failed)',1,1767225765.0,1767225765.0,NULL,1);
CREATE TABLE fingerprints (
	source TEXT NOT NULL, 
	environment INTEGER NOT NULL, 
	node TEXT NOT NULL, 
	body BLOB NOT NULL, 
	CONSTRAINT pk_fingerprints PRIMARY KEY (source, environment, node)
);
INSERT INTO "fingerprints" VALUES('directory:@NODES@',5,'3',deflate('{"state":"de7898950b2bc3313795a2877efa46356723e79c5282cbedf37d6f849c1b9323","node":{"id":"3","levels":[["nodes","3"]],"fqdn":"node-3.example.com","name":null,"roles":["compute"]},"rules_digest":"4fddae0b8f7b986726ad45f08363a1a88df60cb45e65b65865e10282d2898eea","unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"required_sources":["override/node","globals","astute"],"warnings":[],"keys_digest":"e2d76d78840f04559b1bb3abe4dde7bc0bc1ead9db590f699535fb53e9dc8a05"}'));
INSERT INTO "fingerprints" VALUES('directory:@NODES@',5,'1',deflate('{"state":"4b01a0236ff7fcd6bd6a7e66847d3dfb083e19f0739b3db1c9af85614f88d0bf","node":{"id":"1","levels":[["nodes","1"]],"fqdn":"node-1.example.com","name":null,"roles":["primary-controller","rabbitmq","database","keystone","neutron"]},"rules_digest":"f02969108479192b8a2880ba38e3dba972b9c2b38f2ba7cabfb40d2010c14d74","unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"required_sources":["override/node","globals","astute"],"warnings":[],"keys_digest":"3138b7678deb6795e1bd755387c70397156632efb90b7345285b9ea67c0987e5"}'));
INSERT INTO "fingerprints" VALUES('directory:@NODES@',5,'2',deflate('{"state":"51df04fd03640805809f3beeb2c7f185c18af8e8c1ecf0dc5d5288687e7dcfa0","node":{"id":"2","levels":[["nodes","2"]],"fqdn":"node-2.example.com","name":null,"roles":["compute"]},"rules_digest":"8c466727265e963473bc33652cc68d342584c1b19f09f8e196e589d05c317b2d","unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"required_sources":["override/node","globals","astute"],"warnings":[{"kind":"failed","key":["nova","port"],"message":"the change of nova.port failed on node 2 at 2026-01-01 00:02 UTC (the task logging failed), so it will not be applied to more nodes; correct the change, or try it again with `configdb-sync deploy --retry`","scope":[],"data_source":null}],"keys_digest":"e2d76d78840f04559b1bb3abe4dde7bc0bc1ead9db590f699535fb53e9dc8a05"}'));
INSERT INTO "fingerprints" VALUES('',5,'',deflate('{"revision":{"writes":67,"last_write":67,"own_writes":0},"counted_at":"0001-01-01T00:00:00Z"}'));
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
INSERT INTO "nodes" VALUES('directory:@NODES@',5,'1','node-1.example.com','req-27e5d98c-7051-4221-9824-3cb632e628ad');
INSERT INTO "nodes" VALUES('directory:@NODES@',5,'2','node-2.example.com','req-27e5d98c-7051-4221-9824-3cb632e628ad');
INSERT INTO "nodes" VALUES('directory:@NODES@',5,'3','node-3.example.com','req-27e5d98c-7051-4221-9824-3cb632e628ad');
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
INSERT INTO "records" VALUES('directory:@NODES@',5,'1','globals',deflate('{"values_digest":"668958a009bddea20e57cbee891ab55cf0f77a145d23c0577d24a917cc5a49bd","file_digests":["1a1dca7d14c758375cfc334c4edbd52f2145709d139d49b4d40bf67ea14c64a1"],"overridden":{},"original_texts":{},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"d576685cb3f5a5a5"}'),'req-27e5d98c-7051-4221-9824-3cb632e628ad',1);
INSERT INTO "records" VALUES('directory:@NODES@',5,'2','globals',deflate('{"values_digest":"668958a009bddea20e57cbee891ab55cf0f77a145d23c0577d24a917cc5a49bd","file_digests":["1a1dca7d14c758375cfc334c4edbd52f2145709d139d49b4d40bf67ea14c64a1"],"overridden":{},"original_texts":{},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"d576685cb3f5a5a5"}'),'req-27e5d98c-7051-4221-9824-3cb632e628ad',2);
INSERT INTO "records" VALUES('directory:@NODES@',5,'3','globals',deflate('{"values_digest":"668958a009bddea20e57cbee891ab55cf0f77a145d23c0577d24a917cc5a49bd","file_digests":["1a1dca7d14c758375cfc334c4edbd52f2145709d139d49b4d40bf67ea14c64a1"],"overridden":{},"original_texts":{},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"d576685cb3f5a5a5"}'),'req-27e5d98c-7051-4221-9824-3cb632e628ad',3);
INSERT INTO "records" VALUES('directory:@NODES@',5,'3','astute',deflate('{"values_digest":"01f84a30f464847228950c7f5ac262ba50097346a66626e1eb68d32a7fa9b16f","file_digests":["4fd14865243a4dd44912e8b3996efb6bd6c470f5055ce321176fcf1e28a0c35d"],"overridden":{"nova":{"node_value":[{"db_password":"old","port":1}],"written_values":[[{"db_password":"old","port":4}]]}},"original_texts":{"nova":["nova:\n  db_password: old\n  port: 1","c0acac7f3ad67e057c6fcfdd4e75a5753bf2a20cf91f180e7376979b51fe2012"]},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"a09a9cc96df2aedc"}'),'req-e8c42677-bec2-450f-8a4a-eb7f64bf27af',15);
INSERT INTO "records" VALUES('directory:@NODES@',5,'1','astute',deflate('{"values_digest":"6a9e126d75ea99d445a5c8ab43a14027aa2a8b517ca5580b613a37250ac722b0","file_digests":["f82ef4c6b6261c187839424978b7936ad6d3b791064ef68c492165555e919765"],"overridden":{"nova":{"node_value":[{"db_password":"old","port":1}],"written_values":[[{"db_password":"old","port":999}]]}},"original_texts":{"nova":["nova:\n  db_password: old\n  port: 1","ab571f364a99dd82600d09c2a131975bcf7b2240c9316220805a654e425f9980"]},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"5b6369f076a8b6a9"}'),'req-bbacf737-0ac3-482f-8c20-733aeb14db2d',19);
INSERT INTO "records" VALUES('directory:@NODES@',5,'2','astute',deflate('{"values_digest":"76f2ea89e7ab4de791596ece48d4adfefab87b12b608df2de0175a7292092ff4","file_digests":["61d5287a6970c221728f82f12e9ad4e2f43ee71dcd8857e38a9ecfc17219013e"],"overridden":{"nova":{"node_value":[{"db_password":"old","port":1}],"written_values":[[{"db_password":"old","port":4}]]}},"original_texts":{"nova":["nova:\n  db_password: old\n  port: 1","c0acac7f3ad67e057c6fcfdd4e75a5753bf2a20cf91f180e7376979b51fe2012"]},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"93fbc2333bf7786d"}'),'req-b8f327b6-2725-4c16-8293-4579a9b1799e',25);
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
INSERT INTO "rollouts" VALUES(5,X'7B226F70656E5F6261746368223A6E756C6C2C2273746F707065645F7365727669636573223A7B7D2C22756E726573746F726564223A7B7D7D');
CREATE TABLE run_nodes (
	run TEXT NOT NULL, 
	node TEXT NOT NULL, 
	outcome TEXT NOT NULL, 
	uploads INTEGER NOT NULL, 
	writes INTEGER NOT NULL, 
	problems INTEGER NOT NULL, 
	CONSTRAINT pk_run_nodes PRIMARY KEY (run, node)
);
INSERT INTO "run_nodes" VALUES('req-27e5d98c-7051-4221-9824-3cb632e628ad','1','done',2,0,0);
INSERT INTO "run_nodes" VALUES('req-27e5d98c-7051-4221-9824-3cb632e628ad','2','done',2,0,0);
INSERT INTO "run_nodes" VALUES('req-27e5d98c-7051-4221-9824-3cb632e628ad','3','done',2,0,0);
INSERT INTO "run_nodes" VALUES('req-c814706d-f008-4c83-883a-d895c583a9f5','1','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-3d2bcd31-e7d0-418e-bf74-04278e7fc96b','1','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-ff0b5072-7088-4bbb-856a-b9906fa25996','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-1995c8b4-dcf1-4041-90b6-f571a3518eaa','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-05c8d492-09a0-40aa-91eb-2277069ae6fa','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-d66f3d17-07de-4625-a0a1-faa1c7076812','2','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-947ce6c5-8846-4ad4-81d1-b8c134b45a1b','2','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-2d66adfe-5d78-46c8-bcfb-3f9f9c52d8fb','2','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-2ec2c4ac-0cae-488a-8719-97c020396e44','2','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-e9edadec-f4bb-4039-97b1-dea33f490918','2','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-61b3ed58-841f-4aa4-8e3a-aeb3488af90b','3','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-e8c42677-bec2-450f-8a4a-eb7f64bf27af','3','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-170924f5-2a50-4572-9799-d8e271547f73','3','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-6024a3e4-1a9d-404b-b0b3-1d20e03bc96d','3','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-3bf91b0c-b3ca-4533-abea-8057b40020b7','3','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-e8b0dee8-1444-4064-94e9-a107375fe397','1','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-bbacf737-0ac3-482f-8c20-733aeb14db2d','1','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-70ffba7a-e4ed-4c5f-b059-97bf4025d29a','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-0207cfae-34f7-48f3-9908-265278549432','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-dac2ae79-7184-4fb5-94fa-9aa7272ba478','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-77412509-14a0-4924-88d4-dc6e70b09895','2','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-c575a902-8c99-45ec-94ca-5ad56ffa5ecb','2','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-4a65c978-b4d0-4804-91b8-81a2ca9f40cf','2','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-f0a44425-063e-47cf-925c-a60d84e27e65','2','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-b8f327b6-2725-4c16-8293-4579a9b1799e','2','done',0,1,0);
CREATE TABLE run_reports (
	run TEXT NOT NULL, 
	body BLOB NOT NULL, 
	CONSTRAINT pk_run_reports PRIMARY KEY (run)
);
INSERT INTO "run_reports" VALUES('req-27e5d98c-7051-4221-9824-3cb632e628ad',deflate('{"json":{"run":"req-27e5d98c-7051-4221-9824-3cb632e628ad","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":null,"duration_seconds":0.0,"uploads":6,"writes":0,"digest":"1ba577e4b72a0f6b","unsafe_digest":null,"environment_change":{"creates_environment":true,"component":"admin/5","data_sources":["astute","globals","override/node"]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[{"data_source":"globals","file":"globals.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["debug"],"before":null,"after":"false"},{"key":["neutron_config"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]},{"data_source":"astute","file":"astute.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["uid"],"before":null,"after":"\"1\""},{"key":["fqdn"],"before":null,"after":"\"node-1.example.com\""},{"key":["user_node_name"],"before":null,"after":"\"Server 1\""},{"key":["deployment_id"],"before":null,"after":"5"},{"key":["role"],"before":null,"after":"\"primary-controller\""},{"key":["roles"],"before":null,"after":"[\"primary-controller\"]"},{"key":["workers"],"before":null,"after":"2"},{"key":["nova"],"before":null,"after":"{2 keys}"},{"key":["debug"],"before":null,"after":"false"},{"key":["external_ntp"],"before":null,"after":"\"a\""},{"key":["use_cow_images"],"before":null,"after":"true"},{"key":["quantum_settings"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":["globals","astute"],"written_sources":[]},{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"globals","file":"globals.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["debug"],"before":null,"after":"false"},{"key":["neutron_config"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]},{"data_source":"astute","file":"astute.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["uid"],"before":null,"after":"\"2\""},{"key":["fqdn"],"before":null,"after":"\"node-2.example.com\""},{"key":["user_node_name"],"before":null,"after":"\"Server 2\""},{"key":["deployment_id"],"before":null,"after":"5"},{"key":["role"],"before":null,"after":"\"compute\""},{"key":["roles"],"before":null,"after":"[\"compute\"]"},{"key":["workers"],"before":null,"after":"2"},{"key":["nova"],"before":null,"after":"{2 keys}"},{"key":["debug"],"before":null,"after":"false"},{"key":["external_ntp"],"before":null,"after":"\"a\""},{"key":["use_cow_images"],"before":null,"after":"true"},{"key":["quantum_settings"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":["globals","astute"],"written_sources":[]},{"node":"3","fqdn":"node-3.example.com","documents":[{"data_source":"globals","file":"globals.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["debug"],"before":null,"after":"false"},{"key":["neutron_config"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]},{"data_source":"astute","file":"astute.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["uid"],"before":null,"after":"\"3\""},{"key":["fqdn"],"before":null,"after":"\"node-3.example.com\""},{"key":["user_node_name"],"before":null,"after":"\"Server 3\""},{"key":["deployment_id"],"before":null,"after":"5"},{"key":["role"],"before":null,"after":"\"compute\""},{"key":["roles"],"before":null,"after":"[\"compute\"]"},{"key":["workers"],"before":null,"after":"2"},{"key":["nova"],"before":null,"after":"{2 keys}"},{"key":["debug"],"before":null,"after":"false"},{"key":["external_ntp"],"before":null,"after":"\"a\""},{"key":["use_cow_images"],"before":null,"after":"true"},{"key":["quantum_settings"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":["globals","astute"],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 3 nodes, 6 documents uploaded, 0 files written in 0.0 s","ConfigDB: created environment, component admin/5, data sources astute, globals, override/node","","node 1 (node-1.example.com)","  globals: uploaded 2 keys (first upload)","  astute: uploaded 12 keys (first upload)","","node 2 (node-2.example.com)","  globals: uploaded 2 keys (first upload)","  astute: uploaded 12 keys (first upload)","","node 3 (node-3.example.com)","  globals: uploaded 2 keys (first upload)","  astute: uploaded 12 keys (first upload)","","Run req-27e5d98c-7051-4221-9824-3cb632e628ad: all in sync."],"markdown":["## Run `req-27e5d98c-7051-4221-9824-3cb632e628ad` on environment 5","","3 nodes, 6 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`","","Creates the environment in ConfigDB: data sources `astute`, `globals`, `override/node` in component `admin/5`","","### Node `1` (`node-1.example.com`)","","- `globals`: upload 2 keys (first upload)","- `astute`: upload 12 keys (first upload)","","### Node `2` (`node-2.example.com`)","","- `globals`: upload 2 keys (first upload)","- `astute`: upload 12 keys (first upload)","","### Node `3` (`node-3.example.com`)","","- `globals`: upload 2 keys (first upload)","- `astute`: upload 12 keys (first upload)"]}'));
INSERT INTO "run_reports" VALUES('req-c814706d-f008-4c83-883a-d895c583a9f5',deflate('{"json":{"run":"req-c814706d-f008-4c83-883a-d895c583a9f5","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"6084d9acad87f1dc","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"4","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[{"kind":"globals-input","key":["nova"],"message":"Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you"}],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 1 (node-1.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 4 (override for all nodes by alice)","","Warnings:","  Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you (node 1)","","Run req-c814706d-f008-4c83-883a-d895c583a9f5: all in sync."],"markdown":["## Run `req-c814706d-f008-4c83-883a-d895c583a9f5` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`","","### Node `1` (`node-1.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 4 (override for all nodes by alice)`","","### Warnings (1)","","- `Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you (node 1)`"]}'));
INSERT INTO "run_reports" VALUES('req-3d2bcd31-e7d0-418e-bf74-04278e7fc96b',deflate('{"json":{"run":"req-3d2bcd31-e7d0-418e-bf74-04278e7fc96b","environment":5,"started_at":"2026-01-01T00:00:22+00:00","stage":"pre","duration_seconds":0.0,"uploads":0,"writes":1,"digest":"6084d9acad87f1dc","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"4","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 1 (node-1.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 4 (override for all nodes by alice)","","Run req-3d2bcd31-e7d0-418e-bf74-04278e7fc96b: all in sync."],"markdown":["## Run `req-3d2bcd31-e7d0-418e-bf74-04278e7fc96b` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:22+00:00. Outcome `OK`: `all in sync.`","","### Node `1` (`node-1.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 4 (override for all nodes by alice)`"]}'));
INSERT INTO "run_reports" VALUES('req-ff0b5072-7088-4bbb-856a-b9906fa25996',deflate('{"json":{"run":"req-ff0b5072-7088-4bbb-856a-b9906fa25996","environment":5,"started_at":"2026-01-01T00:00:22+00:00","stage":"main","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 1","","Run req-ff0b5072-7088-4bbb-856a-b9906fa25996: all in sync."],"markdown":["## Run `req-ff0b5072-7088-4bbb-856a-b9906fa25996` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:22+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-1995c8b4-dcf1-4041-90b6-f571a3518eaa',deflate('{"json":{"run":"req-1995c8b4-dcf1-4041-90b6-f571a3518eaa","environment":5,"started_at":"2026-01-01T00:00:22+00:00","stage":"post","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 1","","Run req-1995c8b4-dcf1-4041-90b6-f571a3518eaa: all in sync."],"markdown":["## Run `req-1995c8b4-dcf1-4041-90b6-f571a3518eaa` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:22+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-05c8d492-09a0-40aa-91eb-2277069ae6fa',deflate('{"json":{"run":"req-05c8d492-09a0-40aa-91eb-2277069ae6fa","environment":5,"started_at":"2026-01-01T00:00:24+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 1","","Run req-05c8d492-09a0-40aa-91eb-2277069ae6fa: all in sync."],"markdown":["## Run `req-05c8d492-09a0-40aa-91eb-2277069ae6fa` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:24+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-d66f3d17-07de-4625-a0a1-faa1c7076812',deflate('{"json":{"run":"req-d66f3d17-07de-4625-a0a1-faa1c7076812","environment":5,"started_at":"2026-01-01T00:00:46+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"94b33474eae38fa6","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"4","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[{"kind":"globals-input","key":["nova"],"message":"Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you"}],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 2 (node-2.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 4 (override for all nodes by alice)","","Warnings:","  Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you (node 2)","","Run req-d66f3d17-07de-4625-a0a1-faa1c7076812: all in sync."],"markdown":["## Run `req-d66f3d17-07de-4625-a0a1-faa1c7076812` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:46+00:00. Outcome `OK`: `all in sync.`","","### Node `2` (`node-2.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 4 (override for all nodes by alice)`","","### Warnings (1)","","- `Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you (node 2)`"]}'));
INSERT INTO "run_reports" VALUES('req-947ce6c5-8846-4ad4-81d1-b8c134b45a1b',deflate('{"json":{"run":"req-947ce6c5-8846-4ad4-81d1-b8c134b45a1b","environment":5,"started_at":"2026-01-01T00:00:46+00:00","stage":"pre","duration_seconds":0.0,"uploads":0,"writes":1,"digest":"94b33474eae38fa6","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"4","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 2 (node-2.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 4 (override for all nodes by alice)","","Run req-947ce6c5-8846-4ad4-81d1-b8c134b45a1b: all in sync."],"markdown":["## Run `req-947ce6c5-8846-4ad4-81d1-b8c134b45a1b` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:46+00:00. Outcome `OK`: `all in sync.`","","### Node `2` (`node-2.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 4 (override for all nodes by alice)`"]}'));
INSERT INTO "run_reports" VALUES('req-2d66adfe-5d78-46c8-bcfb-3f9f9c52d8fb',deflate('{"json":{"run":"req-2d66adfe-5d78-46c8-bcfb-3f9f9c52d8fb","environment":5,"started_at":"2026-01-01T00:00:46+00:00","stage":"main","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 2","","Run req-2d66adfe-5d78-46c8-bcfb-3f9f9c52d8fb: all in sync."],"markdown":["## Run `req-2d66adfe-5d78-46c8-bcfb-3f9f9c52d8fb` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:46+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-2ec2c4ac-0cae-488a-8719-97c020396e44',deflate('{"json":{"run":"req-2ec2c4ac-0cae-488a-8719-97c020396e44","environment":5,"started_at":"2026-01-01T00:00:46+00:00","stage":"post","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 2","","Run req-2ec2c4ac-0cae-488a-8719-97c020396e44: all in sync."],"markdown":["## Run `req-2ec2c4ac-0cae-488a-8719-97c020396e44` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:46+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-e9edadec-f4bb-4039-97b1-dea33f490918',deflate('{"json":{"run":"req-e9edadec-f4bb-4039-97b1-dea33f490918","environment":5,"started_at":"2026-01-01T00:00:48+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 2","","Run req-e9edadec-f4bb-4039-97b1-dea33f490918: all in sync."],"markdown":["## Run `req-e9edadec-f4bb-4039-97b1-dea33f490918` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:48+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-61b3ed58-841f-4aa4-8e3a-aeb3488af90b',deflate('{"json":{"run":"req-61b3ed58-841f-4aa4-8e3a-aeb3488af90b","environment":5,"started_at":"2026-01-01T00:01:10+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"8f70708884d5c2de","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"3","fqdn":"node-3.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"4","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[{"kind":"globals-input","key":["nova"],"message":"Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you"}],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 3 (node-3.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 4 (override for all nodes by alice)","","Warnings:","  Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you (node 3)","","Run req-61b3ed58-841f-4aa4-8e3a-aeb3488af90b: all in sync."],"markdown":["## Run `req-61b3ed58-841f-4aa4-8e3a-aeb3488af90b` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:01:10+00:00. Outcome `OK`: `all in sync.`","","### Node `3` (`node-3.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 4 (override for all nodes by alice)`","","### Warnings (1)","","- `Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you (node 3)`"]}'));
INSERT INTO "run_reports" VALUES('req-e8c42677-bec2-450f-8a4a-eb7f64bf27af',deflate('{"json":{"run":"req-e8c42677-bec2-450f-8a4a-eb7f64bf27af","environment":5,"started_at":"2026-01-01T00:01:10+00:00","stage":"pre","duration_seconds":0.0,"uploads":0,"writes":1,"digest":"8f70708884d5c2de","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"3","fqdn":"node-3.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"4","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 3 (node-3.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 4 (override for all nodes by alice)","","Run req-e8c42677-bec2-450f-8a4a-eb7f64bf27af: all in sync."],"markdown":["## Run `req-e8c42677-bec2-450f-8a4a-eb7f64bf27af` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:01:10+00:00. Outcome `OK`: `all in sync.`","","### Node `3` (`node-3.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 4 (override for all nodes by alice)`"]}'));
INSERT INTO "run_reports" VALUES('req-170924f5-2a50-4572-9799-d8e271547f73',deflate('{"json":{"run":"req-170924f5-2a50-4572-9799-d8e271547f73","environment":5,"started_at":"2026-01-01T00:01:10+00:00","stage":"main","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"3","fqdn":"node-3.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 3","","Run req-170924f5-2a50-4572-9799-d8e271547f73: all in sync."],"markdown":["## Run `req-170924f5-2a50-4572-9799-d8e271547f73` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:01:10+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-6024a3e4-1a9d-404b-b0b3-1d20e03bc96d',deflate('{"json":{"run":"req-6024a3e4-1a9d-404b-b0b3-1d20e03bc96d","environment":5,"started_at":"2026-01-01T00:01:10+00:00","stage":"post","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"3","fqdn":"node-3.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 3","","Run req-6024a3e4-1a9d-404b-b0b3-1d20e03bc96d: all in sync."],"markdown":["## Run `req-6024a3e4-1a9d-404b-b0b3-1d20e03bc96d` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:01:10+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-3bf91b0c-b3ca-4533-abea-8057b40020b7',deflate('{"json":{"run":"req-3bf91b0c-b3ca-4533-abea-8057b40020b7","environment":5,"started_at":"2026-01-01T00:01:12+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"3","fqdn":"node-3.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 3","","Run req-3bf91b0c-b3ca-4533-abea-8057b40020b7: all in sync."],"markdown":["## Run `req-3bf91b0c-b3ca-4533-abea-8057b40020b7` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:01:12+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-e8b0dee8-1444-4064-94e9-a107375fe397',deflate('{"json":{"run":"req-e8b0dee8-1444-4064-94e9-a107375fe397","environment":5,"started_at":"2026-01-01T00:01:34+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"9be33a978f7184cc","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"4","after":"999","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:01:34.600000Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[{"kind":"globals-input","key":["nova"],"message":"Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you"}],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 1 (node-1.example.com)","  astute.yaml: wrote","    ~ nova.port: 4 -> 999 (override for all nodes by alice)","","Warnings:","  Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you (node 1)","","Run req-e8b0dee8-1444-4064-94e9-a107375fe397: all in sync."],"markdown":["## Run `req-e8b0dee8-1444-4064-94e9-a107375fe397` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:01:34+00:00. Outcome `OK`: `all in sync.`","","### Node `1` (`node-1.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 4 -> 999 (override for all nodes by alice)`","","### Warnings (1)","","- `Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you (node 1)`"]}'));
INSERT INTO "run_reports" VALUES('req-bbacf737-0ac3-482f-8c20-733aeb14db2d',deflate('{"json":{"run":"req-bbacf737-0ac3-482f-8c20-733aeb14db2d","environment":5,"started_at":"2026-01-01T00:01:56+00:00","stage":"pre","duration_seconds":0.0,"uploads":0,"writes":1,"digest":"ccda3c0d6a5bb956","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"999","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:01:34.600000Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 1 (node-1.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 999 (override for all nodes by alice)","","Run req-bbacf737-0ac3-482f-8c20-733aeb14db2d: all in sync."],"markdown":["## Run `req-bbacf737-0ac3-482f-8c20-733aeb14db2d` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:01:56+00:00. Outcome `OK`: `all in sync.`","","### Node `1` (`node-1.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 999 (override for all nodes by alice)`"]}'));
INSERT INTO "run_reports" VALUES('req-70ffba7a-e4ed-4c5f-b059-97bf4025d29a',deflate('{"json":{"run":"req-70ffba7a-e4ed-4c5f-b059-97bf4025d29a","environment":5,"started_at":"2026-01-01T00:01:56+00:00","stage":"main","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 1","","Run req-70ffba7a-e4ed-4c5f-b059-97bf4025d29a: all in sync."],"markdown":["## Run `req-70ffba7a-e4ed-4c5f-b059-97bf4025d29a` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:01:56+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-0207cfae-34f7-48f3-9908-265278549432',deflate('{"json":{"run":"req-0207cfae-34f7-48f3-9908-265278549432","environment":5,"started_at":"2026-01-01T00:01:56+00:00","stage":"post","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 1","","Run req-0207cfae-34f7-48f3-9908-265278549432: all in sync."],"markdown":["## Run `req-0207cfae-34f7-48f3-9908-265278549432` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:01:56+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-dac2ae79-7184-4fb5-94fa-9aa7272ba478',deflate('{"json":{"run":"req-dac2ae79-7184-4fb5-94fa-9aa7272ba478","environment":5,"started_at":"2026-01-01T00:01:58+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 1","","Run req-dac2ae79-7184-4fb5-94fa-9aa7272ba478: all in sync."],"markdown":["## Run `req-dac2ae79-7184-4fb5-94fa-9aa7272ba478` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:01:58+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-77412509-14a0-4924-88d4-dc6e70b09895',deflate('{"json":{"run":"req-77412509-14a0-4924-88d4-dc6e70b09895","environment":5,"started_at":"2026-01-01T00:02:20+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"b1ee7941901b44ca","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"4","after":"999","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:01:34.600000Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[{"kind":"globals-input","key":["nova"],"message":"Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you"}],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 2 (node-2.example.com)","  astute.yaml: wrote","    ~ nova.port: 4 -> 999 (override for all nodes by alice)","","Warnings:","  Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you (node 2)","","Run req-77412509-14a0-4924-88d4-dc6e70b09895: all in sync."],"markdown":["## Run `req-77412509-14a0-4924-88d4-dc6e70b09895` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:02:20+00:00. Outcome `OK`: `all in sync.`","","### Node `2` (`node-2.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 4 -> 999 (override for all nodes by alice)`","","### Warnings (1)","","- `Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you (node 2)`"]}'));
INSERT INTO "run_reports" VALUES('req-c575a902-8c99-45ec-94ca-5ad56ffa5ecb',deflate('{"json":{"run":"req-c575a902-8c99-45ec-94ca-5ad56ffa5ecb","environment":5,"started_at":"2026-01-01T00:02:20+00:00","stage":"pre","duration_seconds":0.0,"uploads":0,"writes":1,"digest":"7e32c822ce6e7ae6","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"999","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:01:34.600000Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 2 (node-2.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 999 (override for all nodes by alice)","","Run req-c575a902-8c99-45ec-94ca-5ad56ffa5ecb: all in sync."],"markdown":["## Run `req-c575a902-8c99-45ec-94ca-5ad56ffa5ecb` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:02:20+00:00. Outcome `OK`: `all in sync.`","","### Node `2` (`node-2.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 999 (override for all nodes by alice)`"]}'));
INSERT INTO "run_reports" VALUES('req-4a65c978-b4d0-4804-91b8-81a2ca9f40cf',deflate('{"json":{"run":"req-4a65c978-b4d0-4804-91b8-81a2ca9f40cf","environment":5,"started_at":"2026-01-01T00:02:20+00:00","stage":"main","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 2","","Run req-4a65c978-b4d0-4804-91b8-81a2ca9f40cf: all in sync."],"markdown":["## Run `req-4a65c978-b4d0-4804-91b8-81a2ca9f40cf` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:02:20+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-f0a44425-063e-47cf-925c-a60d84e27e65',deflate('{"json":{"run":"req-f0a44425-063e-47cf-925c-a60d84e27e65","environment":5,"started_at":"2026-01-01T00:02:23+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 2","","Run req-f0a44425-063e-47cf-925c-a60d84e27e65: all in sync."],"markdown":["## Run `req-f0a44425-063e-47cf-925c-a60d84e27e65` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:02:23+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-b8f327b6-2725-4c16-8293-4579a9b1799e',deflate('{"json":{"run":"req-b8f327b6-2725-4c16-8293-4579a9b1799e","environment":5,"started_at":"2026-01-01T00:02:45+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"e5e8a5ccca1bf794","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"999","after":"4","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[{"kind":"failed","key":["nova","port"],"message":"the change of nova.port failed on node 2 at 2026-01-01 00:02 UTC (the task logging failed), so it will not be applied to more nodes; correct the change, or try it again with `configdb-sync deploy --retry`"},{"kind":"globals-input","key":["nova"],"message":"Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you"}],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 2 (node-2.example.com)","  astute.yaml: wrote","    ~ nova.port: 999 -> 4 (override for all nodes by alice)","","Warnings:","  the change of nova.port failed on node 2 at 2026-01-01 00:02 UTC (the task logging failed), so it will not be applied to more nodes; correct the change, or try it again with `configdb-sync deploy --retry` (node 2)","  Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you (node 2)","","Run req-b8f327b6-2725-4c16-8293-4579a9b1799e: all in sync."],"markdown":["## Run `req-b8f327b6-2725-4c16-8293-4579a9b1799e` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:02:45+00:00. Outcome `OK`: `all in sync.`","","### Node `2` (`node-2.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 999 -> 4 (override for all nodes by alice)`","","### Warnings (2)","","- ``the change of nova.port failed on node 2 at 2026-01-01 00:02 UTC (the task logging failed), so it will not be applied to more nodes; correct the change, or try it again with `configdb-sync deploy --retry` (node 2)``","- `Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you (node 2)`"]}'));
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
INSERT INTO "runs" VALUES('req-27e5d98c-7051-4221-9824-3cb632e628ad',5,'directory:@NODES@','alice','fuel.example.com',13896,'sync',1767225600.0,'small',NULL,1767225600.0,'OK',0,3,6,0,0,'1ba577e4b72a0f6b',1114,1,NULL);
INSERT INTO "runs" VALUES('req-c814706d-f008-4c83-883a-d895c583a9f5',5,'directory:@NODES@','alice','fuel.example.com',13896,'sync',1767225600.0,'small',NULL,1767225600.0,'OK',0,1,0,1,0,'6084d9acad87f1dc',370,2,NULL);
INSERT INTO "runs" VALUES('req-3d2bcd31-e7d0-418e-bf74-04278e7fc96b',5,'directory:@NODES@','alice','fuel.example.com',13896,'sync',1767225622.0,'small','pre',1767225622.0,'OK',0,1,0,1,0,'6084d9acad87f1dc',370,3,4);
INSERT INTO "runs" VALUES('req-ff0b5072-7088-4bbb-856a-b9906fa25996',5,'directory:@NODES@','alice','fuel.example.com',13896,'sync',1767225622.0,'small','main',1767225622.0,'OK',0,1,0,0,0,'ff3841ede285d12e',0,4,4);
INSERT INTO "runs" VALUES('req-1995c8b4-dcf1-4041-90b6-f571a3518eaa',5,'directory:@NODES@','alice','fuel.example.com',13896,'sync',1767225622.2,'small','post',1767225622.2,'OK',0,1,0,0,0,'ff3841ede285d12e',0,5,4);
INSERT INTO "runs" VALUES('req-05c8d492-09a0-40aa-91eb-2277069ae6fa',5,'directory:@NODES@','alice','fuel.example.com',13896,'sync',1767225624.2,'small',NULL,1767225624.2,'OK',0,1,0,0,0,'ff3841ede285d12e',0,6,NULL);
INSERT INTO "runs" VALUES('req-d66f3d17-07de-4625-a0a1-faa1c7076812',5,'directory:@NODES@','alice','fuel.example.com',13896,'sync',1767225646.2,'small',NULL,1767225646.2,'OK',0,1,0,1,0,'94b33474eae38fa6',348,7,NULL);
INSERT INTO "runs" VALUES('req-947ce6c5-8846-4ad4-81d1-b8c134b45a1b',5,'directory:@NODES@','alice','fuel.example.com',13896,'sync',1767225646.2,'small','pre',1767225646.2,'OK',0,1,0,1,0,'94b33474eae38fa6',348,8,8);
INSERT INTO "runs" VALUES('req-2d66adfe-5d78-46c8-bcfb-3f9f9c52d8fb',5,'directory:@NODES@','alice','fuel.example.com',13896,'sync',1767225646.2,'small','main',1767225646.2,'OK',0,1,0,0,0,'ff3841ede285d12e',0,9,8);
INSERT INTO "runs" VALUES('req-2ec2c4ac-0cae-488a-8719-97c020396e44',5,'directory:@NODES@','alice','fuel.example.com',13896,'sync',1767225646.4,'small','post',1767225646.4,'OK',0,1,0,0,0,'ff3841ede285d12e',0,10,8);
INSERT INTO "runs" VALUES('req-e9edadec-f4bb-4039-97b1-dea33f490918',5,'directory:@NODES@','alice','fuel.example.com',13896,'sync',1767225648.4,'small',NULL,1767225648.4,'OK',0,1,0,0,0,'ff3841ede285d12e',0,11,NULL);
INSERT INTO "runs" VALUES('req-61b3ed58-841f-4aa4-8e3a-aeb3488af90b',5,'directory:@NODES@','alice','fuel.example.com',13896,'sync',1767225670.4,'small',NULL,1767225670.4,'OK',0,1,0,1,0,'8f70708884d5c2de',348,12,NULL);
INSERT INTO "runs" VALUES('req-e8c42677-bec2-450f-8a4a-eb7f64bf27af',5,'directory:@NODES@','alice','fuel.example.com',13896,'sync',1767225670.4,'small','pre',1767225670.4,'OK',0,1,0,1,0,'8f70708884d5c2de',348,13,12);
INSERT INTO "runs" VALUES('req-170924f5-2a50-4572-9799-d8e271547f73',5,'directory:@NODES@','alice','fuel.example.com',13896,'sync',1767225670.4,'small','main',1767225670.4,'OK',0,1,0,0,0,'ff3841ede285d12e',0,14,12);
INSERT INTO "runs" VALUES('req-6024a3e4-1a9d-404b-b0b3-1d20e03bc96d',5,'directory:@NODES@','alice','fuel.example.com',13896,'sync',1767225670.6,'small','post',1767225670.6,'OK',0,1,0,0,0,'ff3841ede285d12e',0,15,12);
INSERT INTO "runs" VALUES('req-3bf91b0c-b3ca-4533-abea-8057b40020b7',5,'directory:@NODES@','alice','fuel.example.com',13896,'sync',1767225672.6,'small',NULL,1767225672.6,'OK',0,1,0,0,0,'ff3841ede285d12e',0,16,NULL);
INSERT INTO "runs" VALUES('req-e8b0dee8-1444-4064-94e9-a107375fe397',5,'directory:@NODES@','alice','fuel.example.com',13896,'sync',1767225694.6,'small',NULL,1767225694.6,'OK',0,1,0,1,0,'9be33a978f7184cc',372,17,NULL);
INSERT INTO "runs" VALUES('req-bbacf737-0ac3-482f-8c20-733aeb14db2d',5,'directory:@NODES@','alice','fuel.example.com',13896,'sync',1767225716.6,'small','pre',1767225716.6,'OK',0,1,0,1,0,'ccda3c0d6a5bb956',372,18,16);
INSERT INTO "runs" VALUES('req-70ffba7a-e4ed-4c5f-b059-97bf4025d29a',5,'directory:@NODES@','alice','fuel.example.com',13896,'sync',1767225716.6,'small','main',1767225716.6,'OK',0,1,0,0,0,'ff3841ede285d12e',0,19,16);
INSERT INTO "runs" VALUES('req-0207cfae-34f7-48f3-9908-265278549432',5,'directory:@NODES@','alice','fuel.example.com',13896,'sync',1767225716.8,'small','post',1767225716.8,'OK',0,1,0,0,0,'ff3841ede285d12e',0,20,16);
INSERT INTO "runs" VALUES('req-dac2ae79-7184-4fb5-94fa-9aa7272ba478',5,'directory:@NODES@','alice','fuel.example.com',13896,'sync',1767225718.8,'small',NULL,1767225718.8,'OK',0,1,0,0,0,'ff3841ede285d12e',0,21,NULL);
INSERT INTO "runs" VALUES('req-77412509-14a0-4924-88d4-dc6e70b09895',5,'directory:@NODES@','alice','fuel.example.com',13896,'sync',1767225740.8,'small',NULL,1767225740.8,'OK',0,1,0,1,0,'b1ee7941901b44ca',350,22,NULL);
INSERT INTO "runs" VALUES('req-c575a902-8c99-45ec-94ca-5ad56ffa5ecb',5,'directory:@NODES@','alice','fuel.example.com',13896,'sync',1767225740.8,'small','pre',1767225740.8,'OK',0,1,0,1,0,'7e32c822ce6e7ae6',350,23,20);
INSERT INTO "runs" VALUES('req-4a65c978-b4d0-4804-91b8-81a2ca9f40cf',5,'directory:@NODES@','alice','fuel.example.com',13896,'sync',1767225740.8,'small','main',1767225740.8,'OK',0,1,0,0,0,'ff3841ede285d12e',0,24,20);
INSERT INTO "runs" VALUES('req-f0a44425-063e-47cf-925c-a60d84e27e65',5,'directory:@NODES@','alice','fuel.example.com',13896,'sync',1767225743.0,'small',NULL,1767225743.0,'OK',0,1,0,0,0,'ff3841ede285d12e',0,25,NULL);
INSERT INTO "runs" VALUES('req-b8f327b6-2725-4c16-8293-4579a9b1799e',5,'directory:@NODES@','alice','fuel.example.com',13896,'sync',1767225765.0,'small',NULL,1767225765.0,'OK',0,1,0,1,0,'e5e8a5ccca1bf794',348,26,NULL);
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
INSERT INTO "tenant_audit" VALUES(1,1767225600000000,'admin','','create','alice','run','req-3d5fbe52-212d-4d4f-97de-cadd327ff06e','{"metadata": {}}');
INSERT INTO "tenant_audit" VALUES(2,1767225600000000,'admin','environments/5','home','alice','run','req-3d5fbe52-212d-4d4f-97de-cadd327ff06e','{}');
INSERT INTO "tenant_audit" VALUES(3,1767225600000000,'admin','environments/5','own','alice','run','req-3d5fbe52-212d-4d4f-97de-cadd327ff06e','{"data_sources": ["astute", "globals", "override/node"]}');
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
	updated BIGINT NOT NULL, 
	CONSTRAINT uq_tenant_holdings_tenant_environment UNIQUE (tenant, environment), 
	CONSTRAINT fk_tenant_holdings_tenant FOREIGN KEY(tenant) REFERENCES tenants (number) ON DELETE CASCADE
);
INSERT INTO "tenant_holdings" VALUES(1,1,5,1,3,2,0,0,'active','data sources: 2 in sync, 1 unused',55,55,1767225600000000,1767225765000000);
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
	updated BIGINT NOT NULL, 
	CONSTRAINT uq_tenant_resources_environment_name UNIQUE (environment, name), 
	CONSTRAINT fk_tenant_resources_holding FOREIGN KEY(holding) REFERENCES tenant_holdings (number) ON DELETE CASCADE
);
INSERT INTO "tenant_resources" VALUES(1,1,5,'override/node',1,3,NULL,NULL,NULL,53,53,1767225600000000,1767225765000000);
INSERT INTO "tenant_resources" VALUES(2,1,5,'globals',2,3,NULL,'active',NULL,53,53,1767225600000000,1767225765000000);
INSERT INTO "tenant_resources" VALUES(3,1,5,'astute',3,3,NULL,'active',NULL,53,53,1767225600000000,1767225765000000);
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
INSERT INTO "tenants" VALUES(1,'admin','{}',1,3,2,0,0,'active','data sources: 2 in sync, 1 unused',55,55,1767225600000000,1767225765000000,NULL,NULL,NULL);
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
INSERT INTO "tracked_nodes" VALUES(5,'1',X'7B226B657973223A5B7B226B6579223A5B226E6F7661222C22706F7274225D2C22646967657374223A22653935343131666632633134653632343863613130336332222C227374617465223A226465706C6F796564222C2273696E6365223A32312C226F7074696F6E73223A5B5D2C2264726F707065645F6F7074696F6E73223A5B5D2C226B6570745F6F7074696F6E73223A5B5D2C22666F726D65725F646967657374223A22633263336133646161313562636138663531316363333538222C22726561645F64696765737473223A5B22653935343131666632633134653632343863613130336332225D7D5D2C2269735F726573746F726564223A66616C73652C22636865636B223A7B7D2C22756E776174636865645F6964223A31372C22696E70757473223A5B5B5B5D2C22386633616336393963343030623761616466373136636562222C66616C73655D2C5B5B226E6F7661222C22706F7274225D2C22303038326333623638396262656237653163336161396638222C66616C73655D5D2C2269735F6E6577223A66616C73652C22756E7665726966696564223A6E756C6C7D',2011897959,0,0,1,0,0,0);
INSERT INTO "tracked_nodes" VALUES(5,'2',X'7B226B657973223A5B7B226B6579223A5B226E6F7661222C22706F7274225D2C22646967657374223A22633263336133646161313562636138663531316363333538222C227374617465223A226E6F74206465706C6F796564222C2273696E6365223A32312C226F7074696F6E73223A5B5D2C2264726F707065645F6F7074696F6E73223A5B5D2C226B6570745F6F7074696F6E73223A5B5D2C22666F726D65725F646967657374223A22633263336133646161313562636138663531316363333538222C22726561645F64696765737473223A5B22653935343131666632633134653632343863613130336332225D7D5D2C2269735F726573746F726564223A66616C73652C22636865636B223A7B7D2C22756E776174636865645F6964223A32312C22696E70757473223A5B5B5B5D2C22393066303362643233663561356465336636383061636234222C66616C73655D2C5B5B226E6F7661222C22706F7274225D2C22326433343833383261313563623831363338373664623431222C66616C73655D5D2C2269735F6E6577223A66616C73652C22756E7665726966696564223A6E756C6C7D',1611038917,0,1,0,1,0,0);
INSERT INTO "tracked_nodes" VALUES(5,'3',X'7B226B657973223A5B7B226B6579223A5B226E6F7661222C22706F7274225D2C22646967657374223A22633263336133646161313562636138663531316363333538222C227374617465223A226465706C6F796564222C2273696E6365223A32312C226F7074696F6E73223A5B5D2C2264726F707065645F6F7074696F6E73223A5B5D2C226B6570745F6F7074696F6E73223A5B5D2C22726561645F64696765737473223A5B22633263336133646161313562636138663531316363333538225D7D5D2C2269735F726573746F726564223A66616C73652C22636865636B223A7B7D2C22756E776174636865645F6964223A31332C22696E70757473223A5B5B5B5D2C22393066303362643233663561356465336636383061636234222C66616C73655D2C5B5B226E6F7661222C22706F7274225D2C22326433343833383261313563623831363338373664623431222C66616C73655D5D2C2269735F6E6577223A66616C73652C22756E7665726966696564223A6E756C6C7D',2011897959,0,0,1,0,0,0);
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
