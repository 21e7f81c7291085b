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
INSERT INTO "findings" VALUES('a2d4841b48fbaf0eaef226b400d13867',5,'rollout-unfinished','','','','nova.port','the change of nova.port is blocked until a rollout succeeds; if no rollout is running, continue with `configdb-sync deploy`',1,1767225673.2,1767225673.4,1767225721.8,NULL);
INSERT INTO "findings" VALUES('4c1dfe9ca9c1d0120841f9f747ff8bc7',5,'value-failed','','','','nova.port','nova.port = 999 failed on node 2 at 2026-01-01 00:02 UTC (the task logging failed)',1,1767225721.8,1767225721.8,NULL,1);
CREATE TABLE fingerprints (
	source TEXT NOT NULL, 
	environment INTEGER NOT NULL, 
	node TEXT NOT NULL, 
	body BLOB NOT NULL, 
	CONSTRAINT pk_fingerprints PRIMARY KEY (source, environment, node)
);
INSERT INTO "fingerprints" VALUES('directory:@NODES@',5,'3',deflate('{"state":"800d252592db7bfadaa5a3c6b3140a33031afa27235dd2d9024b35a9e0a57e97","node":{"id":"3","levels":[["nodes","3"]],"fqdn":"node-3.example.com","name":null,"roles":["compute"]},"rules_digest":"4fddae0b8f7b986726ad45f08363a1a88df60cb45e65b65865e10282d2898eea","unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"required_sources":["override/node","globals","astute"],"warnings":[],"keys_digest":"e2d76d78840f04559b1bb3abe4dde7bc0bc1ead9db590f699535fb53e9dc8a05"}'));
INSERT INTO "fingerprints" VALUES('directory:@NODES@',5,'1',deflate('{"state":"b72f7400e2e1f96626c53d41e8fe38a71d072969e367a57ed5fbd6cc50369343","node":{"id":"1","levels":[["nodes","1"]],"fqdn":"node-1.example.com","name":null,"roles":["primary-controller","rabbitmq","database","keystone","neutron"]},"rules_digest":"f02969108479192b8a2880ba38e3dba972b9c2b38f2ba7cabfb40d2010c14d74","unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"required_sources":["override/node","globals","astute"],"warnings":[],"keys_digest":"3138b7678deb6795e1bd755387c70397156632efb90b7345285b9ea67c0987e5"}'));
INSERT INTO "fingerprints" VALUES('directory:@NODES@',5,'2',deflate('{"state":"92f382be703719e42d523a50b2c93177339d0509db7564543fc53b1c293ec766","node":{"id":"2","levels":[["nodes","2"]],"fqdn":"node-2.example.com","name":null,"roles":["compute"]},"rules_digest":"f7124af2431cfeaac75e22ddb95d57d6905a68b6b678dedafd634c4af8e4720d","unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"required_sources":["override/node","globals","astute"],"warnings":[{"kind":"failed","key":["nova","port"],"message":"the change of nova.port is blocked, because it failed on node 2 at 2026-01-01 00:02 UTC (the task logging failed); correct the change, or try it again with `configdb-sync deploy --retry`","scope":[],"data_source":null}],"keys_digest":"e2d76d78840f04559b1bb3abe4dde7bc0bc1ead9db590f699535fb53e9dc8a05"}'));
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
	run TEXT NOT NULL, unchecked BOOLEAN DEFAULT 0 NOT NULL, 
	CONSTRAINT pk_nodes PRIMARY KEY (source, environment, node)
);
INSERT INTO "nodes" VALUES('directory:@NODES@',5,'1','node-1.example.com','req-bc33e587-267c-435c-aab6-4840390fe843',0);
INSERT INTO "nodes" VALUES('directory:@NODES@',5,'2','node-2.example.com','req-bc33e587-267c-435c-aab6-4840390fe843',0);
INSERT INTO "nodes" VALUES('directory:@NODES@',5,'3','node-3.example.com','req-bc33e587-267c-435c-aab6-4840390fe843',0);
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
INSERT INTO "records" VALUES('directory:@NODES@',5,'1','globals',deflate('{"values_digest":"668958a009bddea20e57cbee891ab55cf0f77a145d23c0577d24a917cc5a49bd","file_digests":["1a1dca7d14c758375cfc334c4edbd52f2145709d139d49b4d40bf67ea14c64a1"],"overridden":{},"original_texts":{},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"d576685cb3f5a5a5"}'),'req-bc33e587-267c-435c-aab6-4840390fe843',1);
INSERT INTO "records" VALUES('directory:@NODES@',5,'2','globals',deflate('{"values_digest":"668958a009bddea20e57cbee891ab55cf0f77a145d23c0577d24a917cc5a49bd","file_digests":["1a1dca7d14c758375cfc334c4edbd52f2145709d139d49b4d40bf67ea14c64a1"],"overridden":{},"original_texts":{},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"d576685cb3f5a5a5"}'),'req-bc33e587-267c-435c-aab6-4840390fe843',2);
INSERT INTO "records" VALUES('directory:@NODES@',5,'3','globals',deflate('{"values_digest":"668958a009bddea20e57cbee891ab55cf0f77a145d23c0577d24a917cc5a49bd","file_digests":["1a1dca7d14c758375cfc334c4edbd52f2145709d139d49b4d40bf67ea14c64a1"],"overridden":{},"original_texts":{},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"d576685cb3f5a5a5"}'),'req-bc33e587-267c-435c-aab6-4840390fe843',3);
INSERT INTO "records" VALUES('directory:@NODES@',5,'3','astute',deflate('{"values_digest":"01f84a30f464847228950c7f5ac262ba50097346a66626e1eb68d32a7fa9b16f","file_digests":["b443f18152d2f598d907fd4585668dc95bdaf7ae5e91bfd1c5da7ea434976348"],"overridden":{"nova":{"node_value":[{"db_password":"old","port":1}],"written_values":[[{"db_password":"old","port":4}]]}},"original_texts":{"nova":["nova:\n  db_password: old\n  port: 1","5a62a505637aae0564cdcd5b9f1422743c7dc91978d28718202fff1281890fa3"]},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"f5aac22495c3e434"}'),'req-b6dc7d97-4131-477f-ae8c-e81d4d8c6b7e',15);
INSERT INTO "records" VALUES('directory:@NODES@',5,'1','astute',deflate('{"values_digest":"6a9e126d75ea99d445a5c8ab43a14027aa2a8b517ca5580b613a37250ac722b0","file_digests":["26ed5b10bade62a6fdc2cbfc37b5652ba5ca61af6595f003a537d619f849f81f"],"overridden":{"nova":{"node_value":[{"db_password":"old","port":1}],"written_values":[[{"db_password":"old","port":999}]]}},"original_texts":{"nova":["nova:\n  db_password: old\n  port: 1","21d886916d3a4c2298011b9fe1dd2b194b278a4e56e94b4f670828a450c252fd"]},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"2ce6b566f0681e2f"}'),'req-bf6ce1f4-4217-48fc-b6dd-0e8febcecb21',19);
INSERT INTO "records" VALUES('directory:@NODES@',5,'2','astute',deflate('{"values_digest":"76f2ea89e7ab4de791596ece48d4adfefab87b12b608df2de0175a7292092ff4","file_digests":["1e23bdad55810e72b6f9b2ee1e1f33379a0eb552614906569bdded21f4d1830a"],"overridden":{"nova":{"node_value":[{"db_password":"old","port":1}],"written_values":[[{"db_password":"old","port":4}]]}},"original_texts":{"nova":["nova:\n  db_password: old\n  port: 1","5a62a505637aae0564cdcd5b9f1422743c7dc91978d28718202fff1281890fa3"]},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"8b5c454a9bbfcf4c"}'),'req-0f1b268e-7e25-48f0-b11c-cf93bad3e55b',25);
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
INSERT INTO "run_nodes" VALUES('req-bc33e587-267c-435c-aab6-4840390fe843','1','done',2,0,0);
INSERT INTO "run_nodes" VALUES('req-bc33e587-267c-435c-aab6-4840390fe843','2','done',2,0,0);
INSERT INTO "run_nodes" VALUES('req-bc33e587-267c-435c-aab6-4840390fe843','3','done',2,0,0);
INSERT INTO "run_nodes" VALUES('req-b55f9534-438f-4b1f-bf98-3f0d390e5d72','1','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-1d435cb2-6777-4f24-9157-e39ec8d8eee7','1','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-9925ab8f-d81c-4693-a2cc-05b82d955526','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-659a8e80-62fe-4f85-8237-e0506b082a38','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-092c0210-8bb9-450f-9643-94acc4d5d69b','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-80afbb80-a245-4e1b-bbef-63a842d9f900','2','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-675b72d4-0ae3-4604-bbd6-f6082403c5db','2','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-27dd7204-2dc5-467c-a2b9-d0069b652ca9','2','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-3ff3f239-335b-4f73-a6f1-98d74f42f7a4','2','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-0cfa0618-0dd6-4168-a7af-ead19ccfb77c','2','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-c3e0ae4c-3564-478b-9b87-7732f69e107e','3','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-b6dc7d97-4131-477f-ae8c-e81d4d8c6b7e','3','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-62ee9daa-ee67-4454-909e-6644c0c0db88','3','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-3cc271f5-b49c-4222-9cc3-2f0fb0ea4ce1','3','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-8a788f9d-0d0a-47ef-93b5-8a084b6bab92','3','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-76311605-cd22-425c-8f84-0a4f9e2d02fd','1','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-bf6ce1f4-4217-48fc-b6dd-0e8febcecb21','1','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-cc95ab69-7633-455f-8d3b-43d636576b61','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-9e55b945-4e73-4815-837e-6ba892e659c3','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-f13c07d5-dd18-4cf6-9a82-0c97ba635a16','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-488f8c72-1b73-422b-893c-a64aaf866440','2','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-560b602d-d398-4aee-bd52-91edce8acc8a','2','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-2e3c08f5-8ba7-47b5-86dc-108342cf128b','2','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-943f8ef1-38f7-41fb-83c2-7b7d057a4834','2','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-0f1b268e-7e25-48f0-b11c-cf93bad3e55b','2','done',0,1,0);
CREATE TABLE run_reports (
	run TEXT NOT NULL, 
	body BLOB NOT NULL, 
	CONSTRAINT pk_run_reports PRIMARY KEY (run)
);
INSERT INTO "run_reports" VALUES('req-bc33e587-267c-435c-aab6-4840390fe843',deflate('{"json":{"run":"req-bc33e587-267c-435c-aab6-4840390fe843","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":null,"duration_seconds":0.0,"uploads":6,"writes":0,"digest":"1ba577e4b72a0f6b","unsafe_digest":null,"environment_change":{"creates_environment":true,"component":"admin/5","data_sources":["astute","globals","override/node"]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[{"data_source":"globals","file":"globals.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["debug"],"before":null,"after":"false"},{"key":["neutron_config"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]},{"data_source":"astute","file":"astute.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["uid"],"before":null,"after":"\"1\""},{"key":["fqdn"],"before":null,"after":"\"node-1.example.com\""},{"key":["user_node_name"],"before":null,"after":"\"Server 1\""},{"key":["deployment_id"],"before":null,"after":"5"},{"key":["role"],"before":null,"after":"\"primary-controller\""},{"key":["roles"],"before":null,"after":"[\"primary-controller\"]"},{"key":["workers"],"before":null,"after":"2"},{"key":["nova"],"before":null,"after":"{2 keys}"},{"key":["debug"],"before":null,"after":"false"},{"key":["external_ntp"],"before":null,"after":"\"a\""},{"key":["use_cow_images"],"before":null,"after":"true"},{"key":["quantum_settings"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":["globals","astute"],"written_sources":[]},{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"globals","file":"globals.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["debug"],"before":null,"after":"false"},{"key":["neutron_config"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]},{"data_source":"astute","file":"astute.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["uid"],"before":null,"after":"\"2\""},{"key":["fqdn"],"before":null,"after":"\"node-2.example.com\""},{"key":["user_node_name"],"before":null,"after":"\"Server 2\""},{"key":["deployment_id"],"before":null,"after":"5"},{"key":["role"],"before":null,"after":"\"compute\""},{"key":["roles"],"before":null,"after":"[\"compute\"]"},{"key":["workers"],"before":null,"after":"2"},{"key":["nova"],"before":null,"after":"{2 keys}"},{"key":["debug"],"before":null,"after":"false"},{"key":["external_ntp"],"before":null,"after":"\"a\""},{"key":["use_cow_images"],"before":null,"after":"true"},{"key":["quantum_settings"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":["globals","astute"],"written_sources":[]},{"node":"3","fqdn":"node-3.example.com","documents":[{"data_source":"globals","file":"globals.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["debug"],"before":null,"after":"false"},{"key":["neutron_config"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]},{"data_source":"astute","file":"astute.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["uid"],"before":null,"after":"\"3\""},{"key":["fqdn"],"before":null,"after":"\"node-3.example.com\""},{"key":["user_node_name"],"before":null,"after":"\"Server 3\""},{"key":["deployment_id"],"before":null,"after":"5"},{"key":["role"],"before":null,"after":"\"compute\""},{"key":["roles"],"before":null,"after":"[\"compute\"]"},{"key":["workers"],"before":null,"after":"2"},{"key":["nova"],"before":null,"after":"{2 keys}"},{"key":["debug"],"before":null,"after":"false"},{"key":["external_ntp"],"before":null,"after":"\"a\""},{"key":["use_cow_images"],"before":null,"after":"true"},{"key":["quantum_settings"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":["globals","astute"],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 3 nodes, 6 documents uploaded, 0 files written in 0.0 s","ConfigDB: created environment, component admin/5, data sources astute, globals, override/node","","node 1 (node-1.example.com)","  globals: uploaded 2 keys (first upload)","  astute: uploaded 12 keys (first upload)","","node 2 (node-2.example.com)","  globals: uploaded 2 keys (first upload)","  astute: uploaded 12 keys (first upload)","","node 3 (node-3.example.com)","  globals: uploaded 2 keys (first upload)","  astute: uploaded 12 keys (first upload)","","Run req-bc33e587-267c-435c-aab6-4840390fe843: all in sync."],"markdown":["## Run `req-bc33e587-267c-435c-aab6-4840390fe843` on environment 5","","3 nodes, 6 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`","","Creates the environment in ConfigDB: data sources `astute`, `globals`, `override/node` in component `admin/5`","","### Node `1` (`node-1.example.com`)","","- `globals`: upload 2 keys (first upload)","- `astute`: upload 12 keys (first upload)","","### Node `2` (`node-2.example.com`)","","- `globals`: upload 2 keys (first upload)","- `astute`: upload 12 keys (first upload)","","### Node `3` (`node-3.example.com`)","","- `globals`: upload 2 keys (first upload)","- `astute`: upload 12 keys (first upload)"]}'));
INSERT INTO "run_reports" VALUES('req-b55f9534-438f-4b1f-bf98-3f0d390e5d72',deflate('{"json":{"run":"req-b55f9534-438f-4b1f-bf98-3f0d390e5d72","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"6084d9acad87f1dc","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"4","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[{"kind":"globals-input","key":["nova"],"message":"Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you"}],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 1 (node-1.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 4 (override for all nodes by alice)","","Warnings:","  Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you (node 1)","","Run req-b55f9534-438f-4b1f-bf98-3f0d390e5d72: all in sync."],"markdown":["## Run `req-b55f9534-438f-4b1f-bf98-3f0d390e5d72` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`","","### Node `1` (`node-1.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 4 (override for all nodes by alice)`","","### Warnings (1)","","- `Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you (node 1)`"]}'));
INSERT INTO "run_reports" VALUES('req-1d435cb2-6777-4f24-9157-e39ec8d8eee7',deflate('{"json":{"run":"req-1d435cb2-6777-4f24-9157-e39ec8d8eee7","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":"pre","duration_seconds":0.0,"uploads":0,"writes":1,"digest":"6084d9acad87f1dc","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"4","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 1 (node-1.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 4 (override for all nodes by alice)","","Run req-1d435cb2-6777-4f24-9157-e39ec8d8eee7: all in sync."],"markdown":["## Run `req-1d435cb2-6777-4f24-9157-e39ec8d8eee7` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`","","### Node `1` (`node-1.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 4 (override for all nodes by alice)`"]}'));
INSERT INTO "run_reports" VALUES('req-9925ab8f-d81c-4693-a2cc-05b82d955526',deflate('{"json":{"run":"req-9925ab8f-d81c-4693-a2cc-05b82d955526","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":"main","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 1","","Run req-9925ab8f-d81c-4693-a2cc-05b82d955526: all in sync."],"markdown":["## Run `req-9925ab8f-d81c-4693-a2cc-05b82d955526` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-659a8e80-62fe-4f85-8237-e0506b082a38',deflate('{"json":{"run":"req-659a8e80-62fe-4f85-8237-e0506b082a38","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":"post","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 1","","Run req-659a8e80-62fe-4f85-8237-e0506b082a38: all in sync."],"markdown":["## Run `req-659a8e80-62fe-4f85-8237-e0506b082a38` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-092c0210-8bb9-450f-9643-94acc4d5d69b',deflate('{"json":{"run":"req-092c0210-8bb9-450f-9643-94acc4d5d69b","environment":5,"started_at":"2026-01-01T00:00:02+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 1","","Run req-092c0210-8bb9-450f-9643-94acc4d5d69b: all in sync."],"markdown":["## Run `req-092c0210-8bb9-450f-9643-94acc4d5d69b` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:02+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-80afbb80-a245-4e1b-bbef-63a842d9f900',deflate('{"json":{"run":"req-80afbb80-a245-4e1b-bbef-63a842d9f900","environment":5,"started_at":"2026-01-01T00:00:24+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"94b33474eae38fa6","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"4","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[{"kind":"globals-input","key":["nova"],"message":"Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you"}],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 2 (node-2.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 4 (override for all nodes by alice)","","Warnings:","  Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you (node 2)","","Run req-80afbb80-a245-4e1b-bbef-63a842d9f900: all in sync."],"markdown":["## Run `req-80afbb80-a245-4e1b-bbef-63a842d9f900` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:24+00:00. Outcome `OK`: `all in sync.`","","### Node `2` (`node-2.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 4 (override for all nodes by alice)`","","### Warnings (1)","","- `Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you (node 2)`"]}'));
INSERT INTO "run_reports" VALUES('req-675b72d4-0ae3-4604-bbd6-f6082403c5db',deflate('{"json":{"run":"req-675b72d4-0ae3-4604-bbd6-f6082403c5db","environment":5,"started_at":"2026-01-01T00:00:24+00:00","stage":"pre","duration_seconds":0.0,"uploads":0,"writes":1,"digest":"94b33474eae38fa6","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"4","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 2 (node-2.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 4 (override for all nodes by alice)","","Run req-675b72d4-0ae3-4604-bbd6-f6082403c5db: all in sync."],"markdown":["## Run `req-675b72d4-0ae3-4604-bbd6-f6082403c5db` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:24+00:00. Outcome `OK`: `all in sync.`","","### Node `2` (`node-2.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 4 (override for all nodes by alice)`"]}'));
INSERT INTO "run_reports" VALUES('req-27dd7204-2dc5-467c-a2b9-d0069b652ca9',deflate('{"json":{"run":"req-27dd7204-2dc5-467c-a2b9-d0069b652ca9","environment":5,"started_at":"2026-01-01T00:00:24+00:00","stage":"main","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 2","","Run req-27dd7204-2dc5-467c-a2b9-d0069b652ca9: all in sync."],"markdown":["## Run `req-27dd7204-2dc5-467c-a2b9-d0069b652ca9` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:24+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-3ff3f239-335b-4f73-a6f1-98d74f42f7a4',deflate('{"json":{"run":"req-3ff3f239-335b-4f73-a6f1-98d74f42f7a4","environment":5,"started_at":"2026-01-01T00:00:24+00:00","stage":"post","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 2","","Run req-3ff3f239-335b-4f73-a6f1-98d74f42f7a4: all in sync."],"markdown":["## Run `req-3ff3f239-335b-4f73-a6f1-98d74f42f7a4` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:24+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-0cfa0618-0dd6-4168-a7af-ead19ccfb77c',deflate('{"json":{"run":"req-0cfa0618-0dd6-4168-a7af-ead19ccfb77c","environment":5,"started_at":"2026-01-01T00:00:26+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 2","","Run req-0cfa0618-0dd6-4168-a7af-ead19ccfb77c: all in sync."],"markdown":["## Run `req-0cfa0618-0dd6-4168-a7af-ead19ccfb77c` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:26+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-c3e0ae4c-3564-478b-9b87-7732f69e107e',deflate('{"json":{"run":"req-c3e0ae4c-3564-478b-9b87-7732f69e107e","environment":5,"started_at":"2026-01-01T00:00:48+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"8f70708884d5c2de","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"3","fqdn":"node-3.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"4","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[{"kind":"globals-input","key":["nova"],"message":"Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you"}],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 3 (node-3.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 4 (override for all nodes by alice)","","Warnings:","  Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you (node 3)","","Run req-c3e0ae4c-3564-478b-9b87-7732f69e107e: all in sync."],"markdown":["## Run `req-c3e0ae4c-3564-478b-9b87-7732f69e107e` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:48+00:00. Outcome `OK`: `all in sync.`","","### Node `3` (`node-3.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 4 (override for all nodes by alice)`","","### Warnings (1)","","- `Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you (node 3)`"]}'));
INSERT INTO "run_reports" VALUES('req-b6dc7d97-4131-477f-ae8c-e81d4d8c6b7e',deflate('{"json":{"run":"req-b6dc7d97-4131-477f-ae8c-e81d4d8c6b7e","environment":5,"started_at":"2026-01-01T00:00:48+00:00","stage":"pre","duration_seconds":0.0,"uploads":0,"writes":1,"digest":"8f70708884d5c2de","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"3","fqdn":"node-3.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"4","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 3 (node-3.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 4 (override for all nodes by alice)","","Run req-b6dc7d97-4131-477f-ae8c-e81d4d8c6b7e: all in sync."],"markdown":["## Run `req-b6dc7d97-4131-477f-ae8c-e81d4d8c6b7e` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:48+00:00. Outcome `OK`: `all in sync.`","","### Node `3` (`node-3.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 4 (override for all nodes by alice)`"]}'));
INSERT INTO "run_reports" VALUES('req-62ee9daa-ee67-4454-909e-6644c0c0db88',deflate('{"json":{"run":"req-62ee9daa-ee67-4454-909e-6644c0c0db88","environment":5,"started_at":"2026-01-01T00:00:48+00:00","stage":"main","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"3","fqdn":"node-3.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 3","","Run req-62ee9daa-ee67-4454-909e-6644c0c0db88: all in sync."],"markdown":["## Run `req-62ee9daa-ee67-4454-909e-6644c0c0db88` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:48+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-3cc271f5-b49c-4222-9cc3-2f0fb0ea4ce1',deflate('{"json":{"run":"req-3cc271f5-b49c-4222-9cc3-2f0fb0ea4ce1","environment":5,"started_at":"2026-01-01T00:00:49+00:00","stage":"post","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"3","fqdn":"node-3.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 3","","Run req-3cc271f5-b49c-4222-9cc3-2f0fb0ea4ce1: all in sync."],"markdown":["## Run `req-3cc271f5-b49c-4222-9cc3-2f0fb0ea4ce1` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:49+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-8a788f9d-0d0a-47ef-93b5-8a084b6bab92',deflate('{"json":{"run":"req-8a788f9d-0d0a-47ef-93b5-8a084b6bab92","environment":5,"started_at":"2026-01-01T00:00:51+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"3","fqdn":"node-3.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 3","","Run req-8a788f9d-0d0a-47ef-93b5-8a084b6bab92: all in sync."],"markdown":["## Run `req-8a788f9d-0d0a-47ef-93b5-8a084b6bab92` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:51+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-76311605-cd22-425c-8f84-0a4f9e2d02fd',deflate('{"json":{"run":"req-76311605-cd22-425c-8f84-0a4f9e2d02fd","environment":5,"started_at":"2026-01-01T00:01:13+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"8a1bfeb1931f5c78","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"4","after":"999","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:01:13.200000Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[{"kind":"globals-input","key":["nova"],"message":"Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you"}],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 1 (node-1.example.com)","  astute.yaml: wrote","    ~ nova.port: 4 -> 999 (override for all nodes by alice)","","Warnings:","  Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you (node 1)","","Run req-76311605-cd22-425c-8f84-0a4f9e2d02fd: all in sync."],"markdown":["## Run `req-76311605-cd22-425c-8f84-0a4f9e2d02fd` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:01:13+00:00. Outcome `OK`: `all in sync.`","","### Node `1` (`node-1.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 4 -> 999 (override for all nodes by alice)`","","### Warnings (1)","","- `Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you (node 1)`"]}'));
INSERT INTO "run_reports" VALUES('req-bf6ce1f4-4217-48fc-b6dd-0e8febcecb21',deflate('{"json":{"run":"req-bf6ce1f4-4217-48fc-b6dd-0e8febcecb21","environment":5,"started_at":"2026-01-01T00:01:13+00:00","stage":"pre","duration_seconds":0.0,"uploads":0,"writes":1,"digest":"ccda3c0d6a5bb956","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"999","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:01:13.200000Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 1 (node-1.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 999 (override for all nodes by alice)","","Run req-bf6ce1f4-4217-48fc-b6dd-0e8febcecb21: all in sync."],"markdown":["## Run `req-bf6ce1f4-4217-48fc-b6dd-0e8febcecb21` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:01:13+00:00. Outcome `OK`: `all in sync.`","","### Node `1` (`node-1.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 999 (override for all nodes by alice)`"]}'));
INSERT INTO "run_reports" VALUES('req-cc95ab69-7633-455f-8d3b-43d636576b61',deflate('{"json":{"run":"req-cc95ab69-7633-455f-8d3b-43d636576b61","environment":5,"started_at":"2026-01-01T00:01:13+00:00","stage":"main","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 1","","Run req-cc95ab69-7633-455f-8d3b-43d636576b61: all in sync."],"markdown":["## Run `req-cc95ab69-7633-455f-8d3b-43d636576b61` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:01:13+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-9e55b945-4e73-4815-837e-6ba892e659c3',deflate('{"json":{"run":"req-9e55b945-4e73-4815-837e-6ba892e659c3","environment":5,"started_at":"2026-01-01T00:01:13+00:00","stage":"post","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 1","","Run req-9e55b945-4e73-4815-837e-6ba892e659c3: all in sync."],"markdown":["## Run `req-9e55b945-4e73-4815-837e-6ba892e659c3` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:01:13+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-f13c07d5-dd18-4cf6-9a82-0c97ba635a16',deflate('{"json":{"run":"req-f13c07d5-dd18-4cf6-9a82-0c97ba635a16","environment":5,"started_at":"2026-01-01T00:01:15+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 1","","Run req-f13c07d5-dd18-4cf6-9a82-0c97ba635a16: all in sync."],"markdown":["## Run `req-f13c07d5-dd18-4cf6-9a82-0c97ba635a16` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:01:15+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-488f8c72-1b73-422b-893c-a64aaf866440',deflate('{"json":{"run":"req-488f8c72-1b73-422b-893c-a64aaf866440","environment":5,"started_at":"2026-01-01T00:01:37+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"624c3f24f21a40e0","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"4","after":"999","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:01:13.200000Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[{"kind":"globals-input","key":["nova"],"message":"Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you"}],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 2 (node-2.example.com)","  astute.yaml: wrote","    ~ nova.port: 4 -> 999 (override for all nodes by alice)","","Warnings:","  Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you (node 2)","","Run req-488f8c72-1b73-422b-893c-a64aaf866440: all in sync."],"markdown":["## Run `req-488f8c72-1b73-422b-893c-a64aaf866440` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:01:37+00:00. Outcome `OK`: `all in sync.`","","### Node `2` (`node-2.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 4 -> 999 (override for all nodes by alice)`","","### Warnings (1)","","- `Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you (node 2)`"]}'));
INSERT INTO "run_reports" VALUES('req-560b602d-d398-4aee-bd52-91edce8acc8a',deflate('{"json":{"run":"req-560b602d-d398-4aee-bd52-91edce8acc8a","environment":5,"started_at":"2026-01-01T00:01:37+00:00","stage":"pre","duration_seconds":0.0,"uploads":0,"writes":1,"digest":"7e32c822ce6e7ae6","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"999","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:01:13.200000Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 2 (node-2.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 999 (override for all nodes by alice)","","Run req-560b602d-d398-4aee-bd52-91edce8acc8a: all in sync."],"markdown":["## Run `req-560b602d-d398-4aee-bd52-91edce8acc8a` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:01:37+00:00. Outcome `OK`: `all in sync.`","","### Node `2` (`node-2.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 999 (override for all nodes by alice)`"]}'));
INSERT INTO "run_reports" VALUES('req-2e3c08f5-8ba7-47b5-86dc-108342cf128b',deflate('{"json":{"run":"req-2e3c08f5-8ba7-47b5-86dc-108342cf128b","environment":5,"started_at":"2026-01-01T00:01:37+00:00","stage":"main","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 2","","Run req-2e3c08f5-8ba7-47b5-86dc-108342cf128b: all in sync."],"markdown":["## Run `req-2e3c08f5-8ba7-47b5-86dc-108342cf128b` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:01:37+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-943f8ef1-38f7-41fb-83c2-7b7d057a4834',deflate('{"json":{"run":"req-943f8ef1-38f7-41fb-83c2-7b7d057a4834","environment":5,"started_at":"2026-01-01T00:01:39+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 2","","Run req-943f8ef1-38f7-41fb-83c2-7b7d057a4834: all in sync."],"markdown":["## Run `req-943f8ef1-38f7-41fb-83c2-7b7d057a4834` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:01:39+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-0f1b268e-7e25-48f0-b11c-cf93bad3e55b',deflate('{"json":{"run":"req-0f1b268e-7e25-48f0-b11c-cf93bad3e55b","environment":5,"started_at":"2026-01-01T00:02:01+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"460446a0aa025ce9","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"999","after":"4","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[{"kind":"failed","key":["nova","port"],"message":"the change of nova.port is blocked, because it failed on node 2 at 2026-01-01 00:02 UTC (the task logging failed); correct the change, or try it again with `configdb-sync deploy --retry`"},{"kind":"globals-input","key":["nova"],"message":"Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you"}],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 2 (node-2.example.com)","  astute.yaml: wrote","    ~ nova.port: 999 -> 4 (override for all nodes by alice)","","Warnings:","  the change of nova.port is blocked, because it failed on node 2 at 2026-01-01 00:02 UTC (the task logging failed); correct the change, or try it again with `configdb-sync deploy --retry` (node 2)","  Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you (node 2)","","Run req-0f1b268e-7e25-48f0-b11c-cf93bad3e55b: all in sync."],"markdown":["## Run `req-0f1b268e-7e25-48f0-b11c-cf93bad3e55b` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:02:01+00:00. Outcome `OK`: `all in sync.`","","### Node `2` (`node-2.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 999 -> 4 (override for all nodes by alice)`","","### Warnings (2)","","- ``the change of nova.port is blocked, because it failed on node 2 at 2026-01-01 00:02 UTC (the task logging failed); correct the change, or try it again with `configdb-sync deploy --retry` (node 2)``","- `Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on the Fuel master, the deploy command runs this task for you (node 2)`"]}'));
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
INSERT INTO "runs" VALUES('req-bc33e587-267c-435c-aab6-4840390fe843',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225600.0,'small',NULL,1767225600.0,'OK',0,3,6,0,0,'1ba577e4b72a0f6b',1114,1,NULL);
INSERT INTO "runs" VALUES('req-b55f9534-438f-4b1f-bf98-3f0d390e5d72',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225600.0,'small',NULL,1767225600.0,'OK',0,1,0,1,0,'6084d9acad87f1dc',368,2,NULL);
INSERT INTO "runs" VALUES('req-1d435cb2-6777-4f24-9157-e39ec8d8eee7',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225600.0,'small','pre',1767225600.0,'OK',0,1,0,1,0,'6084d9acad87f1dc',368,3,4);
INSERT INTO "runs" VALUES('req-9925ab8f-d81c-4693-a2cc-05b82d955526',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225600.0,'small','main',1767225600.0,'OK',0,1,0,0,0,'ff3841ede285d12e',0,4,4);
INSERT INTO "runs" VALUES('req-659a8e80-62fe-4f85-8237-e0506b082a38',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225600.2,'small','post',1767225600.2,'OK',0,1,0,0,0,'ff3841ede285d12e',0,5,4);
INSERT INTO "runs" VALUES('req-092c0210-8bb9-450f-9643-94acc4d5d69b',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225602.4,'small',NULL,1767225602.4,'OK',0,1,0,0,0,'ff3841ede285d12e',0,6,NULL);
INSERT INTO "runs" VALUES('req-80afbb80-a245-4e1b-bbef-63a842d9f900',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225624.4,'small',NULL,1767225624.4,'OK',0,1,0,1,0,'94b33474eae38fa6',346,7,NULL);
INSERT INTO "runs" VALUES('req-675b72d4-0ae3-4604-bbd6-f6082403c5db',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225624.4,'small','pre',1767225624.4,'OK',0,1,0,1,0,'94b33474eae38fa6',346,8,8);
INSERT INTO "runs" VALUES('req-27dd7204-2dc5-467c-a2b9-d0069b652ca9',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225624.4,'small','main',1767225624.4,'OK',0,1,0,0,0,'ff3841ede285d12e',0,9,8);
INSERT INTO "runs" VALUES('req-3ff3f239-335b-4f73-a6f1-98d74f42f7a4',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225624.6,'small','post',1767225624.6,'OK',0,1,0,0,0,'ff3841ede285d12e',0,10,8);
INSERT INTO "runs" VALUES('req-0cfa0618-0dd6-4168-a7af-ead19ccfb77c',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225626.8,'small',NULL,1767225626.8,'OK',0,1,0,0,0,'ff3841ede285d12e',0,11,NULL);
INSERT INTO "runs" VALUES('req-c3e0ae4c-3564-478b-9b87-7732f69e107e',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225648.8,'small',NULL,1767225648.8,'OK',0,1,0,1,0,'8f70708884d5c2de',346,12,NULL);
INSERT INTO "runs" VALUES('req-b6dc7d97-4131-477f-ae8c-e81d4d8c6b7e',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225648.8,'small','pre',1767225648.8,'OK',0,1,0,1,0,'8f70708884d5c2de',346,13,12);
INSERT INTO "runs" VALUES('req-62ee9daa-ee67-4454-909e-6644c0c0db88',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225648.8,'small','main',1767225648.8,'OK',0,1,0,0,0,'ff3841ede285d12e',0,14,12);
INSERT INTO "runs" VALUES('req-3cc271f5-b49c-4222-9cc3-2f0fb0ea4ce1',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225649.0,'small','post',1767225649.0,'OK',0,1,0,0,0,'ff3841ede285d12e',0,15,12);
INSERT INTO "runs" VALUES('req-8a788f9d-0d0a-47ef-93b5-8a084b6bab92',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225651.2,'small',NULL,1767225651.2,'OK',0,1,0,0,0,'ff3841ede285d12e',0,16,NULL);
INSERT INTO "runs" VALUES('req-76311605-cd22-425c-8f84-0a4f9e2d02fd',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225673.2,'small',NULL,1767225673.2,'OK',0,1,0,1,0,'8a1bfeb1931f5c78',370,17,NULL);
INSERT INTO "runs" VALUES('req-bf6ce1f4-4217-48fc-b6dd-0e8febcecb21',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225673.2,'small','pre',1767225673.2,'OK',0,1,0,1,0,'ccda3c0d6a5bb956',370,18,16);
INSERT INTO "runs" VALUES('req-cc95ab69-7633-455f-8d3b-43d636576b61',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225673.2,'small','main',1767225673.2,'OK',0,1,0,0,0,'ff3841ede285d12e',0,19,16);
INSERT INTO "runs" VALUES('req-9e55b945-4e73-4815-837e-6ba892e659c3',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225673.4,'small','post',1767225673.4,'OK',0,1,0,0,0,'ff3841ede285d12e',0,20,16);
INSERT INTO "runs" VALUES('req-f13c07d5-dd18-4cf6-9a82-0c97ba635a16',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225675.6,'small',NULL,1767225675.6,'OK',0,1,0,0,0,'ff3841ede285d12e',0,21,NULL);
INSERT INTO "runs" VALUES('req-488f8c72-1b73-422b-893c-a64aaf866440',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225697.6,'small',NULL,1767225697.6,'OK',0,1,0,1,0,'624c3f24f21a40e0',348,22,NULL);
INSERT INTO "runs" VALUES('req-560b602d-d398-4aee-bd52-91edce8acc8a',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225697.6,'small','pre',1767225697.6,'OK',0,1,0,1,0,'7e32c822ce6e7ae6',348,23,20);
INSERT INTO "runs" VALUES('req-2e3c08f5-8ba7-47b5-86dc-108342cf128b',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225697.6,'small','main',1767225697.6,'OK',0,1,0,0,0,'ff3841ede285d12e',0,24,20);
INSERT INTO "runs" VALUES('req-943f8ef1-38f7-41fb-83c2-7b7d057a4834',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225699.8,'small',NULL,1767225699.8,'OK',0,1,0,0,0,'ff3841ede285d12e',0,25,NULL);
INSERT INTO "runs" VALUES('req-0f1b268e-7e25-48f0-b11c-cf93bad3e55b',5,'directory:@NODES@','alice','fuel.example.com',22174,'sync',1767225721.8,'small',NULL,1767225721.8,'OK',0,1,0,1,0,'460446a0aa025ce9',346,26,NULL);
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
INSERT INTO "tenant_audit" VALUES(1,1767225600000000,'admin','','create','alice','run','req-36a5492d-5240-4a27-8c5e-f2d5611fb051','{"metadata": {}}');
INSERT INTO "tenant_audit" VALUES(2,1767225600000000,'admin','environments/5','home','alice','run','req-36a5492d-5240-4a27-8c5e-f2d5611fb051','{}');
INSERT INTO "tenant_audit" VALUES(3,1767225600000000,'admin','environments/5','own','alice','run','req-36a5492d-5240-4a27-8c5e-f2d5611fb051','{"data_sources": ["astute", "globals", "override/node"]}');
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
INSERT INTO "tracked_nodes" VALUES(5,'1',X'7B226B657973223A5B7B226B6579223A5B226E6F7661222C22706F7274225D2C22646967657374223A22653935343131666632633134653632343863613130336332222C227374617465223A226465706C6F796564222C2273696E6365223A32312C226F7074696F6E73223A5B5D2C2264726F707065645F6F7074696F6E73223A5B5D2C226B6570745F6F7074696F6E73223A5B5D2C22666F726D65725F646967657374223A22633263336133646161313562636138663531316363333538222C22726561645F64696765737473223A5B22653935343131666632633134653632343863613130336332225D2C22646174615F736F7572636573223A5B22617374757465225D7D5D2C2269735F726573746F726564223A66616C73652C22636865636B223A7B2270656E64696E67223A5B5D2C2270656E64696E675F736F7572636573223A5B5D7D2C22756E776174636865645F6964223A31372C22696E70757473223A5B5B5B5D2C22386633616336393963343030623761616466373136636562222C66616C73655D2C5B5B226E6F7661222C22706F7274225D2C22303038326333623638396262656237653163336161396638222C66616C73655D5D2C2269735F6E6577223A66616C73652C22756E7665726966696564223A6E756C6C2C226578706972696573223A5B5D7D',1262132231,0,0,1,0,0,0);
INSERT INTO "tracked_nodes" VALUES(5,'2',X'7B226B657973223A5B7B226B6579223A5B226E6F7661222C22706F7274225D2C22646967657374223A22633263336133646161313562636138663531316363333538222C227374617465223A226E6F74206465706C6F796564222C2273696E6365223A32312C226F7074696F6E73223A5B5D2C2264726F707065645F6F7074696F6E73223A5B5D2C226B6570745F6F7074696F6E73223A5B5D2C22666F726D65725F646967657374223A22633263336133646161313562636138663531316363333538222C22726561645F64696765737473223A5B22653935343131666632633134653632343863613130336332225D2C22646174615F736F7572636573223A5B22617374757465225D7D5D2C2269735F726573746F726564223A66616C73652C22636865636B223A7B2270656E64696E67223A5B5D2C2270656E64696E675F736F7572636573223A5B5D7D2C22756E776174636865645F6964223A32312C22696E70757473223A5B5B5B5D2C22393066303362643233663561356465336636383061636234222C66616C73655D2C5B5B226E6F7661222C22706F7274225D2C22326433343833383261313563623831363338373664623431222C66616C73655D5D2C2269735F6E6577223A66616C73652C22756E7665726966696564223A6E756C6C2C226578706972696573223A5B5D7D',1609891975,0,1,0,1,0,0);
INSERT INTO "tracked_nodes" VALUES(5,'3',X'7B226B657973223A5B7B226B6579223A5B226E6F7661222C22706F7274225D2C22646967657374223A22633263336133646161313562636138663531316363333538222C227374617465223A226465706C6F796564222C2273696E6365223A32312C226F7074696F6E73223A5B5D2C2264726F707065645F6F7074696F6E73223A5B5D2C226B6570745F6F7074696F6E73223A5B5D2C22726561645F64696765737473223A5B22633263336133646161313562636138663531316363333538225D2C22646174615F736F7572636573223A5B22617374757465225D7D5D2C2269735F726573746F726564223A66616C73652C22636865636B223A7B2270656E64696E67223A5B5D2C22756E747261636B6564223A5B5D2C2270656E64696E675F736F7572636573223A5B5D7D2C22756E776174636865645F6964223A31332C22696E70757473223A5B5B5B5D2C22393066303362643233663561356465336636383061636234222C66616C73655D2C5B5B226E6F7661222C22706F7274225D2C22326433343833383261313563623831363338373664623431222C66616C73655D5D2C2269735F6E6577223A66616C73652C22756E7665726966696564223A6E756C6C2C226578706972696573223A5B5D7D',1262132231,0,0,1,0,0,0);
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
