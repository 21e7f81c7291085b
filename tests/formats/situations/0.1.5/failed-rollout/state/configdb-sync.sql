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
INSERT INTO "findings" VALUES('a2d4841b48fbaf0eaef226b400d13867',5,'rollout-unfinished','','','','nova.port','the change of nova.port is held until a rollout succeeds; if no rollout is running, continue with `configdb-sync deploy`',1,1767225673.2,1767225673.4,1767225721.8,NULL);
INSERT INTO "findings" VALUES('4c1dfe9ca9c1d0120841f9f747ff8bc7',5,'value-failed','','','','nova.port','nova.port = 999 failed on node 2 at 2026-01-01 00:02 UTC (the task logging failed)',1,1767225721.8,1767225721.8,NULL,1);
CREATE TABLE fingerprints (
	source TEXT NOT NULL, 
	environment INTEGER NOT NULL, 
	node TEXT NOT NULL, 
	body BLOB NOT NULL, 
	CONSTRAINT pk_fingerprints PRIMARY KEY (source, environment, node)
);
INSERT INTO "fingerprints" VALUES('directory:@NODES@',5,'3',deflate('{"state":"cf1a6d72b3648513a87d2c8eefde78cc221fb0ae72a174540eb32edf96e1f8ea","node":{"id":"3","levels":[["nodes","3"]],"fqdn":"node-3.example.com","name":null,"roles":["compute"]},"rules_digest":"4fddae0b8f7b986726ad45f08363a1a88df60cb45e65b65865e10282d2898eea","unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"required_sources":["override/node","globals","astute"],"warnings":[],"keys_digest":"e2d76d78840f04559b1bb3abe4dde7bc0bc1ead9db590f699535fb53e9dc8a05"}'));
INSERT INTO "fingerprints" VALUES('directory:@NODES@',5,'1',deflate('{"state":"fe56aa8ca74396111ce31764e8802264b0638cfc8e0a7abc8bcbe3867b9bd0ee","node":{"id":"1","levels":[["nodes","1"]],"fqdn":"node-1.example.com","name":null,"roles":["primary-controller","rabbitmq","database","keystone","neutron"]},"rules_digest":"e6c6feef829898ef4f6de59e5d335991a196e5b57421202dd37cc2f912d4d6da","unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"required_sources":["override/node","globals","astute"],"warnings":[],"keys_digest":"3138b7678deb6795e1bd755387c70397156632efb90b7345285b9ea67c0987e5"}'));
INSERT INTO "fingerprints" VALUES('directory:@NODES@',5,'2',deflate('{"state":"412c5fb7945f8f12c34a4e2fd7c5c7a89c0053c212b1c376a11b1ad2d73e4b9c","node":{"id":"2","levels":[["nodes","2"]],"fqdn":"node-2.example.com","name":null,"roles":["compute"]},"rules_digest":"628f354bea288815ed3d01860a6ff60bab5798f1599c7ec2495f809f0a87a740","unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"required_sources":["override/node","globals","astute"],"warnings":[{"kind":"failed","key":["nova","port"],"message":"the change of nova.port is held, because it failed on node 2 at 2026-01-01 00:02 UTC (the task logging failed); correct the change, or try it again with `configdb-sync deploy --retry`","scope":[],"data_source":null}],"keys_digest":"e2d76d78840f04559b1bb3abe4dde7bc0bc1ead9db590f699535fb53e9dc8a05"}'));
INSERT INTO "fingerprints" VALUES('',5,'',deflate('{"revision":{"writes":62,"last_write":62,"own_writes":0},"counted_at":"0001-01-01T00:00:00Z"}'));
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
INSERT INTO "nodes" VALUES('directory:@NODES@',5,'1','node-1.example.com','req-538435d1-f27f-4603-9061-9dd923d052af',0,0);
INSERT INTO "nodes" VALUES('directory:@NODES@',5,'2','node-2.example.com','req-538435d1-f27f-4603-9061-9dd923d052af',0,0);
INSERT INTO "nodes" VALUES('directory:@NODES@',5,'3','node-3.example.com','req-538435d1-f27f-4603-9061-9dd923d052af',0,0);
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
INSERT INTO "override_versions" VALUES(5,15,deflate('{"digests":[[["nova","port"],"e95411ff2c14e6248ca103c2"]],"copies":{"node_ids":[],"rules":[{"scope":{"kind":"all","name":""},"key":["nova","port"],"value":999,"remove":false,"data_source":null,"reason":null,"author":"alice","created_at":"2026-01-01T00:01:13.200000Z","expires_at":null,"manager":null,"sensitive":false}],"raw":[],"raw_digests":[]}}'));
INSERT INTO "override_versions" VALUES(5,16,deflate('{"digests":[[["nova","port"],"c2c3a3daa15bca8f511cc358"]],"copies":{"node_ids":[],"rules":[{"scope":{"kind":"all","name":""},"key":["nova","port"],"value":4,"remove":false,"data_source":null,"reason":null,"author":"alice","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":false}],"raw":[],"raw_digests":[]}}'));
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
INSERT INTO "records" VALUES('directory:@NODES@',5,'1','globals',deflate('{"values_digest":"668958a009bddea20e57cbee891ab55cf0f77a145d23c0577d24a917cc5a49bd","file_digests":["1a1dca7d14c758375cfc334c4edbd52f2145709d139d49b4d40bf67ea14c64a1"],"overridden":{},"original_texts":{},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"d576685cb3f5a5a5"}'),'req-538435d1-f27f-4603-9061-9dd923d052af',1);
INSERT INTO "records" VALUES('directory:@NODES@',5,'2','globals',deflate('{"values_digest":"668958a009bddea20e57cbee891ab55cf0f77a145d23c0577d24a917cc5a49bd","file_digests":["1a1dca7d14c758375cfc334c4edbd52f2145709d139d49b4d40bf67ea14c64a1"],"overridden":{},"original_texts":{},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"d576685cb3f5a5a5"}'),'req-538435d1-f27f-4603-9061-9dd923d052af',2);
INSERT INTO "records" VALUES('directory:@NODES@',5,'3','globals',deflate('{"values_digest":"668958a009bddea20e57cbee891ab55cf0f77a145d23c0577d24a917cc5a49bd","file_digests":["1a1dca7d14c758375cfc334c4edbd52f2145709d139d49b4d40bf67ea14c64a1"],"overridden":{},"original_texts":{},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"d576685cb3f5a5a5"}'),'req-538435d1-f27f-4603-9061-9dd923d052af',3);
INSERT INTO "records" VALUES('directory:@NODES@',5,'3','astute',deflate('{"values_digest":"01f84a30f464847228950c7f5ac262ba50097346a66626e1eb68d32a7fa9b16f","file_digests":["9eb9b6e4a92b35e5c89cbfdd83e788489088f835e73806ba7bc96cacb4c38680"],"overridden":{"nova":{"node_value":[{"db_password":"old","port":1}],"written_values":[[{"db_password":"old","port":4}]]}},"original_texts":{"nova":["nova:\n  db_password: old\n  port: 1","5a62a505637aae0564cdcd5b9f1422743c7dc91978d28718202fff1281890fa3"]},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"3ae501300ad52fa3"}'),'req-633b9f31-6ef0-478d-a9ac-2a29a2234d42',15);
INSERT INTO "records" VALUES('directory:@NODES@',5,'1','astute',deflate('{"values_digest":"6a9e126d75ea99d445a5c8ab43a14027aa2a8b517ca5580b613a37250ac722b0","file_digests":["2d0f567d10ab90d7805cee7f3097d997d443e9b2c9eec9804bd15c92c1ff3e2f"],"overridden":{"nova":{"node_value":[{"db_password":"old","port":1}],"written_values":[[{"db_password":"old","port":999}]]}},"original_texts":{"nova":["nova:\n  db_password: old\n  port: 1","21d886916d3a4c2298011b9fe1dd2b194b278a4e56e94b4f670828a450c252fd"]},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"289b5abd5d489703"}'),'req-d1ed9775-1a2b-4721-881b-57c465d6d94d',19);
INSERT INTO "records" VALUES('directory:@NODES@',5,'2','astute',deflate('{"values_digest":"76f2ea89e7ab4de791596ece48d4adfefab87b12b608df2de0175a7292092ff4","file_digests":["3e7eec674065f2c82347907dd7eb8f40b5f9ec04650a7a653f4d9147e9f73043"],"overridden":{"nova":{"node_value":[{"db_password":"old","port":1}],"written_values":[[{"db_password":"old","port":4}]]}},"original_texts":{"nova":["nova:\n  db_password: old\n  port: 1","5a62a505637aae0564cdcd5b9f1422743c7dc91978d28718202fff1281890fa3"]},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"b044dbd6a825a647"}'),'req-076984b8-7327-4bb1-94c3-daa906200e16',25);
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
INSERT INTO "run_nodes" VALUES('req-538435d1-f27f-4603-9061-9dd923d052af','1','done',2,0,0);
INSERT INTO "run_nodes" VALUES('req-538435d1-f27f-4603-9061-9dd923d052af','2','done',2,0,0);
INSERT INTO "run_nodes" VALUES('req-538435d1-f27f-4603-9061-9dd923d052af','3','done',2,0,0);
INSERT INTO "run_nodes" VALUES('req-1a27edd6-b1bd-4b02-aa9f-91c09ada5a09','1','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-f0a16882-a8b6-402b-ba22-6dcf06ee9425','1','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-d6803bfc-cdb3-4c16-8180-79a47ec6e9c4','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-4fe4e140-dcc4-479e-b2ba-dbd30b53cb3f','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-9771ce7d-da23-4125-a4ab-6bf010b47647','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-8dd01bbd-c187-4ad0-9639-1985fe752d47','2','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-68ac3c3b-6c5c-419a-9e57-adbcba8587f7','2','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-4eb83b63-b61a-457b-a26e-ce3b1434a5cc','2','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-f384d154-4a9a-4565-be56-86f64264f3bb','2','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-19703959-e656-4ef8-9c1d-a3deb74735bd','2','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-7519f2d4-1560-4f00-8217-a74746f7d312','3','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-633b9f31-6ef0-478d-a9ac-2a29a2234d42','3','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-008ebb25-7c92-4562-ba98-da6276995330','3','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-c099ac77-16ad-4c3c-935f-b268238c9448','3','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-36d7147e-970b-4d12-98b1-ed7273ea32d0','3','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-5ec28fc0-f75b-4cf8-a229-4852a94ef8ea','1','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-d1ed9775-1a2b-4721-881b-57c465d6d94d','1','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-72bba209-c5a7-42c3-9dcf-81ec553ae4e0','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-78017e15-661c-4dfd-8cfd-157cbc9c99cb','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-538dcfa6-19b1-43cb-a2ef-25a4db872291','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-f38f67cd-4b87-4105-bbae-5af6d19dd567','2','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-3edb2bf8-1af4-4470-9e17-1be888765ed8','2','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-90b14787-ade7-4d82-8f7f-35673eea4ed9','2','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-8ca459eb-23ff-4772-827b-799e5d5b09b8','2','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-076984b8-7327-4bb1-94c3-daa906200e16','2','done',0,1,0);
CREATE TABLE run_reports (
	run TEXT NOT NULL, 
	body BLOB NOT NULL, 
	CONSTRAINT pk_run_reports PRIMARY KEY (run)
);
INSERT INTO "run_reports" VALUES('req-538435d1-f27f-4603-9061-9dd923d052af',deflate('{"json":{"run":"req-538435d1-f27f-4603-9061-9dd923d052af","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":null,"duration_seconds":0.0,"uploads":6,"writes":0,"digest":"1ba577e4b72a0f6b","unsafe_digest":null,"environment_change":{"creates_environment":true,"component":"admin/5","data_sources":["astute","globals","override/node"]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[{"data_source":"globals","file":"globals.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["debug"],"before":null,"after":"false"},{"key":["neutron_config"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]},{"data_source":"astute","file":"astute.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["uid"],"before":null,"after":"\"1\""},{"key":["fqdn"],"before":null,"after":"\"node-1.example.com\""},{"key":["user_node_name"],"before":null,"after":"\"Server 1\""},{"key":["deployment_id"],"before":null,"after":"5"},{"key":["role"],"before":null,"after":"\"primary-controller\""},{"key":["roles"],"before":null,"after":"[\"primary-controller\"]"},{"key":["workers"],"before":null,"after":"2"},{"key":["nova"],"before":null,"after":"{2 keys}"},{"key":["debug"],"before":null,"after":"false"},{"key":["external_ntp"],"before":null,"after":"\"a\""},{"key":["use_cow_images"],"before":null,"after":"true"},{"key":["quantum_settings"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":["globals","astute"],"written_sources":[]},{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"globals","file":"globals.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["debug"],"before":null,"after":"false"},{"key":["neutron_config"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]},{"data_source":"astute","file":"astute.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["uid"],"before":null,"after":"\"2\""},{"key":["fqdn"],"before":null,"after":"\"node-2.example.com\""},{"key":["user_node_name"],"before":null,"after":"\"Server 2\""},{"key":["deployment_id"],"before":null,"after":"5"},{"key":["role"],"before":null,"after":"\"compute\""},{"key":["roles"],"before":null,"after":"[\"compute\"]"},{"key":["workers"],"before":null,"after":"2"},{"key":["nova"],"before":null,"after":"{2 keys}"},{"key":["debug"],"before":null,"after":"false"},{"key":["external_ntp"],"before":null,"after":"\"a\""},{"key":["use_cow_images"],"before":null,"after":"true"},{"key":["quantum_settings"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":["globals","astute"],"written_sources":[]},{"node":"3","fqdn":"node-3.example.com","documents":[{"data_source":"globals","file":"globals.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["debug"],"before":null,"after":"false"},{"key":["neutron_config"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]},{"data_source":"astute","file":"astute.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["uid"],"before":null,"after":"\"3\""},{"key":["fqdn"],"before":null,"after":"\"node-3.example.com\""},{"key":["user_node_name"],"before":null,"after":"\"Server 3\""},{"key":["deployment_id"],"before":null,"after":"5"},{"key":["role"],"before":null,"after":"\"compute\""},{"key":["roles"],"before":null,"after":"[\"compute\"]"},{"key":["workers"],"before":null,"after":"2"},{"key":["nova"],"before":null,"after":"{2 keys}"},{"key":["debug"],"before":null,"after":"false"},{"key":["external_ntp"],"before":null,"after":"\"a\""},{"key":["use_cow_images"],"before":null,"after":"true"},{"key":["quantum_settings"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":["globals","astute"],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 3 nodes, 6 documents uploaded, 0 files written in 0.0 s","ConfigDB: created environment, component admin/5, data sources astute, globals, override/node","","node 1 (node-1.example.com)","  globals: uploaded 2 keys (first upload)","  astute: uploaded 12 keys (first upload)","","node 2 (node-2.example.com)","  globals: uploaded 2 keys (first upload)","  astute: uploaded 12 keys (first upload)","","node 3 (node-3.example.com)","  globals: uploaded 2 keys (first upload)","  astute: uploaded 12 keys (first upload)","","Run req-538435d1-f27f-4603-9061-9dd923d052af: all in sync."],"markdown":["## Run `req-538435d1-f27f-4603-9061-9dd923d052af` on environment 5","","3 nodes, 6 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`","","Creates the environment in ConfigDB: data sources `astute`, `globals`, `override/node` in component `admin/5`","","### Node `1` (`node-1.example.com`)","","- `globals`: upload 2 keys (first upload)","- `astute`: upload 12 keys (first upload)","","### Node `2` (`node-2.example.com`)","","- `globals`: upload 2 keys (first upload)","- `astute`: upload 12 keys (first upload)","","### Node `3` (`node-3.example.com`)","","- `globals`: upload 2 keys (first upload)","- `astute`: upload 12 keys (first upload)"]}'));
INSERT INTO "run_reports" VALUES('req-1a27edd6-b1bd-4b02-aa9f-91c09ada5a09',deflate('{"json":{"run":"req-1a27edd6-b1bd-4b02-aa9f-91c09ada5a09","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"6084d9acad87f1dc","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"4","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 1 (node-1.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 4 (override for all nodes by alice)","","Run req-1a27edd6-b1bd-4b02-aa9f-91c09ada5a09: all in sync."],"markdown":["## Run `req-1a27edd6-b1bd-4b02-aa9f-91c09ada5a09` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`","","### Node `1` (`node-1.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 4 (override for all nodes by alice)`"]}'));
INSERT INTO "run_reports" VALUES('req-f0a16882-a8b6-402b-ba22-6dcf06ee9425',deflate('{"json":{"run":"req-f0a16882-a8b6-402b-ba22-6dcf06ee9425","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":"pre","duration_seconds":0.0,"uploads":0,"writes":1,"digest":"6084d9acad87f1dc","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"4","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 1 (node-1.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 4 (override for all nodes by alice)","","Run req-f0a16882-a8b6-402b-ba22-6dcf06ee9425: all in sync."],"markdown":["## Run `req-f0a16882-a8b6-402b-ba22-6dcf06ee9425` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`","","### Node `1` (`node-1.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 4 (override for all nodes by alice)`"]}'));
INSERT INTO "run_reports" VALUES('req-d6803bfc-cdb3-4c16-8180-79a47ec6e9c4',deflate('{"json":{"run":"req-d6803bfc-cdb3-4c16-8180-79a47ec6e9c4","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":"main","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 1","","Run req-d6803bfc-cdb3-4c16-8180-79a47ec6e9c4: all in sync."],"markdown":["## Run `req-d6803bfc-cdb3-4c16-8180-79a47ec6e9c4` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-4fe4e140-dcc4-479e-b2ba-dbd30b53cb3f',deflate('{"json":{"run":"req-4fe4e140-dcc4-479e-b2ba-dbd30b53cb3f","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":"post","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 1","","Run req-4fe4e140-dcc4-479e-b2ba-dbd30b53cb3f: all in sync."],"markdown":["## Run `req-4fe4e140-dcc4-479e-b2ba-dbd30b53cb3f` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-9771ce7d-da23-4125-a4ab-6bf010b47647',deflate('{"json":{"run":"req-9771ce7d-da23-4125-a4ab-6bf010b47647","environment":5,"started_at":"2026-01-01T00:00:02+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 1","","Run req-9771ce7d-da23-4125-a4ab-6bf010b47647: all in sync."],"markdown":["## Run `req-9771ce7d-da23-4125-a4ab-6bf010b47647` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:02+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-8dd01bbd-c187-4ad0-9639-1985fe752d47',deflate('{"json":{"run":"req-8dd01bbd-c187-4ad0-9639-1985fe752d47","environment":5,"started_at":"2026-01-01T00:00:24+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"94b33474eae38fa6","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"4","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 2 (node-2.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 4 (override for all nodes by alice)","","Run req-8dd01bbd-c187-4ad0-9639-1985fe752d47: all in sync."],"markdown":["## Run `req-8dd01bbd-c187-4ad0-9639-1985fe752d47` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:24+00:00. Outcome `OK`: `all in sync.`","","### Node `2` (`node-2.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 4 (override for all nodes by alice)`"]}'));
INSERT INTO "run_reports" VALUES('req-68ac3c3b-6c5c-419a-9e57-adbcba8587f7',deflate('{"json":{"run":"req-68ac3c3b-6c5c-419a-9e57-adbcba8587f7","environment":5,"started_at":"2026-01-01T00:00:24+00:00","stage":"pre","duration_seconds":0.0,"uploads":0,"writes":1,"digest":"94b33474eae38fa6","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"4","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 2 (node-2.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 4 (override for all nodes by alice)","","Run req-68ac3c3b-6c5c-419a-9e57-adbcba8587f7: all in sync."],"markdown":["## Run `req-68ac3c3b-6c5c-419a-9e57-adbcba8587f7` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:24+00:00. Outcome `OK`: `all in sync.`","","### Node `2` (`node-2.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 4 (override for all nodes by alice)`"]}'));
INSERT INTO "run_reports" VALUES('req-4eb83b63-b61a-457b-a26e-ce3b1434a5cc',deflate('{"json":{"run":"req-4eb83b63-b61a-457b-a26e-ce3b1434a5cc","environment":5,"started_at":"2026-01-01T00:00:24+00:00","stage":"main","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 2","","Run req-4eb83b63-b61a-457b-a26e-ce3b1434a5cc: all in sync."],"markdown":["## Run `req-4eb83b63-b61a-457b-a26e-ce3b1434a5cc` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:24+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-f384d154-4a9a-4565-be56-86f64264f3bb',deflate('{"json":{"run":"req-f384d154-4a9a-4565-be56-86f64264f3bb","environment":5,"started_at":"2026-01-01T00:00:24+00:00","stage":"post","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 2","","Run req-f384d154-4a9a-4565-be56-86f64264f3bb: all in sync."],"markdown":["## Run `req-f384d154-4a9a-4565-be56-86f64264f3bb` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:24+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-19703959-e656-4ef8-9c1d-a3deb74735bd',deflate('{"json":{"run":"req-19703959-e656-4ef8-9c1d-a3deb74735bd","environment":5,"started_at":"2026-01-01T00:00:26+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 2","","Run req-19703959-e656-4ef8-9c1d-a3deb74735bd: all in sync."],"markdown":["## Run `req-19703959-e656-4ef8-9c1d-a3deb74735bd` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:26+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-7519f2d4-1560-4f00-8217-a74746f7d312',deflate('{"json":{"run":"req-7519f2d4-1560-4f00-8217-a74746f7d312","environment":5,"started_at":"2026-01-01T00:00:48+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"8f70708884d5c2de","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"3","fqdn":"node-3.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"4","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 3 (node-3.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 4 (override for all nodes by alice)","","Run req-7519f2d4-1560-4f00-8217-a74746f7d312: all in sync."],"markdown":["## Run `req-7519f2d4-1560-4f00-8217-a74746f7d312` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:48+00:00. Outcome `OK`: `all in sync.`","","### Node `3` (`node-3.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 4 (override for all nodes by alice)`"]}'));
INSERT INTO "run_reports" VALUES('req-633b9f31-6ef0-478d-a9ac-2a29a2234d42',deflate('{"json":{"run":"req-633b9f31-6ef0-478d-a9ac-2a29a2234d42","environment":5,"started_at":"2026-01-01T00:00:48+00:00","stage":"pre","duration_seconds":0.0,"uploads":0,"writes":1,"digest":"8f70708884d5c2de","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"3","fqdn":"node-3.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"4","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 3 (node-3.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 4 (override for all nodes by alice)","","Run req-633b9f31-6ef0-478d-a9ac-2a29a2234d42: all in sync."],"markdown":["## Run `req-633b9f31-6ef0-478d-a9ac-2a29a2234d42` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:48+00:00. Outcome `OK`: `all in sync.`","","### Node `3` (`node-3.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 4 (override for all nodes by alice)`"]}'));
INSERT INTO "run_reports" VALUES('req-008ebb25-7c92-4562-ba98-da6276995330',deflate('{"json":{"run":"req-008ebb25-7c92-4562-ba98-da6276995330","environment":5,"started_at":"2026-01-01T00:00:48+00:00","stage":"main","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"3","fqdn":"node-3.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 3","","Run req-008ebb25-7c92-4562-ba98-da6276995330: all in sync."],"markdown":["## Run `req-008ebb25-7c92-4562-ba98-da6276995330` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:48+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-c099ac77-16ad-4c3c-935f-b268238c9448',deflate('{"json":{"run":"req-c099ac77-16ad-4c3c-935f-b268238c9448","environment":5,"started_at":"2026-01-01T00:00:49+00:00","stage":"post","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"3","fqdn":"node-3.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 3","","Run req-c099ac77-16ad-4c3c-935f-b268238c9448: all in sync."],"markdown":["## Run `req-c099ac77-16ad-4c3c-935f-b268238c9448` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:49+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-36d7147e-970b-4d12-98b1-ed7273ea32d0',deflate('{"json":{"run":"req-36d7147e-970b-4d12-98b1-ed7273ea32d0","environment":5,"started_at":"2026-01-01T00:00:51+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"3","fqdn":"node-3.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 3","","Run req-36d7147e-970b-4d12-98b1-ed7273ea32d0: all in sync."],"markdown":["## Run `req-36d7147e-970b-4d12-98b1-ed7273ea32d0` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:51+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-5ec28fc0-f75b-4cf8-a229-4852a94ef8ea',deflate('{"json":{"run":"req-5ec28fc0-f75b-4cf8-a229-4852a94ef8ea","environment":5,"started_at":"2026-01-01T00:01:13+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"2e143523a059d3cc","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"4","after":"999","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:01:13.200000Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 1 (node-1.example.com)","  astute.yaml: wrote","    ~ nova.port: 4 -> 999 (override for all nodes by alice)","","Run req-5ec28fc0-f75b-4cf8-a229-4852a94ef8ea: all in sync."],"markdown":["## Run `req-5ec28fc0-f75b-4cf8-a229-4852a94ef8ea` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:01:13+00:00. Outcome `OK`: `all in sync.`","","### Node `1` (`node-1.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 4 -> 999 (override for all nodes by alice)`"]}'));
INSERT INTO "run_reports" VALUES('req-d1ed9775-1a2b-4721-881b-57c465d6d94d',deflate('{"json":{"run":"req-d1ed9775-1a2b-4721-881b-57c465d6d94d","environment":5,"started_at":"2026-01-01T00:01:13+00:00","stage":"pre","duration_seconds":0.0,"uploads":0,"writes":1,"digest":"ccda3c0d6a5bb956","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"999","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:01:13.200000Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 1 (node-1.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 999 (override for all nodes by alice)","","Run req-d1ed9775-1a2b-4721-881b-57c465d6d94d: all in sync."],"markdown":["## Run `req-d1ed9775-1a2b-4721-881b-57c465d6d94d` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:01:13+00:00. Outcome `OK`: `all in sync.`","","### Node `1` (`node-1.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 999 (override for all nodes by alice)`"]}'));
INSERT INTO "run_reports" VALUES('req-72bba209-c5a7-42c3-9dcf-81ec553ae4e0',deflate('{"json":{"run":"req-72bba209-c5a7-42c3-9dcf-81ec553ae4e0","environment":5,"started_at":"2026-01-01T00:01:13+00:00","stage":"main","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 1","","Run req-72bba209-c5a7-42c3-9dcf-81ec553ae4e0: all in sync."],"markdown":["## Run `req-72bba209-c5a7-42c3-9dcf-81ec553ae4e0` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:01:13+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-78017e15-661c-4dfd-8cfd-157cbc9c99cb',deflate('{"json":{"run":"req-78017e15-661c-4dfd-8cfd-157cbc9c99cb","environment":5,"started_at":"2026-01-01T00:01:13+00:00","stage":"post","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 1","","Run req-78017e15-661c-4dfd-8cfd-157cbc9c99cb: all in sync."],"markdown":["## Run `req-78017e15-661c-4dfd-8cfd-157cbc9c99cb` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:01:13+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-538dcfa6-19b1-43cb-a2ef-25a4db872291',deflate('{"json":{"run":"req-538dcfa6-19b1-43cb-a2ef-25a4db872291","environment":5,"started_at":"2026-01-01T00:01:15+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 1","","Run req-538dcfa6-19b1-43cb-a2ef-25a4db872291: all in sync."],"markdown":["## Run `req-538dcfa6-19b1-43cb-a2ef-25a4db872291` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:01:15+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-f38f67cd-4b87-4105-bbae-5af6d19dd567',deflate('{"json":{"run":"req-f38f67cd-4b87-4105-bbae-5af6d19dd567","environment":5,"started_at":"2026-01-01T00:01:37+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"8e79fe4de1a7994e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"4","after":"999","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:01:13.200000Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 2 (node-2.example.com)","  astute.yaml: wrote","    ~ nova.port: 4 -> 999 (override for all nodes by alice)","","Run req-f38f67cd-4b87-4105-bbae-5af6d19dd567: all in sync."],"markdown":["## Run `req-f38f67cd-4b87-4105-bbae-5af6d19dd567` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:01:37+00:00. Outcome `OK`: `all in sync.`","","### Node `2` (`node-2.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 4 -> 999 (override for all nodes by alice)`"]}'));
INSERT INTO "run_reports" VALUES('req-3edb2bf8-1af4-4470-9e17-1be888765ed8',deflate('{"json":{"run":"req-3edb2bf8-1af4-4470-9e17-1be888765ed8","environment":5,"started_at":"2026-01-01T00:01:37+00:00","stage":"pre","duration_seconds":0.0,"uploads":0,"writes":1,"digest":"7e32c822ce6e7ae6","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"999","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:01:13.200000Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 2 (node-2.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 999 (override for all nodes by alice)","","Run req-3edb2bf8-1af4-4470-9e17-1be888765ed8: all in sync."],"markdown":["## Run `req-3edb2bf8-1af4-4470-9e17-1be888765ed8` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:01:37+00:00. Outcome `OK`: `all in sync.`","","### Node `2` (`node-2.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 999 (override for all nodes by alice)`"]}'));
INSERT INTO "run_reports" VALUES('req-90b14787-ade7-4d82-8f7f-35673eea4ed9',deflate('{"json":{"run":"req-90b14787-ade7-4d82-8f7f-35673eea4ed9","environment":5,"started_at":"2026-01-01T00:01:37+00:00","stage":"main","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 2","","Run req-90b14787-ade7-4d82-8f7f-35673eea4ed9: all in sync."],"markdown":["## Run `req-90b14787-ade7-4d82-8f7f-35673eea4ed9` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:01:37+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-8ca459eb-23ff-4772-827b-799e5d5b09b8',deflate('{"json":{"run":"req-8ca459eb-23ff-4772-827b-799e5d5b09b8","environment":5,"started_at":"2026-01-01T00:01:39+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 2","","Run req-8ca459eb-23ff-4772-827b-799e5d5b09b8: all in sync."],"markdown":["## Run `req-8ca459eb-23ff-4772-827b-799e5d5b09b8` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:01:39+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-076984b8-7327-4bb1-94c3-daa906200e16',deflate('{"json":{"run":"req-076984b8-7327-4bb1-94c3-daa906200e16","environment":5,"started_at":"2026-01-01T00:02:01+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"2ac72aa698ec5235","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"999","after":"4","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[{"kind":"failed","key":["nova","port"],"message":"the change of nova.port is held, because it failed on node 2 at 2026-01-01 00:02 UTC (the task logging failed); correct the change, or try it again with `configdb-sync deploy --retry`"}],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 2 (node-2.example.com)","  astute.yaml: wrote","    ~ nova.port: 999 -> 4 (override for all nodes by alice)","","Warnings:","  the change of nova.port is held, because it failed on node 2 at 2026-01-01 00:02 UTC (the task logging failed); correct the change, or try it again with `configdb-sync deploy --retry` (node 2)","","Run req-076984b8-7327-4bb1-94c3-daa906200e16: all in sync."],"markdown":["## Run `req-076984b8-7327-4bb1-94c3-daa906200e16` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:02:01+00:00. Outcome `OK`: `all in sync.`","","### Node `2` (`node-2.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 999 -> 4 (override for all nodes by alice)`","","### Warnings (1)","","- ``the change of nova.port is held, because it failed on node 2 at 2026-01-01 00:02 UTC (the task logging failed); correct the change, or try it again with `configdb-sync deploy --retry` (node 2)``"]}'));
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
INSERT INTO "runs" VALUES('req-538435d1-f27f-4603-9061-9dd923d052af',5,'directory:@NODES@','alice','fuel.example.com',32274,'sync',1767225600.0,'small',NULL,1767225600.0,'OK',0,3,6,0,0,'1ba577e4b72a0f6b',1114,1,NULL);
INSERT INTO "runs" VALUES('req-1a27edd6-b1bd-4b02-aa9f-91c09ada5a09',5,'directory:@NODES@','alice','fuel.example.com',32274,'sync',1767225600.0,'small',NULL,1767225600.0,'OK',0,1,0,1,0,'6084d9acad87f1dc',395,2,NULL);
INSERT INTO "runs" VALUES('req-f0a16882-a8b6-402b-ba22-6dcf06ee9425',5,'directory:@NODES@','alice','fuel.example.com',32274,'sync',1767225600.0,'small','pre',1767225600.0,'OK',0,1,0,1,0,'6084d9acad87f1dc',395,3,4);
INSERT INTO "runs" VALUES('req-d6803bfc-cdb3-4c16-8180-79a47ec6e9c4',5,'directory:@NODES@','alice','fuel.example.com',32274,'sync',1767225600.0,'small','main',1767225600.0,'OK',0,1,0,0,0,'ff3841ede285d12e',0,4,4);
INSERT INTO "runs" VALUES('req-4fe4e140-dcc4-479e-b2ba-dbd30b53cb3f',5,'directory:@NODES@','alice','fuel.example.com',32274,'sync',1767225600.2,'small','post',1767225600.2,'OK',0,1,0,0,0,'ff3841ede285d12e',0,5,4);
INSERT INTO "runs" VALUES('req-9771ce7d-da23-4125-a4ab-6bf010b47647',5,'directory:@NODES@','alice','fuel.example.com',32274,'sync',1767225602.4,'small',NULL,1767225602.4,'OK',0,1,0,0,0,'ff3841ede285d12e',0,6,NULL);
INSERT INTO "runs" VALUES('req-8dd01bbd-c187-4ad0-9639-1985fe752d47',5,'directory:@NODES@','alice','fuel.example.com',32274,'sync',1767225624.4,'small',NULL,1767225624.4,'OK',0,1,0,1,0,'94b33474eae38fa6',373,7,NULL);
INSERT INTO "runs" VALUES('req-68ac3c3b-6c5c-419a-9e57-adbcba8587f7',5,'directory:@NODES@','alice','fuel.example.com',32274,'sync',1767225624.4,'small','pre',1767225624.4,'OK',0,1,0,1,0,'94b33474eae38fa6',373,8,8);
INSERT INTO "runs" VALUES('req-4eb83b63-b61a-457b-a26e-ce3b1434a5cc',5,'directory:@NODES@','alice','fuel.example.com',32274,'sync',1767225624.4,'small','main',1767225624.4,'OK',0,1,0,0,0,'ff3841ede285d12e',0,9,8);
INSERT INTO "runs" VALUES('req-f384d154-4a9a-4565-be56-86f64264f3bb',5,'directory:@NODES@','alice','fuel.example.com',32274,'sync',1767225624.6,'small','post',1767225624.6,'OK',0,1,0,0,0,'ff3841ede285d12e',0,10,8);
INSERT INTO "runs" VALUES('req-19703959-e656-4ef8-9c1d-a3deb74735bd',5,'directory:@NODES@','alice','fuel.example.com',32274,'sync',1767225626.8,'small',NULL,1767225626.8,'OK',0,1,0,0,0,'ff3841ede285d12e',0,11,NULL);
INSERT INTO "runs" VALUES('req-7519f2d4-1560-4f00-8217-a74746f7d312',5,'directory:@NODES@','alice','fuel.example.com',32274,'sync',1767225648.8,'small',NULL,1767225648.8,'OK',0,1,0,1,0,'8f70708884d5c2de',373,12,NULL);
INSERT INTO "runs" VALUES('req-633b9f31-6ef0-478d-a9ac-2a29a2234d42',5,'directory:@NODES@','alice','fuel.example.com',32274,'sync',1767225648.8,'small','pre',1767225648.8,'OK',0,1,0,1,0,'8f70708884d5c2de',373,13,12);
INSERT INTO "runs" VALUES('req-008ebb25-7c92-4562-ba98-da6276995330',5,'directory:@NODES@','alice','fuel.example.com',32274,'sync',1767225648.8,'small','main',1767225648.8,'OK',0,1,0,0,0,'ff3841ede285d12e',0,14,12);
INSERT INTO "runs" VALUES('req-c099ac77-16ad-4c3c-935f-b268238c9448',5,'directory:@NODES@','alice','fuel.example.com',32274,'sync',1767225649.0,'small','post',1767225649.0,'OK',0,1,0,0,0,'ff3841ede285d12e',0,15,12);
INSERT INTO "runs" VALUES('req-36d7147e-970b-4d12-98b1-ed7273ea32d0',5,'directory:@NODES@','alice','fuel.example.com',32274,'sync',1767225651.2,'small',NULL,1767225651.2,'OK',0,1,0,0,0,'ff3841ede285d12e',0,16,NULL);
INSERT INTO "runs" VALUES('req-5ec28fc0-f75b-4cf8-a229-4852a94ef8ea',5,'directory:@NODES@','alice','fuel.example.com',32274,'sync',1767225673.2,'small',NULL,1767225673.2,'OK',0,1,0,1,0,'2e143523a059d3cc',397,17,NULL);
INSERT INTO "runs" VALUES('req-d1ed9775-1a2b-4721-881b-57c465d6d94d',5,'directory:@NODES@','alice','fuel.example.com',32274,'sync',1767225673.2,'small','pre',1767225673.2,'OK',0,1,0,1,0,'ccda3c0d6a5bb956',397,18,16);
INSERT INTO "runs" VALUES('req-72bba209-c5a7-42c3-9dcf-81ec553ae4e0',5,'directory:@NODES@','alice','fuel.example.com',32274,'sync',1767225673.2,'small','main',1767225673.2,'OK',0,1,0,0,0,'ff3841ede285d12e',0,19,16);
INSERT INTO "runs" VALUES('req-78017e15-661c-4dfd-8cfd-157cbc9c99cb',5,'directory:@NODES@','alice','fuel.example.com',32274,'sync',1767225673.4,'small','post',1767225673.4,'OK',0,1,0,0,0,'ff3841ede285d12e',0,20,16);
INSERT INTO "runs" VALUES('req-538dcfa6-19b1-43cb-a2ef-25a4db872291',5,'directory:@NODES@','alice','fuel.example.com',32274,'sync',1767225675.6,'small',NULL,1767225675.6,'OK',0,1,0,0,0,'ff3841ede285d12e',0,21,NULL);
INSERT INTO "runs" VALUES('req-f38f67cd-4b87-4105-bbae-5af6d19dd567',5,'directory:@NODES@','alice','fuel.example.com',32274,'sync',1767225697.6,'small',NULL,1767225697.6,'OK',0,1,0,1,0,'8e79fe4de1a7994e',375,22,NULL);
INSERT INTO "runs" VALUES('req-3edb2bf8-1af4-4470-9e17-1be888765ed8',5,'directory:@NODES@','alice','fuel.example.com',32274,'sync',1767225697.6,'small','pre',1767225697.6,'OK',0,1,0,1,0,'7e32c822ce6e7ae6',375,23,20);
INSERT INTO "runs" VALUES('req-90b14787-ade7-4d82-8f7f-35673eea4ed9',5,'directory:@NODES@','alice','fuel.example.com',32274,'sync',1767225697.6,'small','main',1767225697.6,'OK',0,1,0,0,0,'ff3841ede285d12e',0,24,20);
INSERT INTO "runs" VALUES('req-8ca459eb-23ff-4772-827b-799e5d5b09b8',5,'directory:@NODES@','alice','fuel.example.com',32274,'sync',1767225699.8,'small',NULL,1767225699.8,'OK',0,1,0,0,0,'ff3841ede285d12e',0,25,NULL);
INSERT INTO "runs" VALUES('req-076984b8-7327-4bb1-94c3-daa906200e16',5,'directory:@NODES@','alice','fuel.example.com',32274,'sync',1767225721.8,'small',NULL,1767225721.8,'OK',0,1,0,1,0,'2ac72aa698ec5235',373,26,NULL);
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
INSERT INTO "tenant_audit" VALUES(1,1767225600000000,'admin','','create','alice','run','req-122ad3f7-cd6a-4755-94ad-33c6fc99a4f9','{"metadata": {}}');
INSERT INTO "tenant_audit" VALUES(2,1767225600000000,'admin','environments/5','home','alice','run','req-122ad3f7-cd6a-4755-94ad-33c6fc99a4f9','{}');
INSERT INTO "tenant_audit" VALUES(3,1767225600000000,'admin','environments/5','own','alice','run','req-122ad3f7-cd6a-4755-94ad-33c6fc99a4f9','{"data_sources": ["astute", "globals", "override/node"]}');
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
INSERT INTO "tenant_holdings" VALUES(1,1,5,1,3,1,0,1,'error','1 of 3 data sources: ERROR; astute (a change failed; node 2: changes are synced but not deployed)',69,59,1767225600000000,1767225721800000,0);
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
INSERT INTO "tenant_resources" VALUES(1,1,5,'override/node',1,3,NULL,NULL,NULL,53,53,1767225600000000,1767225721800000,0);
INSERT INTO "tenant_resources" VALUES(2,1,5,'globals',2,3,NULL,'active',NULL,53,53,1767225600000000,1767225721800000,0);
INSERT INTO "tenant_resources" VALUES(3,1,5,'astute',3,3,NULL,'error','a change failed; node 2: changes are synced but not deployed',67,11,1767225600000000,1767225721800000,0);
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
INSERT INTO "tenants" VALUES(1,'admin','{}',1,3,1,0,1,'error','1 of 3 data sources: ERROR; astute in environment 5 (a change failed; node 2: changes are synced but not deployed)',69,59,1767225600000000,1767225721800000,NULL,NULL,NULL,0);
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
INSERT INTO "tracked_nodes" VALUES(5,'1',X'7B226B657973223A5B7B226B6579223A5B226E6F7661222C22706F7274225D2C22646967657374223A22653935343131666632633134653632343863613130336332222C227374617465223A226465706C6F796564222C2273696E6365223A32312C226F7074696F6E73223A5B5D2C2264726F707065645F6F7074696F6E73223A5B5D2C226B6570745F6F7074696F6E73223A5B5D2C22666F726D65725F646967657374223A22633263336133646161313562636138663531316363333538222C22726561645F64696765737473223A5B22653935343131666632633134653632343863613130336332225D2C22646174615F736F7572636573223A5B22617374757465225D7D5D2C2269735F726573746F726564223A66616C73652C22636865636B223A7B2270656E64696E67223A5B5D2C22756E747261636B6564223A5B5D2C2270656E64696E675F736F7572636573223A5B5D7D2C22756E776174636865645F6964223A31372C22696E70757473223A5B5B5B5D2C22386633616336393963343030623761616466373136636562222C66616C73655D2C5B5B226E6F7661222C22706F7274225D2C22303038326333623638396262656237653163336161396638222C66616C73655D5D2C2269735F6E6577223A66616C73652C2266697273745F6465706C6F796D656E745F6964223A6E756C6C2C22756E7665726966696564223A6E756C6C2C226578706972696573223A5B5D7D',863085575,0,0,1,0,0,0);
INSERT INTO "tracked_nodes" VALUES(5,'2',X'7B226B657973223A5B7B226B6579223A5B226E6F7661222C22706F7274225D2C22646967657374223A22633263336133646161313562636138663531316363333538222C227374617465223A226E6F74206465706C6F796564222C2273696E6365223A32312C226F7074696F6E73223A5B5D2C2264726F707065645F6F7074696F6E73223A5B5D2C226B6570745F6F7074696F6E73223A5B5D2C22666F726D65725F646967657374223A22633263336133646161313562636138663531316363333538222C22726561645F64696765737473223A5B22653935343131666632633134653632343863613130336332225D2C22646174615F736F7572636573223A5B22617374757465225D7D5D2C2269735F726573746F726564223A66616C73652C22636865636B223A7B2270656E64696E67223A5B5D2C22756E747261636B6564223A5B5D2C2270656E64696E675F736F7572636573223A5B5D7D2C22756E776174636865645F6964223A32312C22696E70757473223A5B5B5B5D2C22393066303362643233663561356465336636383061636234222C66616C73655D2C5B5B226E6F7661222C22706F7274225D2C22326433343833383261313563623831363338373664623431222C66616C73655D5D2C2269735F6E6577223A66616C73652C2266697273745F6465706C6F796D656E745F6964223A6E756C6C2C22756E7665726966696564223A6E756C6C2C226578706972696573223A5B5D7D',619991541,0,1,0,1,0,0);
INSERT INTO "tracked_nodes" VALUES(5,'3',X'7B226B657973223A5B7B226B6579223A5B226E6F7661222C22706F7274225D2C22646967657374223A22633263336133646161313562636138663531316363333538222C227374617465223A226465706C6F796564222C2273696E6365223A32312C226F7074696F6E73223A5B5D2C2264726F707065645F6F7074696F6E73223A5B5D2C226B6570745F6F7074696F6E73223A5B5D2C22726561645F64696765737473223A5B22633263336133646161313562636138663531316363333538225D2C22646174615F736F7572636573223A5B22617374757465225D7D5D2C2269735F726573746F726564223A66616C73652C22636865636B223A7B2270656E64696E67223A5B5D2C22756E747261636B6564223A5B5D2C2270656E64696E675F736F7572636573223A5B5D7D2C22756E776174636865645F6964223A31332C22696E70757473223A5B5B5B5D2C22393066303362643233663561356465336636383061636234222C66616C73655D2C5B5B226E6F7661222C22706F7274225D2C22326433343833383261313563623831363338373664623431222C66616C73655D5D2C2269735F6E6577223A66616C73652C2266697273745F6465706C6F796D656E745F6964223A6E756C6C2C22756E7665726966696564223A6E756C6C2C226578706972696573223A5B5D7D',863085575,0,0,1,0,0,0);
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
