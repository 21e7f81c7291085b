BEGIN TRANSACTION;
CREATE TABLE configdb_sync_schema (
	version_num VARCHAR(32) NOT NULL, 
	CONSTRAINT configdb_sync_schema_pkc PRIMARY KEY (version_num)
);
INSERT INTO "configdb_sync_schema" VALUES('v0008');
CREATE TABLE finding_changes (
	finding VARCHAR(32) NOT NULL, 
	body BLOB NOT NULL, 
	CONSTRAINT pk_finding_changes PRIMARY KEY (finding)
);
INSERT INTO "finding_changes" VALUES('4b413777196a9b60d908a9eac59eb7d6',deflate('{"changes":["~ nova.db_password: \"<masked 40e1d5b2>\" -> \"<masked 3de902df>\""]}'));
INSERT INTO "finding_changes" VALUES('5930e86094637033329624fa53c663cd',deflate('{"changes":["~ nova.db_password: \"<masked 40e1d5b2>\" -> \"<masked 3de902df>\""]}'));
INSERT INTO "finding_changes" VALUES('e647239c5f27f7b6941623c04c6035a1',deflate('{"changes":["~ nova.db_password: \"<masked 40e1d5b2>\" -> \"<masked 3de902df>\""]}'));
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
INSERT INTO "findings" VALUES('df4ef409595a056aa14bb39b4db082d2',5,'value-held-back','2','astute','','nova.db_password','a raw override in astute still has the old value of nova.db_password, which Fuel has changed. Remove the raw override with `configdb-sync config rm-override --node NODE --key KEY` (omit --node for the environment level), and set rules instead',1,1767225624.4,1767225624.4,NULL,NULL);
INSERT INTO "findings" VALUES('4b413777196a9b60d908a9eac59eb7d6',5,'edit-uploaded','1','astute','','','changed on the node: nova.db_password',1,1767225624.4,1767225624.4,1767225624.4,NULL);
INSERT INTO "findings" VALUES('5930e86094637033329624fa53c663cd',5,'edit-uploaded','2','astute','','','changed on the node: nova.db_password',1,1767225624.4,1767225624.4,1767225624.4,NULL);
INSERT INTO "findings" VALUES('e647239c5f27f7b6941623c04c6035a1',5,'edit-uploaded','3','astute','','','changed on the node: nova.db_password',1,1767225624.4,1767225624.4,1767225624.4,NULL);
CREATE TABLE fingerprints (
	source TEXT NOT NULL, 
	environment INTEGER NOT NULL, 
	node TEXT NOT NULL, 
	body BLOB NOT NULL, 
	CONSTRAINT pk_fingerprints PRIMARY KEY (source, environment, node)
);
INSERT INTO "fingerprints" VALUES('',5,'',deflate('{"revision":{"writes":20,"last_write":20,"own_writes":0},"counted_at":"0001-01-01T00:00:00Z"}'));
INSERT INTO "fingerprints" VALUES('directory:@NODES@',5,'1',deflate('{"state":"3fa550875e72f92c66f04bc8ce80a2f52a63a04b8ec2b08ed29238a7db1affda","node":{"id":"1","levels":[["nodes","1"]],"fqdn":"node-1.example.com","name":null,"roles":["primary-controller","rabbitmq","database","keystone","neutron"]},"rules_digest":"4f53cda18c2baa0c0354bb5f9a3ecbe5ed12ab4d8e11ba873c2f11161202b945","unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"required_sources":["override/node","globals","astute"],"warnings":[],"keys_digest":"4f53cda18c2baa0c0354bb5f9a3ecbe5ed12ab4d8e11ba873c2f11161202b945"}'));
INSERT INTO "fingerprints" VALUES('directory:@NODES@',5,'3',deflate('{"state":"38ffdae60b352af3dd8d648246780836dc4dba3ab6da885c2248846ac6a3f887","node":{"id":"3","levels":[["nodes","3"]],"fqdn":"node-3.example.com","name":null,"roles":["compute"]},"rules_digest":"4f53cda18c2baa0c0354bb5f9a3ecbe5ed12ab4d8e11ba873c2f11161202b945","unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"required_sources":["override/node","globals","astute"],"warnings":[],"keys_digest":"4f53cda18c2baa0c0354bb5f9a3ecbe5ed12ab4d8e11ba873c2f11161202b945"}'));
INSERT INTO "fingerprints" VALUES('directory:@NODES@',5,'2',deflate('{"state":"8eafca0eee32b637269091044d147bc4744757d04af1d29dc67d8e34c595d07f","node":{"id":"2","levels":[["nodes","2"]],"fqdn":"node-2.example.com","name":null,"roles":["compute"]},"rules_digest":"4f53cda18c2baa0c0354bb5f9a3ecbe5ed12ab4d8e11ba873c2f11161202b945","unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"required_sources":["override/node","globals","astute"],"warnings":[{"kind":"held-back","key":["nova","db_password"],"message":"a raw override in astute still has the old value of nova.db_password, which Fuel has changed. Remove the raw override with `configdb-sync config rm-override --node NODE --key KEY` (omit --node for the environment level), and set rules instead","scope":[],"data_source":"astute"}],"keys_digest":"800b11c828661bef308888cc1854867639514e2230b8e51d27bd20ecb4ef3c5a"}'));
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
	run TEXT NOT NULL, unchecked BOOLEAN DEFAULT 0 NOT NULL, erased BOOLEAN DEFAULT 0 NOT NULL, 
	CONSTRAINT pk_nodes PRIMARY KEY (source, environment, node)
);
INSERT INTO "nodes" VALUES('directory:@NODES@',5,'1','node-1.example.com','req-7051e239-9492-41b0-855b-d8fa6e24ee30',0,0);
INSERT INTO "nodes" VALUES('directory:@NODES@',5,'2','node-2.example.com','req-7051e239-9492-41b0-855b-d8fa6e24ee30',0,0);
INSERT INTO "nodes" VALUES('directory:@NODES@',5,'3','node-3.example.com','req-7051e239-9492-41b0-855b-d8fa6e24ee30',0,0);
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
CREATE TABLE override_versions (
	environment INTEGER NOT NULL, 
	number BIGINT NOT NULL, 
	body BLOB NOT NULL, 
	CONSTRAINT pk_override_versions PRIMARY KEY (environment, number)
);
INSERT INTO "override_versions" VALUES(5,4,deflate('{"digests":[[["nova"],"bb3aeb214d1d4432a6e639b5"]],"copies":{"node_ids":[],"rules":[],"raw":[{"address":["astute",[["nodes","2"]],"nova"],"value":{"db_password":"old","port":4},"hidden_by":null,"needs_rendering":false}],"raw_digests":[]}}'));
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
INSERT INTO "records" VALUES('directory:@NODES@',5,'1','globals',deflate('{"values_digest":"668958a009bddea20e57cbee891ab55cf0f77a145d23c0577d24a917cc5a49bd","file_digests":["1a1dca7d14c758375cfc334c4edbd52f2145709d139d49b4d40bf67ea14c64a1"],"overridden":{},"original_texts":{},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"d576685cb3f5a5a5"}'),'req-7051e239-9492-41b0-855b-d8fa6e24ee30',1);
INSERT INTO "records" VALUES('directory:@NODES@',5,'2','globals',deflate('{"values_digest":"668958a009bddea20e57cbee891ab55cf0f77a145d23c0577d24a917cc5a49bd","file_digests":["1a1dca7d14c758375cfc334c4edbd52f2145709d139d49b4d40bf67ea14c64a1"],"overridden":{},"original_texts":{},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"d576685cb3f5a5a5"}'),'req-7051e239-9492-41b0-855b-d8fa6e24ee30',2);
INSERT INTO "records" VALUES('directory:@NODES@',5,'3','globals',deflate('{"values_digest":"668958a009bddea20e57cbee891ab55cf0f77a145d23c0577d24a917cc5a49bd","file_digests":["1a1dca7d14c758375cfc334c4edbd52f2145709d139d49b4d40bf67ea14c64a1"],"overridden":{},"original_texts":{},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"d576685cb3f5a5a5"}'),'req-7051e239-9492-41b0-855b-d8fa6e24ee30',3);
INSERT INTO "records" VALUES('directory:@NODES@',5,'1','astute',deflate('{"values_digest":"3a06d73c63fffd930bbed913b685437949f9456ac52d6c37fdbd0bc953a96c24","file_digests":["7fd81b2291fdee64c60ee54e39640d24b42ea30882fcf1018fafec573f9e58cd"],"overridden":{},"original_texts":{},"marks":{},"created":false,"ambiguous_keys":[],"values_before_edits":[[["nova","db_password"],["old"]]],"checksum":"1ad884c46444e606"}'),'req-fdb884a8-7c4f-480e-b858-90fb0fe88e8c',9);
INSERT INTO "records" VALUES('directory:@NODES@',5,'3','astute',deflate('{"values_digest":"537bdda0c734e018ae8196e325509fb621c2fb6f1ac75881d9c3285e7a573ab3","file_digests":["a3b93c5dad8c4e8489e9abf65b0e01cf63251f09f2eef4aeb6996c441f04d95f"],"overridden":{},"original_texts":{},"marks":{},"created":false,"ambiguous_keys":[],"values_before_edits":[[["nova","db_password"],["old"]]],"checksum":"d736b8931f782017"}'),'req-fdb884a8-7c4f-480e-b858-90fb0fe88e8c',11);
INSERT INTO "records" VALUES('directory:@NODES@',5,'2','astute',deflate('{"values_digest":"c42db4e2b902454cf2af1265c54aa6381b7c80fadb52a2b8fb8a38a895b2ee18","file_digests":["4be74858cbbc8c64968a74b697154afe88d77c681c9d881789a1271d83981e3d"],"overridden":{"nova":{"node_value":[{"db_password":"new","port":1}],"written_values":[[{"db_password":"old","port":4}]]}},"original_texts":{"nova":["nova:\n  db_password: new\n  port: 1","5a62a505637aae0564cdcd5b9f1422743c7dc91978d28718202fff1281890fa3"]},"marks":{},"created":false,"ambiguous_keys":[],"values_before_edits":[[["nova","db_password"],["old"]]],"checksum":"325176a4314492e6"}'),'req-fdb884a8-7c4f-480e-b858-90fb0fe88e8c',14);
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
INSERT INTO "run_nodes" VALUES('req-7051e239-9492-41b0-855b-d8fa6e24ee30','1','done',2,0,0);
INSERT INTO "run_nodes" VALUES('req-7051e239-9492-41b0-855b-d8fa6e24ee30','2','done',2,0,0);
INSERT INTO "run_nodes" VALUES('req-7051e239-9492-41b0-855b-d8fa6e24ee30','3','done',2,0,0);
INSERT INTO "run_nodes" VALUES('req-9c70a515-117f-4cd7-8313-49ef32c81749','2','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-e7081512-eaca-44a8-b64a-0229a8cb242f','2','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-e2b0c56d-f0a1-4a5f-b5ab-b46e2dff6aea','2','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-8a78019c-0428-4270-bc8f-cabaf0305a57','2','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-60b85f95-9165-4179-a266-1a65656ec11c','2','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-fdb884a8-7c4f-480e-b858-90fb0fe88e8c','1','done',1,0,0);
INSERT INTO "run_nodes" VALUES('req-fdb884a8-7c4f-480e-b858-90fb0fe88e8c','3','done',1,0,0);
INSERT INTO "run_nodes" VALUES('req-fdb884a8-7c4f-480e-b858-90fb0fe88e8c','2','done',1,1,0);
CREATE TABLE run_reports (
	run TEXT NOT NULL, 
	body BLOB NOT NULL, 
	CONSTRAINT pk_run_reports PRIMARY KEY (run)
);
INSERT INTO "run_reports" VALUES('req-7051e239-9492-41b0-855b-d8fa6e24ee30',deflate('{"json":{"run":"req-7051e239-9492-41b0-855b-d8fa6e24ee30","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":null,"duration_seconds":0.0,"uploads":6,"writes":0,"digest":"1ba577e4b72a0f6b","unsafe_digest":null,"environment_change":{"creates_environment":true,"component":"admin/5","data_sources":["astute","globals","override/node"]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[{"data_source":"globals","file":"globals.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["debug"],"before":null,"after":"false"},{"key":["neutron_config"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]},{"data_source":"astute","file":"astute.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["uid"],"before":null,"after":"\"1\""},{"key":["fqdn"],"before":null,"after":"\"node-1.example.com\""},{"key":["user_node_name"],"before":null,"after":"\"Server 1\""},{"key":["deployment_id"],"before":null,"after":"5"},{"key":["role"],"before":null,"after":"\"primary-controller\""},{"key":["roles"],"before":null,"after":"[\"primary-controller\"]"},{"key":["workers"],"before":null,"after":"2"},{"key":["nova"],"before":null,"after":"{2 keys}"},{"key":["debug"],"before":null,"after":"false"},{"key":["external_ntp"],"before":null,"after":"\"a\""},{"key":["use_cow_images"],"before":null,"after":"true"},{"key":["quantum_settings"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":["globals","astute"],"written_sources":[]},{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"globals","file":"globals.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["debug"],"before":null,"after":"false"},{"key":["neutron_config"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]},{"data_source":"astute","file":"astute.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["uid"],"before":null,"after":"\"2\""},{"key":["fqdn"],"before":null,"after":"\"node-2.example.com\""},{"key":["user_node_name"],"before":null,"after":"\"Server 2\""},{"key":["deployment_id"],"before":null,"after":"5"},{"key":["role"],"before":null,"after":"\"compute\""},{"key":["roles"],"before":null,"after":"[\"compute\"]"},{"key":["workers"],"before":null,"after":"2"},{"key":["nova"],"before":null,"after":"{2 keys}"},{"key":["debug"],"before":null,"after":"false"},{"key":["external_ntp"],"before":null,"after":"\"a\""},{"key":["use_cow_images"],"before":null,"after":"true"},{"key":["quantum_settings"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":["globals","astute"],"written_sources":[]},{"node":"3","fqdn":"node-3.example.com","documents":[{"data_source":"globals","file":"globals.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["debug"],"before":null,"after":"false"},{"key":["neutron_config"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]},{"data_source":"astute","file":"astute.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["uid"],"before":null,"after":"\"3\""},{"key":["fqdn"],"before":null,"after":"\"node-3.example.com\""},{"key":["user_node_name"],"before":null,"after":"\"Server 3\""},{"key":["deployment_id"],"before":null,"after":"5"},{"key":["role"],"before":null,"after":"\"compute\""},{"key":["roles"],"before":null,"after":"[\"compute\"]"},{"key":["workers"],"before":null,"after":"2"},{"key":["nova"],"before":null,"after":"{2 keys}"},{"key":["debug"],"before":null,"after":"false"},{"key":["external_ntp"],"before":null,"after":"\"a\""},{"key":["use_cow_images"],"before":null,"after":"true"},{"key":["quantum_settings"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":["globals","astute"],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 3 nodes, 6 documents uploaded, 0 files written in 0.0 s","ConfigDB: created environment, component admin/5, data sources astute, globals, override/node","","node 1 (node-1.example.com)","  globals: uploaded 2 keys (first upload)","  astute: uploaded 12 keys (first upload)","","node 2 (node-2.example.com)","  globals: uploaded 2 keys (first upload)","  astute: uploaded 12 keys (first upload)","","node 3 (node-3.example.com)","  globals: uploaded 2 keys (first upload)","  astute: uploaded 12 keys (first upload)","","Run req-7051e239-9492-41b0-855b-d8fa6e24ee30: all in sync."],"markdown":["## Run `req-7051e239-9492-41b0-855b-d8fa6e24ee30` on environment 5","","3 nodes, 6 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`","","Creates the environment in ConfigDB: data sources `astute`, `globals`, `override/node` in component `admin/5`","","### Node `1` (`node-1.example.com`)","","- `globals`: upload 2 keys (first upload)","- `astute`: upload 12 keys (first upload)","","### Node `2` (`node-2.example.com`)","","- `globals`: upload 2 keys (first upload)","- `astute`: upload 12 keys (first upload)","","### Node `3` (`node-3.example.com`)","","- `globals`: upload 2 keys (first upload)","- `astute`: upload 12 keys (first upload)"]}'));
INSERT INTO "run_reports" VALUES('req-9c70a515-117f-4cd7-8313-49ef32c81749',deflate('{"json":{"run":"req-9c70a515-117f-4cd7-8313-49ef32c81749","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"94b33474eae38fa6","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"4"}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 2 (node-2.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 4","","Run req-9c70a515-117f-4cd7-8313-49ef32c81749: all in sync."],"markdown":["## Run `req-9c70a515-117f-4cd7-8313-49ef32c81749` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`","","### Node `2` (`node-2.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 4`"]}'));
INSERT INTO "run_reports" VALUES('req-e7081512-eaca-44a8-b64a-0229a8cb242f',deflate('{"json":{"run":"req-e7081512-eaca-44a8-b64a-0229a8cb242f","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":"pre","duration_seconds":0.0,"uploads":0,"writes":1,"digest":"94b33474eae38fa6","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"4"}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 2 (node-2.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 4","","Run req-e7081512-eaca-44a8-b64a-0229a8cb242f: all in sync."],"markdown":["## Run `req-e7081512-eaca-44a8-b64a-0229a8cb242f` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`","","### Node `2` (`node-2.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 4`"]}'));
INSERT INTO "run_reports" VALUES('req-e2b0c56d-f0a1-4a5f-b5ab-b46e2dff6aea',deflate('{"json":{"run":"req-e2b0c56d-f0a1-4a5f-b5ab-b46e2dff6aea","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":"main","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 2","","Run req-e2b0c56d-f0a1-4a5f-b5ab-b46e2dff6aea: all in sync."],"markdown":["## Run `req-e2b0c56d-f0a1-4a5f-b5ab-b46e2dff6aea` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-8a78019c-0428-4270-bc8f-cabaf0305a57',deflate('{"json":{"run":"req-8a78019c-0428-4270-bc8f-cabaf0305a57","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":"post","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 2","","Run req-8a78019c-0428-4270-bc8f-cabaf0305a57: all in sync."],"markdown":["## Run `req-8a78019c-0428-4270-bc8f-cabaf0305a57` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-60b85f95-9165-4179-a266-1a65656ec11c',deflate('{"json":{"run":"req-60b85f95-9165-4179-a266-1a65656ec11c","environment":5,"started_at":"2026-01-01T00:00:02+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 2","","Run req-60b85f95-9165-4179-a266-1a65656ec11c: all in sync."],"markdown":["## Run `req-60b85f95-9165-4179-a266-1a65656ec11c` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:02+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-fdb884a8-7c4f-480e-b858-90fb0fe88e8c',deflate('{"json":{"run":"req-fdb884a8-7c4f-480e-b858-90fb0fe88e8c","environment":5,"started_at":"2026-01-01T00:00:24+00:00","stage":null,"duration_seconds":0.0,"uploads":3,"writes":1,"digest":"0b42de749b6f8ad9","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":true,"value_changes":[{"key":["nova","db_password"],"before":"\"<masked 40e1d5b2>\"","after":"\"<masked 3de902df>\""}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[{"key":["nova","db_password"],"before":"\"<masked 40e1d5b2>\"","after":"\"<masked 3de902df>\""}]}],"unchanged_sources":["override/node","globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":["astute"],"written_sources":[]},{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":true,"value_changes":[{"key":["nova","db_password"],"before":"\"<masked 40e1d5b2>\"","after":"\"<masked 3de902df>\""}],"file_action":"replace","file_changes":[{"key":["nova","db_password"],"before":"\"<masked 3de902df>\"","after":"\"<masked 40e1d5b2>\""},{"key":["nova","port"],"before":"1","after":"4"}],"updates_overrides":false,"node_changes":[{"key":["nova","db_password"],"before":"\"<masked 40e1d5b2>\"","after":"\"<masked 3de902df>\""}]}],"unchanged_sources":["override/node","globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[{"kind":"held-back","key":["nova","db_password"],"message":"a raw override in astute still has the old value of nova.db_password, which Fuel has changed. Remove the raw override with `configdb-sync config rm-override --node NODE --key KEY` (omit --node for the environment level), and set rules instead"}],"uploaded_sources":["astute"],"written_sources":["astute"]},{"node":"3","fqdn":"node-3.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":true,"value_changes":[{"key":["nova","db_password"],"before":"\"<masked 40e1d5b2>\"","after":"\"<masked 3de902df>\""}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[{"key":["nova","db_password"],"before":"\"<masked 40e1d5b2>\"","after":"\"<masked 3de902df>\""}]}],"unchanged_sources":["override/node","globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":["astute"],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 3 nodes, 3 documents uploaded, 1 file written in 0.0 s","","node 1 (node-1.example.com)","  astute: uploaded 1 change from the node","    ~ nova.db_password: \"<masked 40e1d5b2>\" -> \"<masked 3de902df>\"","","node 2 (node-2.example.com)","  astute: uploaded 1 change from the node","    ~ nova.db_password: \"<masked 40e1d5b2>\" -> \"<masked 3de902df>\"","  astute.yaml: wrote","    ~ nova.db_password: \"<masked 3de902df>\" -> \"<masked 40e1d5b2>\"","    ~ nova.port: 1 -> 4","","node 3 (node-3.example.com)","  astute: uploaded 1 change from the node","    ~ nova.db_password: \"<masked 40e1d5b2>\" -> \"<masked 3de902df>\"","","Warnings:","  a raw override in astute still has the old value of nova.db_password, which Fuel has changed. Remove the raw override with `configdb-sync config rm-override --node NODE --key KEY` (omit --node for the environment level), and set rules instead (node 2)","","Run req-fdb884a8-7c4f-480e-b858-90fb0fe88e8c: all in sync."],"markdown":["## Run `req-fdb884a8-7c4f-480e-b858-90fb0fe88e8c` on environment 5","","3 nodes, 3 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:24+00:00. Outcome `OK`: `all in sync.`","","### Node `1` (`node-1.example.com`)","","- `astute`: upload 1 change from the node","  - `~ nova.db_password: \"<masked 40e1d5b2>\" -> \"<masked 3de902df>\"`","","### Node `2` (`node-2.example.com`)","","- `astute`: upload 1 change from the node","  - `~ nova.db_password: \"<masked 40e1d5b2>\" -> \"<masked 3de902df>\"`","- `astute.yaml`: write","  - `~ nova.db_password: \"<masked 3de902df>\" -> \"<masked 40e1d5b2>\"`","  - `~ nova.port: 1 -> 4`","","### Node `3` (`node-3.example.com`)","","- `astute`: upload 1 change from the node","  - `~ nova.db_password: \"<masked 40e1d5b2>\" -> \"<masked 3de902df>\"`","","### Warnings (1)","","- ``a raw override in astute still has the old value of nova.db_password, which Fuel has changed. Remove the raw override with `configdb-sync config rm-override --node NODE --key KEY` (omit --node for the environment level), and set rules instead (node 2)``"]}'));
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
INSERT INTO "runs" VALUES('req-7051e239-9492-41b0-855b-d8fa6e24ee30',5,'directory:@NODES@','alice','fuel.example.com',32274,'sync',1767225600.0,'small',NULL,1767225600.0,'OK',0,3,6,0,0,'1ba577e4b72a0f6b',1114,1,NULL);
INSERT INTO "runs" VALUES('req-9c70a515-117f-4cd7-8313-49ef32c81749',5,'directory:@NODES@','alice','fuel.example.com',32274,'sync',1767225600.0,'small',NULL,1767225600.0,'OK',0,1,0,1,0,'94b33474eae38fa6',373,2,NULL);
INSERT INTO "runs" VALUES('req-e7081512-eaca-44a8-b64a-0229a8cb242f',5,'directory:@NODES@','alice','fuel.example.com',32274,'sync',1767225600.0,'small','pre',1767225600.0,'OK',0,1,0,1,0,'94b33474eae38fa6',373,3,4);
INSERT INTO "runs" VALUES('req-e2b0c56d-f0a1-4a5f-b5ab-b46e2dff6aea',5,'directory:@NODES@','alice','fuel.example.com',32274,'sync',1767225600.0,'small','main',1767225600.0,'OK',0,1,0,0,0,'ff3841ede285d12e',0,4,4);
INSERT INTO "runs" VALUES('req-8a78019c-0428-4270-bc8f-cabaf0305a57',5,'directory:@NODES@','alice','fuel.example.com',32274,'sync',1767225600.2,'small','post',1767225600.2,'OK',0,1,0,0,0,'ff3841ede285d12e',0,5,4);
INSERT INTO "runs" VALUES('req-60b85f95-9165-4179-a266-1a65656ec11c',5,'directory:@NODES@','alice','fuel.example.com',32274,'sync',1767225602.4,'small',NULL,1767225602.4,'OK',0,1,0,0,0,'ff3841ede285d12e',0,6,NULL);
INSERT INTO "runs" VALUES('req-fdb884a8-7c4f-480e-b858-90fb0fe88e8c',5,'directory:@NODES@','alice','fuel.example.com',32274,'sync',1767225624.4,'small',NULL,1767225624.4,'OK',0,3,3,1,0,'0b42de749b6f8ad9',1308,7,NULL);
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
INSERT INTO "tenant_audit" VALUES(1,1767225600000000,'admin','','create','alice','run','req-efcafcfa-e3b1-4449-b736-2ad440b5a24c','{"metadata": {}}');
INSERT INTO "tenant_audit" VALUES(2,1767225600000000,'admin','environments/5','home','alice','run','req-efcafcfa-e3b1-4449-b736-2ad440b5a24c','{}');
INSERT INTO "tenant_audit" VALUES(3,1767225600000000,'admin','environments/5','own','alice','run','req-efcafcfa-e3b1-4449-b736-2ad440b5a24c','{"data_sources": ["astute", "globals", "override/node"]}');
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
INSERT INTO "tenant_holdings" VALUES(1,1,5,1,3,2,0,0,'active','data sources: 2 in sync, 1 unused; astute (node 2: changes are synced but not deployed; node 2: overrides hide values that Fuel has changed)',20,18,1767225600000000,1767225624400000,0);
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
INSERT INTO "tenant_resources" VALUES(1,1,5,'override/node',1,3,NULL,NULL,NULL,15,15,1767225600000000,1767225624400000,0);
INSERT INTO "tenant_resources" VALUES(2,1,5,'globals',2,3,NULL,'active',NULL,15,15,1767225600000000,1767225624400000,0);
INSERT INTO "tenant_resources" VALUES(3,1,5,'astute',3,3,NULL,'active','node 2: changes are synced but not deployed; node 2: overrides hide values that Fuel has changed',18,15,1767225600000000,1767225624400000,0);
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
INSERT INTO "tenants" VALUES(1,'admin','{}',1,3,2,0,0,'active','data sources: 2 in sync, 1 unused; astute in environment 5 (node 2: changes are synced but not deployed; node 2: overrides hide values that Fuel has changed)',20,18,1767225600000000,1767225624400000,NULL,NULL,NULL,0);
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
INSERT INTO "tracked_nodes" VALUES(5,'2',X'7B226B657973223A5B7B226B6579223A5B226E6F7661225D2C22646967657374223A22626233616562323134643164343433326136653633396235222C227374617465223A226E6F74206465706C6F796564222C2273696E6365223A352C226F7074696F6E73223A5B5D2C2264726F707065645F6F7074696F6E73223A5B5D2C226B6570745F6F7074696F6E73223A5B5D2C22666F726D65725F646967657374223A22626233616562323134643164343433326136653633396235222C22726561645F64696765737473223A5B5D2C22646174615F736F7572636573223A5B22617374757465225D7D5D2C2269735F726573746F726564223A66616C73652C22636865636B223A7B2270656E64696E67223A5B5D2C22756E747261636B6564223A5B5D2C2270656E64696E675F736F7572636573223A5B5D7D2C22756E776174636865645F6964223A352C22696E70757473223A5B5B5B5D2C22393066303362643233663561356465336636383061636234222C66616C73655D2C5B5B226E6F7661225D2C22323430376230303933326530616133353831623034303565222C66616C73655D5D2C2269735F6E6577223A66616C73652C2266697273745F6465706C6F796D656E745F6964223A6E756C6C2C22756E7665726966696564223A6E756C6C2C226578706972696573223A5B5D7D',915995877,0,1,0,1,0,0);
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
