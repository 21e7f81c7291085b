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
INSERT INTO "findings" VALUES('26ac375498e36ac3d56650adc5122e48',5,'rollout-unfinished','','','','nova','the change of nova is blocked until a rollout succeeds; if no rollout is running, continue with `configdb-sync deploy`',1,1767225600.0,1767225624.6,1767225649.0,NULL);
INSERT INTO "findings" VALUES('a2d4841b48fbaf0eaef226b400d13867',5,'rollout-unfinished','','','','nova.port','the change of nova.port is blocked until a rollout succeeds; if no rollout is running, continue with `configdb-sync deploy`',1,1767225673.2,1767225697.6,NULL,NULL);
CREATE TABLE fingerprints (
	source TEXT NOT NULL, 
	environment INTEGER NOT NULL, 
	node TEXT NOT NULL, 
	body BLOB NOT NULL, 
	CONSTRAINT pk_fingerprints PRIMARY KEY (source, environment, node)
);
INSERT INTO "fingerprints" VALUES('directory:@NODES@',5,'3',deflate('{"state":"3bf631898b777c1e4526f53a0e8e965bb41b35f9c387b9a6e5e38ca425e0ad29","node":{"id":"3","levels":[["nodes","3"]],"fqdn":"node-3.example.com","name":null,"roles":["compute"]},"rules_digest":"4f53cda18c2baa0c0354bb5f9a3ecbe5ed12ab4d8e11ba873c2f11161202b945","unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"required_sources":["override/node","globals","astute"],"warnings":[],"keys_digest":"800b11c828661bef308888cc1854867639514e2230b8e51d27bd20ecb4ef3c5a"}'));
INSERT INTO "fingerprints" VALUES('directory:@NODES@',5,'1',deflate('{"state":"f539f41227e8985275f57b87c297684dcb1e7ab24dee64c61946f2f5d58050aa","node":{"id":"1","levels":[["nodes","1"]],"fqdn":"node-1.example.com","name":null,"roles":["primary-controller","rabbitmq","database","keystone","neutron"]},"rules_digest":"5cd6d5dea7b119ff05e5f23a00c34eb8f5f3686590c7e53b8cf501729f9c1f8b","unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"required_sources":["override/node","globals","astute"],"warnings":[],"keys_digest":"5d86dc60c120bba9ee3530cb228d203cb0506c9b17e467df4e2c6bad85d06097"}'));
INSERT INTO "fingerprints" VALUES('directory:@NODES@',5,'2',deflate('{"state":"cbd226f02b6cccde590bbb10105c47ab6cddcff8c87811eb0d2a1c182f5fa584","node":{"id":"2","levels":[["nodes","2"]],"fqdn":"node-2.example.com","name":null,"roles":["compute"]},"rules_digest":"5cd6d5dea7b119ff05e5f23a00c34eb8f5f3686590c7e53b8cf501729f9c1f8b","unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"required_sources":["override/node","globals","astute"],"warnings":[],"keys_digest":"5d86dc60c120bba9ee3530cb228d203cb0506c9b17e467df4e2c6bad85d06097"}'));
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
	run TEXT NOT NULL, unchecked BOOLEAN DEFAULT 0 NOT NULL, erased BOOLEAN DEFAULT 0 NOT NULL, 
	CONSTRAINT pk_nodes PRIMARY KEY (source, environment, node)
);
INSERT INTO "nodes" VALUES('directory:@NODES@',5,'1','node-1.example.com','req-a3767b2e-cda3-4628-8558-a162554768c9',0,0);
INSERT INTO "nodes" VALUES('directory:@NODES@',5,'2','node-2.example.com','req-a3767b2e-cda3-4628-8558-a162554768c9',0,0);
INSERT INTO "nodes" VALUES('directory:@NODES@',5,'3','node-3.example.com','req-a3767b2e-cda3-4628-8558-a162554768c9',0,0);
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
INSERT INTO "records" VALUES('directory:@NODES@',5,'1','globals',deflate('{"values_digest":"668958a009bddea20e57cbee891ab55cf0f77a145d23c0577d24a917cc5a49bd","file_digests":["1a1dca7d14c758375cfc334c4edbd52f2145709d139d49b4d40bf67ea14c64a1"],"overridden":{},"original_texts":{},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"d576685cb3f5a5a5"}'),'req-a3767b2e-cda3-4628-8558-a162554768c9',1);
INSERT INTO "records" VALUES('directory:@NODES@',5,'2','globals',deflate('{"values_digest":"668958a009bddea20e57cbee891ab55cf0f77a145d23c0577d24a917cc5a49bd","file_digests":["1a1dca7d14c758375cfc334c4edbd52f2145709d139d49b4d40bf67ea14c64a1"],"overridden":{},"original_texts":{},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"d576685cb3f5a5a5"}'),'req-a3767b2e-cda3-4628-8558-a162554768c9',2);
INSERT INTO "records" VALUES('directory:@NODES@',5,'3','globals',deflate('{"values_digest":"668958a009bddea20e57cbee891ab55cf0f77a145d23c0577d24a917cc5a49bd","file_digests":["1a1dca7d14c758375cfc334c4edbd52f2145709d139d49b4d40bf67ea14c64a1"],"overridden":{},"original_texts":{},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"d576685cb3f5a5a5"}'),'req-a3767b2e-cda3-4628-8558-a162554768c9',3);
INSERT INTO "records" VALUES('directory:@NODES@',5,'3','astute',deflate('{"values_digest":"01f84a30f464847228950c7f5ac262ba50097346a66626e1eb68d32a7fa9b16f","file_digests":["b443f18152d2f598d907fd4585668dc95bdaf7ae5e91bfd1c5da7ea434976348"],"overridden":{"nova":{"node_value":[{"db_password":"old","port":1}],"written_values":[[{"db_password":"old","port":4}]]}},"original_texts":{"nova":["nova:\n  db_password: old\n  port: 1","5a62a505637aae0564cdcd5b9f1422743c7dc91978d28718202fff1281890fa3"]},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"f5aac22495c3e434"}'),'req-90f5a76c-e244-4ed1-857a-585eec91f98b',15);
INSERT INTO "records" VALUES('directory:@NODES@',5,'1','astute',deflate('{"values_digest":"6a9e126d75ea99d445a5c8ab43a14027aa2a8b517ca5580b613a37250ac722b0","file_digests":["26ed5b10bade62a6fdc2cbfc37b5652ba5ca61af6595f003a537d619f849f81f"],"overridden":{"nova":{"node_value":[{"db_password":"old","port":1}],"written_values":[[{"db_password":"old","port":999}]]}},"original_texts":{"nova":["nova:\n  db_password: old\n  port: 1","21d886916d3a4c2298011b9fe1dd2b194b278a4e56e94b4f670828a450c252fd"]},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"2ce6b566f0681e2f"}'),'req-778e1155-0115-49da-8dca-eac69ab540fe',19);
INSERT INTO "records" VALUES('directory:@NODES@',5,'2','astute',deflate('{"values_digest":"76f2ea89e7ab4de791596ece48d4adfefab87b12b608df2de0175a7292092ff4","file_digests":["fb7781bfa228fa63ee6b0e428a08a1d41a66e7c5c423f0683fd0f496c94c40e9"],"overridden":{"nova":{"node_value":[{"db_password":"old","port":1}],"written_values":[[{"db_password":"old","port":999}]]}},"original_texts":{"nova":["nova:\n  db_password: old\n  port: 1","21d886916d3a4c2298011b9fe1dd2b194b278a4e56e94b4f670828a450c252fd"]},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"631ae33900f04b6e"}'),'req-9bc2ab90-9d3a-410e-9396-b2c92f5c74be',21);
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
INSERT INTO "run_nodes" VALUES('req-a3767b2e-cda3-4628-8558-a162554768c9','1','done',2,0,0);
INSERT INTO "run_nodes" VALUES('req-a3767b2e-cda3-4628-8558-a162554768c9','2','done',2,0,0);
INSERT INTO "run_nodes" VALUES('req-a3767b2e-cda3-4628-8558-a162554768c9','3','done',2,0,0);
INSERT INTO "run_nodes" VALUES('req-25e6304b-9914-4514-ba00-bae49d58bad3','1','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-463ebabe-dce8-4564-9771-f36f7ccb352e','1','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-ce37411c-bf36-4f6f-9ff6-336d672b67e5','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-8a492edb-b0e0-485f-b4d1-b1bae40dad4c','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-d47c9ed4-cab0-43de-8ca5-3e8f544893a8','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-661b19a2-1a20-415a-8880-2acef2c65c76','2','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-7be6308c-7917-4a81-aa28-9134d3576030','2','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-58f208cc-6242-42c3-8d8e-fd08a5f2ae73','2','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-28190fd3-0ca7-4430-a1f9-964343887998','2','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-36e90169-0e7d-41cd-9d0e-29afe187822c','2','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-2c9d94c3-d377-42bb-ae10-b9f869fcd92e','3','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-90f5a76c-e244-4ed1-857a-585eec91f98b','3','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-587d5727-96cb-43ec-ade3-1e70962193d8','3','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-70a2ca77-d9c8-447d-af40-b7a4489b8307','3','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-8ada375c-6173-46a3-9ddc-2be58ead3803','3','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-e9bfb98a-91f7-4225-94a8-e8377bb2ae87','1','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-778e1155-0115-49da-8dca-eac69ab540fe','1','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-b0aedce4-3cbc-45f6-af51-6d112a3d998a','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-6dd0fd9c-83e3-4bea-887e-684135564b46','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-7530e2dc-2512-4c36-b5a7-f39395b91ee6','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-9bc2ab90-9d3a-410e-9396-b2c92f5c74be','2','done',0,1,0);
CREATE TABLE run_reports (
	run TEXT NOT NULL, 
	body BLOB NOT NULL, 
	CONSTRAINT pk_run_reports PRIMARY KEY (run)
);
INSERT INTO "run_reports" VALUES('req-a3767b2e-cda3-4628-8558-a162554768c9',deflate('{"json":{"run":"req-a3767b2e-cda3-4628-8558-a162554768c9","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":null,"duration_seconds":0.0,"uploads":6,"writes":0,"digest":"1ba577e4b72a0f6b","unsafe_digest":null,"environment_change":{"creates_environment":true,"component":"admin/5","data_sources":["astute","globals","override/node"]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[{"data_source":"globals","file":"globals.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["debug"],"before":null,"after":"false"},{"key":["neutron_config"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]},{"data_source":"astute","file":"astute.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["uid"],"before":null,"after":"\"1\""},{"key":["fqdn"],"before":null,"after":"\"node-1.example.com\""},{"key":["user_node_name"],"before":null,"after":"\"Server 1\""},{"key":["deployment_id"],"before":null,"after":"5"},{"key":["role"],"before":null,"after":"\"primary-controller\""},{"key":["roles"],"before":null,"after":"[\"primary-controller\"]"},{"key":["workers"],"before":null,"after":"2"},{"key":["nova"],"before":null,"after":"{2 keys}"},{"key":["debug"],"before":null,"after":"false"},{"key":["external_ntp"],"before":null,"after":"\"a\""},{"key":["use_cow_images"],"before":null,"after":"true"},{"key":["quantum_settings"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":["globals","astute"],"written_sources":[]},{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"globals","file":"globals.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["debug"],"before":null,"after":"false"},{"key":["neutron_config"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]},{"data_source":"astute","file":"astute.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["uid"],"before":null,"after":"\"2\""},{"key":["fqdn"],"before":null,"after":"\"node-2.example.com\""},{"key":["user_node_name"],"before":null,"after":"\"Server 2\""},{"key":["deployment_id"],"before":null,"after":"5"},{"key":["role"],"before":null,"after":"\"compute\""},{"key":["roles"],"before":null,"after":"[\"compute\"]"},{"key":["workers"],"before":null,"after":"2"},{"key":["nova"],"before":null,"after":"{2 keys}"},{"key":["debug"],"before":null,"after":"false"},{"key":["external_ntp"],"before":null,"after":"\"a\""},{"key":["use_cow_images"],"before":null,"after":"true"},{"key":["quantum_settings"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":["globals","astute"],"written_sources":[]},{"node":"3","fqdn":"node-3.example.com","documents":[{"data_source":"globals","file":"globals.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["debug"],"before":null,"after":"false"},{"key":["neutron_config"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]},{"data_source":"astute","file":"astute.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["uid"],"before":null,"after":"\"3\""},{"key":["fqdn"],"before":null,"after":"\"node-3.example.com\""},{"key":["user_node_name"],"before":null,"after":"\"Server 3\""},{"key":["deployment_id"],"before":null,"after":"5"},{"key":["role"],"before":null,"after":"\"compute\""},{"key":["roles"],"before":null,"after":"[\"compute\"]"},{"key":["workers"],"before":null,"after":"2"},{"key":["nova"],"before":null,"after":"{2 keys}"},{"key":["debug"],"before":null,"after":"false"},{"key":["external_ntp"],"before":null,"after":"\"a\""},{"key":["use_cow_images"],"before":null,"after":"true"},{"key":["quantum_settings"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":["globals","astute"],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 3 nodes, 6 documents uploaded, 0 files written in 0.0 s","ConfigDB: created environment, component admin/5, data sources astute, globals, override/node","","node 1 (node-1.example.com)","  globals: uploaded 2 keys (first upload)","  astute: uploaded 12 keys (first upload)","","node 2 (node-2.example.com)","  globals: uploaded 2 keys (first upload)","  astute: uploaded 12 keys (first upload)","","node 3 (node-3.example.com)","  globals: uploaded 2 keys (first upload)","  astute: uploaded 12 keys (first upload)","","Run req-a3767b2e-cda3-4628-8558-a162554768c9: all in sync."],"markdown":["## Run `req-a3767b2e-cda3-4628-8558-a162554768c9` on environment 5","","3 nodes, 6 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`","","Creates the environment in ConfigDB: data sources `astute`, `globals`, `override/node` in component `admin/5`","","### Node `1` (`node-1.example.com`)","","- `globals`: upload 2 keys (first upload)","- `astute`: upload 12 keys (first upload)","","### Node `2` (`node-2.example.com`)","","- `globals`: upload 2 keys (first upload)","- `astute`: upload 12 keys (first upload)","","### Node `3` (`node-3.example.com`)","","- `globals`: upload 2 keys (first upload)","- `astute`: upload 12 keys (first upload)"]}'));
INSERT INTO "run_reports" VALUES('req-25e6304b-9914-4514-ba00-bae49d58bad3',deflate('{"json":{"run":"req-25e6304b-9914-4514-ba00-bae49d58bad3","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"6084d9acad87f1dc","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"4"}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[{"kind":"globals-input","key":["nova"],"message":"Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you"}],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 1 (node-1.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 4","","Warnings:","  Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you (node 1)","","Run req-25e6304b-9914-4514-ba00-bae49d58bad3: all in sync."],"markdown":["## Run `req-25e6304b-9914-4514-ba00-bae49d58bad3` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`","","### Node `1` (`node-1.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 4`","","### Warnings (1)","","- `Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you (node 1)`"]}'));
INSERT INTO "run_reports" VALUES('req-463ebabe-dce8-4564-9771-f36f7ccb352e',deflate('{"json":{"run":"req-463ebabe-dce8-4564-9771-f36f7ccb352e","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":"pre","duration_seconds":0.0,"uploads":0,"writes":1,"digest":"6084d9acad87f1dc","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"4"}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 1 (node-1.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 4","","Run req-463ebabe-dce8-4564-9771-f36f7ccb352e: all in sync."],"markdown":["## Run `req-463ebabe-dce8-4564-9771-f36f7ccb352e` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`","","### Node `1` (`node-1.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 4`"]}'));
INSERT INTO "run_reports" VALUES('req-ce37411c-bf36-4f6f-9ff6-336d672b67e5',deflate('{"json":{"run":"req-ce37411c-bf36-4f6f-9ff6-336d672b67e5","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":"main","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 1","","Run req-ce37411c-bf36-4f6f-9ff6-336d672b67e5: all in sync."],"markdown":["## Run `req-ce37411c-bf36-4f6f-9ff6-336d672b67e5` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-8a492edb-b0e0-485f-b4d1-b1bae40dad4c',deflate('{"json":{"run":"req-8a492edb-b0e0-485f-b4d1-b1bae40dad4c","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":"post","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 1","","Run req-8a492edb-b0e0-485f-b4d1-b1bae40dad4c: all in sync."],"markdown":["## Run `req-8a492edb-b0e0-485f-b4d1-b1bae40dad4c` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-d47c9ed4-cab0-43de-8ca5-3e8f544893a8',deflate('{"json":{"run":"req-d47c9ed4-cab0-43de-8ca5-3e8f544893a8","environment":5,"started_at":"2026-01-01T00:00:02+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 1","","Run req-d47c9ed4-cab0-43de-8ca5-3e8f544893a8: all in sync."],"markdown":["## Run `req-d47c9ed4-cab0-43de-8ca5-3e8f544893a8` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:02+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-661b19a2-1a20-415a-8880-2acef2c65c76',deflate('{"json":{"run":"req-661b19a2-1a20-415a-8880-2acef2c65c76","environment":5,"started_at":"2026-01-01T00:00:24+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"94b33474eae38fa6","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"4"}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[{"kind":"globals-input","key":["nova"],"message":"Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you"}],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 2 (node-2.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 4","","Warnings:","  Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you (node 2)","","Run req-661b19a2-1a20-415a-8880-2acef2c65c76: all in sync."],"markdown":["## Run `req-661b19a2-1a20-415a-8880-2acef2c65c76` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:24+00:00. Outcome `OK`: `all in sync.`","","### Node `2` (`node-2.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 4`","","### Warnings (1)","","- `Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you (node 2)`"]}'));
INSERT INTO "run_reports" VALUES('req-7be6308c-7917-4a81-aa28-9134d3576030',deflate('{"json":{"run":"req-7be6308c-7917-4a81-aa28-9134d3576030","environment":5,"started_at":"2026-01-01T00:00:24+00:00","stage":"pre","duration_seconds":0.0,"uploads":0,"writes":1,"digest":"94b33474eae38fa6","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"4"}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 2 (node-2.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 4","","Run req-7be6308c-7917-4a81-aa28-9134d3576030: all in sync."],"markdown":["## Run `req-7be6308c-7917-4a81-aa28-9134d3576030` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:24+00:00. Outcome `OK`: `all in sync.`","","### Node `2` (`node-2.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 4`"]}'));
INSERT INTO "run_reports" VALUES('req-58f208cc-6242-42c3-8d8e-fd08a5f2ae73',deflate('{"json":{"run":"req-58f208cc-6242-42c3-8d8e-fd08a5f2ae73","environment":5,"started_at":"2026-01-01T00:00:24+00:00","stage":"main","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 2","","Run req-58f208cc-6242-42c3-8d8e-fd08a5f2ae73: all in sync."],"markdown":["## Run `req-58f208cc-6242-42c3-8d8e-fd08a5f2ae73` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:24+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-28190fd3-0ca7-4430-a1f9-964343887998',deflate('{"json":{"run":"req-28190fd3-0ca7-4430-a1f9-964343887998","environment":5,"started_at":"2026-01-01T00:00:24+00:00","stage":"post","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 2","","Run req-28190fd3-0ca7-4430-a1f9-964343887998: all in sync."],"markdown":["## Run `req-28190fd3-0ca7-4430-a1f9-964343887998` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:24+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-36e90169-0e7d-41cd-9d0e-29afe187822c',deflate('{"json":{"run":"req-36e90169-0e7d-41cd-9d0e-29afe187822c","environment":5,"started_at":"2026-01-01T00:00:26+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 2","","Run req-36e90169-0e7d-41cd-9d0e-29afe187822c: all in sync."],"markdown":["## Run `req-36e90169-0e7d-41cd-9d0e-29afe187822c` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:26+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-2c9d94c3-d377-42bb-ae10-b9f869fcd92e',deflate('{"json":{"run":"req-2c9d94c3-d377-42bb-ae10-b9f869fcd92e","environment":5,"started_at":"2026-01-01T00:00:48+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"8f70708884d5c2de","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"3","fqdn":"node-3.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"4"}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[{"kind":"globals-input","key":["nova"],"message":"Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you"}],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 3 (node-3.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 4","","Warnings:","  Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you (node 3)","","Run req-2c9d94c3-d377-42bb-ae10-b9f869fcd92e: all in sync."],"markdown":["## Run `req-2c9d94c3-d377-42bb-ae10-b9f869fcd92e` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:48+00:00. Outcome `OK`: `all in sync.`","","### Node `3` (`node-3.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 4`","","### Warnings (1)","","- `Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you (node 3)`"]}'));
INSERT INTO "run_reports" VALUES('req-90f5a76c-e244-4ed1-857a-585eec91f98b',deflate('{"json":{"run":"req-90f5a76c-e244-4ed1-857a-585eec91f98b","environment":5,"started_at":"2026-01-01T00:00:48+00:00","stage":"pre","duration_seconds":0.0,"uploads":0,"writes":1,"digest":"8f70708884d5c2de","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"3","fqdn":"node-3.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"4"}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 3 (node-3.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 4","","Run req-90f5a76c-e244-4ed1-857a-585eec91f98b: all in sync."],"markdown":["## Run `req-90f5a76c-e244-4ed1-857a-585eec91f98b` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:48+00:00. Outcome `OK`: `all in sync.`","","### Node `3` (`node-3.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 4`"]}'));
INSERT INTO "run_reports" VALUES('req-587d5727-96cb-43ec-ade3-1e70962193d8',deflate('{"json":{"run":"req-587d5727-96cb-43ec-ade3-1e70962193d8","environment":5,"started_at":"2026-01-01T00:00:48+00:00","stage":"main","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"3","fqdn":"node-3.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 3","","Run req-587d5727-96cb-43ec-ade3-1e70962193d8: all in sync."],"markdown":["## Run `req-587d5727-96cb-43ec-ade3-1e70962193d8` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:48+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-70a2ca77-d9c8-447d-af40-b7a4489b8307',deflate('{"json":{"run":"req-70a2ca77-d9c8-447d-af40-b7a4489b8307","environment":5,"started_at":"2026-01-01T00:00:49+00:00","stage":"post","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"3","fqdn":"node-3.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 3","","Run req-70a2ca77-d9c8-447d-af40-b7a4489b8307: all in sync."],"markdown":["## Run `req-70a2ca77-d9c8-447d-af40-b7a4489b8307` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:49+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-8ada375c-6173-46a3-9ddc-2be58ead3803',deflate('{"json":{"run":"req-8ada375c-6173-46a3-9ddc-2be58ead3803","environment":5,"started_at":"2026-01-01T00:00:51+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"3","fqdn":"node-3.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 3","","Run req-8ada375c-6173-46a3-9ddc-2be58ead3803: all in sync."],"markdown":["## Run `req-8ada375c-6173-46a3-9ddc-2be58ead3803` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:51+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-e9bfb98a-91f7-4225-94a8-e8377bb2ae87',deflate('{"json":{"run":"req-e9bfb98a-91f7-4225-94a8-e8377bb2ae87","environment":5,"started_at":"2026-01-01T00:01:13+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"8a1bfeb1931f5c78","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"4","after":"999","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:01:13.200000Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[{"kind":"globals-input","key":["nova"],"message":"Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you"}],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 1 (node-1.example.com)","  astute.yaml: wrote","    ~ nova.port: 4 -> 999 (override for all nodes by alice)","","Warnings:","  Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you (node 1)","","Run req-e9bfb98a-91f7-4225-94a8-e8377bb2ae87: all in sync."],"markdown":["## Run `req-e9bfb98a-91f7-4225-94a8-e8377bb2ae87` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:01:13+00:00. Outcome `OK`: `all in sync.`","","### Node `1` (`node-1.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 4 -> 999 (override for all nodes by alice)`","","### Warnings (1)","","- `Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you (node 1)`"]}'));
INSERT INTO "run_reports" VALUES('req-778e1155-0115-49da-8dca-eac69ab540fe',deflate('{"json":{"run":"req-778e1155-0115-49da-8dca-eac69ab540fe","environment":5,"started_at":"2026-01-01T00:01:13+00:00","stage":"pre","duration_seconds":0.0,"uploads":0,"writes":1,"digest":"ccda3c0d6a5bb956","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"999","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:01:13.200000Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 1 (node-1.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 999 (override for all nodes by alice)","","Run req-778e1155-0115-49da-8dca-eac69ab540fe: all in sync."],"markdown":["## Run `req-778e1155-0115-49da-8dca-eac69ab540fe` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:01:13+00:00. Outcome `OK`: `all in sync.`","","### Node `1` (`node-1.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 999 (override for all nodes by alice)`"]}'));
INSERT INTO "run_reports" VALUES('req-b0aedce4-3cbc-45f6-af51-6d112a3d998a',deflate('{"json":{"run":"req-b0aedce4-3cbc-45f6-af51-6d112a3d998a","environment":5,"started_at":"2026-01-01T00:01:13+00:00","stage":"main","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 1","","Run req-b0aedce4-3cbc-45f6-af51-6d112a3d998a: all in sync."],"markdown":["## Run `req-b0aedce4-3cbc-45f6-af51-6d112a3d998a` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:01:13+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-6dd0fd9c-83e3-4bea-887e-684135564b46',deflate('{"json":{"run":"req-6dd0fd9c-83e3-4bea-887e-684135564b46","environment":5,"started_at":"2026-01-01T00:01:13+00:00","stage":"post","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 1","","Run req-6dd0fd9c-83e3-4bea-887e-684135564b46: all in sync."],"markdown":["## Run `req-6dd0fd9c-83e3-4bea-887e-684135564b46` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:01:13+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-7530e2dc-2512-4c36-b5a7-f39395b91ee6',deflate('{"json":{"run":"req-7530e2dc-2512-4c36-b5a7-f39395b91ee6","environment":5,"started_at":"2026-01-01T00:01:15+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 1","","Run req-7530e2dc-2512-4c36-b5a7-f39395b91ee6: all in sync."],"markdown":["## Run `req-7530e2dc-2512-4c36-b5a7-f39395b91ee6` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:01:15+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-9bc2ab90-9d3a-410e-9396-b2c92f5c74be',deflate('{"json":{"run":"req-9bc2ab90-9d3a-410e-9396-b2c92f5c74be","environment":5,"started_at":"2026-01-01T00:01:37+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"624c3f24f21a40e0","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"4","after":"999","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:01:13.200000Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[{"kind":"globals-input","key":["nova"],"message":"Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you"}],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 2 (node-2.example.com)","  astute.yaml: wrote","    ~ nova.port: 4 -> 999 (override for all nodes by alice)","","Warnings:","  Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you (node 2)","","Run req-9bc2ab90-9d3a-410e-9396-b2c92f5c74be: all in sync."],"markdown":["## Run `req-9bc2ab90-9d3a-410e-9396-b2c92f5c74be` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:01:37+00:00. Outcome `OK`: `all in sync.`","","### Node `2` (`node-2.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 4 -> 999 (override for all nodes by alice)`","","### Warnings (1)","","- `Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you (node 2)`"]}'));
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
INSERT INTO "runs" VALUES('req-a3767b2e-cda3-4628-8558-a162554768c9',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225600.0,'small',NULL,1767225600.0,'OK',0,3,6,0,0,'1ba577e4b72a0f6b',1114,1,NULL);
INSERT INTO "runs" VALUES('req-25e6304b-9914-4514-ba00-bae49d58bad3',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225600.0,'small',NULL,1767225600.0,'OK',0,1,0,1,0,'6084d9acad87f1dc',368,2,NULL);
INSERT INTO "runs" VALUES('req-463ebabe-dce8-4564-9771-f36f7ccb352e',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225600.0,'small','pre',1767225600.0,'OK',0,1,0,1,0,'6084d9acad87f1dc',368,3,4);
INSERT INTO "runs" VALUES('req-ce37411c-bf36-4f6f-9ff6-336d672b67e5',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225600.0,'small','main',1767225600.0,'OK',0,1,0,0,0,'ff3841ede285d12e',0,4,4);
INSERT INTO "runs" VALUES('req-8a492edb-b0e0-485f-b4d1-b1bae40dad4c',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225600.2,'small','post',1767225600.2,'OK',0,1,0,0,0,'ff3841ede285d12e',0,5,4);
INSERT INTO "runs" VALUES('req-d47c9ed4-cab0-43de-8ca5-3e8f544893a8',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225602.4,'small',NULL,1767225602.4,'OK',0,1,0,0,0,'ff3841ede285d12e',0,6,NULL);
INSERT INTO "runs" VALUES('req-661b19a2-1a20-415a-8880-2acef2c65c76',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225624.4,'small',NULL,1767225624.4,'OK',0,1,0,1,0,'94b33474eae38fa6',346,7,NULL);
INSERT INTO "runs" VALUES('req-7be6308c-7917-4a81-aa28-9134d3576030',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225624.4,'small','pre',1767225624.4,'OK',0,1,0,1,0,'94b33474eae38fa6',346,8,8);
INSERT INTO "runs" VALUES('req-58f208cc-6242-42c3-8d8e-fd08a5f2ae73',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225624.4,'small','main',1767225624.4,'OK',0,1,0,0,0,'ff3841ede285d12e',0,9,8);
INSERT INTO "runs" VALUES('req-28190fd3-0ca7-4430-a1f9-964343887998',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225624.6,'small','post',1767225624.6,'OK',0,1,0,0,0,'ff3841ede285d12e',0,10,8);
INSERT INTO "runs" VALUES('req-36e90169-0e7d-41cd-9d0e-29afe187822c',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225626.8,'small',NULL,1767225626.8,'OK',0,1,0,0,0,'ff3841ede285d12e',0,11,NULL);
INSERT INTO "runs" VALUES('req-2c9d94c3-d377-42bb-ae10-b9f869fcd92e',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225648.8,'small',NULL,1767225648.8,'OK',0,1,0,1,0,'8f70708884d5c2de',346,12,NULL);
INSERT INTO "runs" VALUES('req-90f5a76c-e244-4ed1-857a-585eec91f98b',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225648.8,'small','pre',1767225648.8,'OK',0,1,0,1,0,'8f70708884d5c2de',346,13,12);
INSERT INTO "runs" VALUES('req-587d5727-96cb-43ec-ade3-1e70962193d8',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225648.8,'small','main',1767225648.8,'OK',0,1,0,0,0,'ff3841ede285d12e',0,14,12);
INSERT INTO "runs" VALUES('req-70a2ca77-d9c8-447d-af40-b7a4489b8307',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225649.0,'small','post',1767225649.0,'OK',0,1,0,0,0,'ff3841ede285d12e',0,15,12);
INSERT INTO "runs" VALUES('req-8ada375c-6173-46a3-9ddc-2be58ead3803',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225651.2,'small',NULL,1767225651.2,'OK',0,1,0,0,0,'ff3841ede285d12e',0,16,NULL);
INSERT INTO "runs" VALUES('req-e9bfb98a-91f7-4225-94a8-e8377bb2ae87',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225673.2,'small',NULL,1767225673.2,'OK',0,1,0,1,0,'8a1bfeb1931f5c78',370,17,NULL);
INSERT INTO "runs" VALUES('req-778e1155-0115-49da-8dca-eac69ab540fe',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225673.2,'small','pre',1767225673.2,'OK',0,1,0,1,0,'ccda3c0d6a5bb956',370,18,16);
INSERT INTO "runs" VALUES('req-b0aedce4-3cbc-45f6-af51-6d112a3d998a',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225673.2,'small','main',1767225673.2,'OK',0,1,0,0,0,'ff3841ede285d12e',0,19,16);
INSERT INTO "runs" VALUES('req-6dd0fd9c-83e3-4bea-887e-684135564b46',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225673.4,'small','post',1767225673.4,'OK',0,1,0,0,0,'ff3841ede285d12e',0,20,16);
INSERT INTO "runs" VALUES('req-7530e2dc-2512-4c36-b5a7-f39395b91ee6',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225675.6,'small',NULL,1767225675.6,'OK',0,1,0,0,0,'ff3841ede285d12e',0,21,NULL);
INSERT INTO "runs" VALUES('req-9bc2ab90-9d3a-410e-9396-b2c92f5c74be',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225697.6,'small',NULL,1767225697.6,'OK',0,1,0,1,0,'624c3f24f21a40e0',348,22,NULL);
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
INSERT INTO "tenant_audit" VALUES(1,1767225600000000,'admin','','create','alice','run','req-0ef4367f-4ef5-49a8-9172-24d581b00c8e','{"metadata": {}}');
INSERT INTO "tenant_audit" VALUES(2,1767225600000000,'admin','environments/5','home','alice','run','req-0ef4367f-4ef5-49a8-9172-24d581b00c8e','{}');
INSERT INTO "tenant_audit" VALUES(3,1767225600000000,'admin','environments/5','own','alice','run','req-0ef4367f-4ef5-49a8-9172-24d581b00c8e','{"data_sources": ["astute", "globals", "override/node"]}');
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
INSERT INTO "tenant_holdings" VALUES(1,1,5,1,3,1,1,0,'build','1 of 3 data sources: BUILD; astute (nodes 1, 2: changes are waiting for a sync; changes are held until a rollout succeeds)',62,50,1767225600000000,1767225600000000,0);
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
INSERT INTO "tenant_resources" VALUES(1,1,5,'override/node',1,3,NULL,NULL,NULL,45,45,1767225600000000,1767225697600000,0);
INSERT INTO "tenant_resources" VALUES(2,1,5,'globals',2,3,NULL,'active',NULL,45,45,1767225600000000,1767225697600000,0);
INSERT INTO "tenant_resources" VALUES(3,1,5,'astute',3,3,NULL,'build','nodes 1, 2: changes are waiting for a sync; changes are held until a rollout succeeds',60,8,1767225600000000,1767225600000000,0);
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
INSERT INTO "tenants" VALUES(1,'admin','{}',1,3,1,1,0,'build','1 of 3 data sources: BUILD; astute in environment 5 (nodes 1, 2: changes are waiting for a sync; changes are held until a rollout succeeds)',62,50,1767225600000000,1767225600000000,NULL,NULL,NULL,0);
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
INSERT INTO "tracked_nodes" VALUES(5,'1',X'7B226B657973223A5B7B226B6579223A5B226E6F7661225D2C22646967657374223A22626233616562323134643164343433326136653633396235222C227374617465223A226465706C6F796564222C2273696E6365223A31372C226F7074696F6E73223A5B5D2C2264726F707065645F6F7074696F6E73223A5B5D2C226B6570745F6F7074696F6E73223A5B5D2C22666F726D65725F646967657374223A22626233616562323134643164343433326136653633396235222C22726561645F64696765737473223A5B22626233616562323134643164343433326136653633396235225D2C22646174615F736F7572636573223A5B22617374757465225D7D2C7B226B6579223A5B226E6F7661222C22706F7274225D2C22646967657374223A22653935343131666632633134653632343863613130336332222C227374617465223A226465706C6F796564222C2273696E6365223A31372C226F7074696F6E73223A5B5D2C2264726F707065645F6F7074696F6E73223A5B5D2C226B6570745F6F7074696F6E73223A5B5D2C22726561645F64696765737473223A5B22653935343131666632633134653632343863613130336332225D2C22646174615F736F7572636573223A5B22617374757465225D7D5D2C2269735F726573746F726564223A66616C73652C22636865636B223A7B2270656E64696E67223A5B5B22776F726B657273225D5D2C22756E747261636B6564223A5B5D2C2270656E64696E675F736F7572636573223A5B5B5B22776F726B657273225D2C22617374757465225D5D7D2C22756E776174636865645F6964223A31372C22696E70757473223A5B5B5B5D2C22386633616336393963343030623761616466373136636562222C66616C73655D2C5B5B226E6F7661225D2C22356532323934356461343661323339386632353335623762222C66616C73655D2C5B5B226E6F7661222C22706F7274225D2C22646461326533353938653936633133386530626162383237222C66616C73655D2C5B5B22776F726B657273225D2C22333332346630643065643936303739363836613432353130222C747275655D5D2C2269735F6E6577223A66616C73652C2266697273745F6465706C6F796D656E745F6964223A6E756C6C2C22756E7665726966696564223A6E756C6C2C226578706972696573223A5B5D7D',1244333679,1,0,2,0,0,0);
INSERT INTO "tracked_nodes" VALUES(5,'2',X'7B226B657973223A5B7B226B6579223A5B226E6F7661225D2C22646967657374223A22626233616562323134643164343433326136653633396235222C227374617465223A226E6F74206465706C6F796564222C2273696E6365223A31372C226F7074696F6E73223A5B5D2C2264726F707065645F6F7074696F6E73223A5B5D2C226B6570745F6F7074696F6E73223A5B5D2C22666F726D65725F646967657374223A22626233616562323134643164343433326136653633396235222C22726561645F64696765737473223A5B5D2C22646174615F736F7572636573223A5B22617374757465225D7D2C7B226B6579223A5B226E6F7661222C22706F7274225D2C22646967657374223A22653935343131666632633134653632343863613130336332222C227374617465223A226E6F74206465706C6F796564222C2273696E6365223A31372C226F7074696F6E73223A5B5D2C2264726F707065645F6F7074696F6E73223A5B5D2C226B6570745F6F7074696F6E73223A5B5D2C22726561645F64696765737473223A5B5D2C22646174615F736F7572636573223A5B22617374757465225D7D5D2C2269735F726573746F726564223A66616C73652C22636865636B223A7B2270656E64696E67223A5B5B226E6F7661225D2C5B226E6F7661222C22706F7274225D5D2C22756E747261636B6564223A5B5D2C2270656E64696E675F736F7572636573223A5B5B5B226E6F7661225D2C22617374757465225D2C5B5B226E6F7661222C22706F7274225D2C22617374757465225D5D7D2C22756E776174636865645F6964223A31372C22696E70757473223A5B5B5B5D2C22393066303362643233663561356465336636383061636234222C66616C73655D2C5B5B226E6F7661225D2C22633765313437633830663937343663666635333837373664222C66616C73655D2C5B5B226E6F7661222C22706F7274225D2C22666461623764653630323033323666343966663838366465222C66616C73655D5D2C2269735F6E6577223A66616C73652C22756E7665726966696564223A6E756C6C2C226578706972696573223A5B5D7D',1484441733,2,0,0,0,0,0);
INSERT INTO "tracked_nodes" VALUES(5,'3',X'7B226B657973223A5B7B226B6579223A5B226E6F7661225D2C22646967657374223A22626233616562323134643164343433326136653633396235222C227374617465223A226465706C6F796564222C2273696E6365223A31372C226F7074696F6E73223A5B5D2C2264726F707065645F6F7074696F6E73223A5B5D2C226B6570745F6F7074696F6E73223A5B5D2C22726561645F64696765737473223A5B22626233616562323134643164343433326136653633396235225D2C22646174615F736F7572636573223A5B22617374757465225D7D5D2C2269735F726573746F726564223A66616C73652C22636865636B223A7B2270656E64696E67223A5B5D2C22756E747261636B6564223A5B5D2C2270656E64696E675F736F7572636573223A5B5D7D2C22756E776174636865645F6964223A31332C22696E70757473223A5B5B5B5D2C22393066303362643233663561356465336636383061636234222C66616C73655D2C5B5B226E6F7661225D2C22346235306236643430616265376230336137316636663565222C66616C73655D2C5B5B226E6F7661222C22706F7274225D2C22356435366561653830663636646534373437653834653332222C66616C73655D5D2C2269735F6E6577223A66616C73652C22756E7665726966696564223A6E756C6C2C226578706972696573223A5B5D7D',733165653,0,0,1,0,0,0);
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
