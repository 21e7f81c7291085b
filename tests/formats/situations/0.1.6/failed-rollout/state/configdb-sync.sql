BEGIN TRANSACTION;
CREATE TABLE configdb_sync_schema (
	version_num VARCHAR(32) NOT NULL, 
	CONSTRAINT configdb_sync_schema_pkc PRIMARY KEY (version_num)
);
INSERT INTO "configdb_sync_schema" VALUES('v0009');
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
INSERT INTO "fingerprints" VALUES('directory:@NODES@',5,'3',deflate('{"state":"5e897a677780ce86f82056cc6ef637c86340fb96b63c7a4b4fd7174300f3d6c2","node":{"id":"3","levels":[["nodes","3"]],"fqdn":"node-3.example.com","name":null,"roles":["compute"]},"rules_digest":"0fe0e963b73b5c255d4ff86a3663470441f1ff30d08e469b697ba1f48db5b008","unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"required_sources":["override/node","globals","astute"],"warnings":[],"keys_digest":"e2d76d78840f04559b1bb3abe4dde7bc0bc1ead9db590f699535fb53e9dc8a05"}'));
INSERT INTO "fingerprints" VALUES('directory:@NODES@',5,'1',deflate('{"state":"67d40f7a5781152d27a7240361574bc110e1500f2f43816f4728b9865c3fab82","node":{"id":"1","levels":[["nodes","1"]],"fqdn":"node-1.example.com","name":null,"roles":["primary-controller","rabbitmq","database","keystone","neutron"]},"rules_digest":"d876f900cf85d452c908210e4637416f4259fd1947c3247125026750e25d6397","unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"required_sources":["override/node","globals","astute"],"warnings":[],"keys_digest":"3138b7678deb6795e1bd755387c70397156632efb90b7345285b9ea67c0987e5"}'));
INSERT INTO "fingerprints" VALUES('directory:@NODES@',5,'2',deflate('{"state":"18ed865f78fb888936ee8ff1c332227d2020e2a6cd965b7714f8c70d89571203","node":{"id":"2","levels":[["nodes","2"]],"fqdn":"node-2.example.com","name":null,"roles":["compute"]},"rules_digest":"5b728e1b648178fe18cac8d5d35972a8202b49d1b3fe2c97996a4f79b59e7793","unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"required_sources":["override/node","globals","astute"],"warnings":[{"kind":"failed","key":["nova","port"],"message":"the change of nova.port is held, because it failed on node 2 at 2026-01-01 00:02 UTC (the task logging failed); correct the change, or try it again with `configdb-sync deploy --retry`","scope":null,"data_source":null,"advice":""}],"keys_digest":"e2d76d78840f04559b1bb3abe4dde7bc0bc1ead9db590f699535fb53e9dc8a05"}'));
INSERT INTO "fingerprints" VALUES('',5,'',deflate('{"revision":{"writes":64,"last_write":64,"own_writes":0},"counted_at":"0001-01-01T00:00:00Z"}'));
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
	unchecked BOOLEAN DEFAULT 0 NOT NULL, 
	erased BOOLEAN DEFAULT 0 NOT NULL, 
	CONSTRAINT pk_nodes PRIMARY KEY (source, environment, node)
);
INSERT INTO "nodes" VALUES('directory:@NODES@',5,'1','node-1.example.com','req-18926b0d-46f5-41c5-8c3b-1334d8954f17',0,0);
INSERT INTO "nodes" VALUES('directory:@NODES@',5,'2','node-2.example.com','req-18926b0d-46f5-41c5-8c3b-1334d8954f17',0,0);
INSERT INTO "nodes" VALUES('directory:@NODES@',5,'3','node-3.example.com','req-18926b0d-46f5-41c5-8c3b-1334d8954f17',0,0);
CREATE TABLE open_problems (
	environment INTEGER NOT NULL, 
	source TEXT NOT NULL, 
	node TEXT NOT NULL, 
	number INTEGER NOT NULL, 
	data_source TEXT, 
	message TEXT NOT NULL, 
	run TEXT NOT NULL, 
	from_plan BOOLEAN DEFAULT 0 NOT NULL, 
	file TEXT, 
	error_kind TEXT, 
	CONSTRAINT pk_open_problems PRIMARY KEY (environment, source, node, number)
);
CREATE TABLE override_versions (
	environment INTEGER NOT NULL, 
	number BIGINT NOT NULL, 
	body BLOB NOT NULL, 
	CONSTRAINT pk_override_versions PRIMARY KEY (environment, number)
);
INSERT INTO "override_versions" VALUES(5,15,deflate('{"digests":[[["nova","port"],"e95411ff2c14e6248ca103c2"]],"copies":{"node_ids":[],"rules":[{"scope":{"kind":"all","name":""},"key":["nova","port"],"value":999,"remove":false,"data_source":null,"reason":null,"author":"alice","created_at":"2026-01-01T00:01:13.200000Z","expires_at":null,"manager":null,"sensitive":false,"replace":false,"sent":null,"parent":[],"implied":[]}]}}'));
INSERT INTO "override_versions" VALUES(5,16,deflate('{"digests":[[["nova","port"],"c2c3a3daa15bca8f511cc358"]],"copies":{"node_ids":[],"rules":[{"scope":{"kind":"all","name":""},"key":["nova","port"],"value":4,"remove":false,"data_source":null,"reason":null,"author":"alice","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":false,"replace":false,"sent":null,"parent":[],"implied":[]}]}}'));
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
INSERT INTO "records" VALUES('directory:@NODES@',5,'1','globals',deflate('{"values_digest":"668958a009bddea20e57cbee891ab55cf0f77a145d23c0577d24a917cc5a49bd","file_digests":["1a1dca7d14c758375cfc334c4edbd52f2145709d139d49b4d40bf67ea14c64a1"],"overridden":{},"original_texts":{},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"d576685cb3f5a5a5"}'),'req-18926b0d-46f5-41c5-8c3b-1334d8954f17',1);
INSERT INTO "records" VALUES('directory:@NODES@',5,'2','globals',deflate('{"values_digest":"668958a009bddea20e57cbee891ab55cf0f77a145d23c0577d24a917cc5a49bd","file_digests":["1a1dca7d14c758375cfc334c4edbd52f2145709d139d49b4d40bf67ea14c64a1"],"overridden":{},"original_texts":{},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"d576685cb3f5a5a5"}'),'req-18926b0d-46f5-41c5-8c3b-1334d8954f17',2);
INSERT INTO "records" VALUES('directory:@NODES@',5,'3','globals',deflate('{"values_digest":"668958a009bddea20e57cbee891ab55cf0f77a145d23c0577d24a917cc5a49bd","file_digests":["1a1dca7d14c758375cfc334c4edbd52f2145709d139d49b4d40bf67ea14c64a1"],"overridden":{},"original_texts":{},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"d576685cb3f5a5a5"}'),'req-18926b0d-46f5-41c5-8c3b-1334d8954f17',3);
INSERT INTO "records" VALUES('directory:@NODES@',5,'3','astute',deflate('{"values_digest":"01f84a30f464847228950c7f5ac262ba50097346a66626e1eb68d32a7fa9b16f","file_digests":["9eb9b6e4a92b35e5c89cbfdd83e788489088f835e73806ba7bc96cacb4c38680"],"overridden":{"nova":{"node_value":[{"db_password":"old","port":1}],"written_values":[[{"db_password":"old","port":4}]]}},"original_texts":{"nova":["nova:\n  db_password: old\n  port: 1","5a62a505637aae0564cdcd5b9f1422743c7dc91978d28718202fff1281890fa3"]},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"3ae501300ad52fa3"}'),'req-44c97cfd-db07-49a5-b09d-5a7d85d4d057',15);
INSERT INTO "records" VALUES('directory:@NODES@',5,'1','astute',deflate('{"values_digest":"6a9e126d75ea99d445a5c8ab43a14027aa2a8b517ca5580b613a37250ac722b0","file_digests":["2d0f567d10ab90d7805cee7f3097d997d443e9b2c9eec9804bd15c92c1ff3e2f"],"overridden":{"nova":{"node_value":[{"db_password":"old","port":1}],"written_values":[[{"db_password":"old","port":999}]]}},"original_texts":{"nova":["nova:\n  db_password: old\n  port: 1","21d886916d3a4c2298011b9fe1dd2b194b278a4e56e94b4f670828a450c252fd"]},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"289b5abd5d489703"}'),'req-e4869f08-2b3f-4c66-b138-1e42e10ea364',19);
INSERT INTO "records" VALUES('directory:@NODES@',5,'2','astute',deflate('{"values_digest":"76f2ea89e7ab4de791596ece48d4adfefab87b12b608df2de0175a7292092ff4","file_digests":["3e7eec674065f2c82347907dd7eb8f40b5f9ec04650a7a653f4d9147e9f73043"],"overridden":{"nova":{"node_value":[{"db_password":"old","port":1}],"written_values":[[{"db_password":"old","port":4}]]}},"original_texts":{"nova":["nova:\n  db_password: old\n  port: 1","5a62a505637aae0564cdcd5b9f1422743c7dc91978d28718202fff1281890fa3"]},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"b044dbd6a825a647"}'),'req-5eb85991-184f-4b0e-846a-fa77a19ae4ad',25);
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
INSERT INTO "run_nodes" VALUES('req-18926b0d-46f5-41c5-8c3b-1334d8954f17','1','done',2,0,0);
INSERT INTO "run_nodes" VALUES('req-18926b0d-46f5-41c5-8c3b-1334d8954f17','2','done',2,0,0);
INSERT INTO "run_nodes" VALUES('req-18926b0d-46f5-41c5-8c3b-1334d8954f17','3','done',2,0,0);
INSERT INTO "run_nodes" VALUES('req-a00262a6-4ca2-4459-b2e3-fdda61c70e3c','1','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-0ad621f3-3aa4-47f5-8ac0-0636127b6cbd','1','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-ea2c6beb-d1b8-418c-a180-1f962abc2785','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-0fe1bdcf-6109-4532-acf1-17e0b5d755c3','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-a4c67563-c52b-417a-ade3-1be59d6838a1','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-138937da-4088-4220-844f-3888f755ab5f','2','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-bbfd301f-5c00-4b1b-b825-c8678a0b8156','2','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-3c035e47-c654-4009-a92c-1be987edc948','2','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-914cd953-4e2a-4b7e-b3f6-10fa26c3f8ac','2','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-4ec90767-c05f-4828-93c0-847b6c2d8349','2','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-e1c82c91-7f9a-4aa2-bebd-a2bb09ba3cc2','3','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-44c97cfd-db07-49a5-b09d-5a7d85d4d057','3','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-acdf83b8-3492-4326-b2b5-8e9c8f8975a6','3','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-0c0d529a-c9b2-4570-b037-710ba5f4a4ca','3','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-b8082544-a19f-451a-893f-33c43fb9daeb','3','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-2b87ecce-0d77-4334-b8dd-b0621c94142f','1','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-e4869f08-2b3f-4c66-b138-1e42e10ea364','1','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-37d84a29-d367-4cd2-aac9-5e3f5fde7b23','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-a2e8fced-c363-4445-830b-98431ac94ddb','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-cdcc9ac0-f579-440c-bb60-f6b75cc28fd1','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-23aed193-9389-43b3-a6fa-09dc02a964a8','2','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-91a252a0-05e8-4b95-a727-18b6881a780e','2','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-c4756309-dcea-43f1-8d25-ed89ab43c749','2','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-1be71d6b-fba4-40c9-b87b-0442284b5953','2','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-5eb85991-184f-4b0e-846a-fa77a19ae4ad','2','done',0,1,0);
CREATE TABLE run_reports (
	run TEXT NOT NULL, 
	body BLOB NOT NULL, 
	CONSTRAINT pk_run_reports PRIMARY KEY (run)
);
INSERT INTO "run_reports" VALUES('req-18926b0d-46f5-41c5-8c3b-1334d8954f17',deflate('{"json":{"run":"req-18926b0d-46f5-41c5-8c3b-1334d8954f17","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":null,"duration_seconds":0.0,"uploads":6,"writes":0,"digest":"1ba577e4b72a0f6b","unsafe_digest":null,"environment_change":{"creates_environment":true,"component":"admin/5","data_sources":["astute","globals","override/node"]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[{"data_source":"globals","file":"globals.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["debug"],"before":null,"after":"false"},{"key":["neutron_config"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]},{"data_source":"astute","file":"astute.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["uid"],"before":null,"after":"\"1\""},{"key":["fqdn"],"before":null,"after":"\"node-1.example.com\""},{"key":["user_node_name"],"before":null,"after":"\"Server 1\""},{"key":["deployment_id"],"before":null,"after":"5"},{"key":["role"],"before":null,"after":"\"primary-controller\""},{"key":["roles"],"before":null,"after":"[\"primary-controller\"]"},{"key":["workers"],"before":null,"after":"2"},{"key":["nova"],"before":null,"after":"{2 keys}"},{"key":["debug"],"before":null,"after":"false"},{"key":["external_ntp"],"before":null,"after":"\"a\""},{"key":["use_cow_images"],"before":null,"after":"true"},{"key":["quantum_settings"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":["globals","astute"],"written_sources":[]},{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"globals","file":"globals.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["debug"],"before":null,"after":"false"},{"key":["neutron_config"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]},{"data_source":"astute","file":"astute.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["uid"],"before":null,"after":"\"2\""},{"key":["fqdn"],"before":null,"after":"\"node-2.example.com\""},{"key":["user_node_name"],"before":null,"after":"\"Server 2\""},{"key":["deployment_id"],"before":null,"after":"5"},{"key":["role"],"before":null,"after":"\"compute\""},{"key":["roles"],"before":null,"after":"[\"compute\"]"},{"key":["workers"],"before":null,"after":"2"},{"key":["nova"],"before":null,"after":"{2 keys}"},{"key":["debug"],"before":null,"after":"false"},{"key":["external_ntp"],"before":null,"after":"\"a\""},{"key":["use_cow_images"],"before":null,"after":"true"},{"key":["quantum_settings"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":["globals","astute"],"written_sources":[]},{"node":"3","fqdn":"node-3.example.com","documents":[{"data_source":"globals","file":"globals.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["debug"],"before":null,"after":"false"},{"key":["neutron_config"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]},{"data_source":"astute","file":"astute.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["uid"],"before":null,"after":"\"3\""},{"key":["fqdn"],"before":null,"after":"\"node-3.example.com\""},{"key":["user_node_name"],"before":null,"after":"\"Server 3\""},{"key":["deployment_id"],"before":null,"after":"5"},{"key":["role"],"before":null,"after":"\"compute\""},{"key":["roles"],"before":null,"after":"[\"compute\"]"},{"key":["workers"],"before":null,"after":"2"},{"key":["nova"],"before":null,"after":"{2 keys}"},{"key":["debug"],"before":null,"after":"false"},{"key":["external_ntp"],"before":null,"after":"\"a\""},{"key":["use_cow_images"],"before":null,"after":"true"},{"key":["quantum_settings"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":["globals","astute"],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 3 nodes, 6 documents uploaded, 0 files written in 0.0 s","ConfigDB: created environment, component admin/5, data sources astute, globals, override/node","","node 1 (node-1.example.com)","  globals: uploaded 2 keys (first upload)","  astute: uploaded 12 keys (first upload)","","node 2 (node-2.example.com)","  globals: uploaded 2 keys (first upload)","  astute: uploaded 12 keys (first upload)","","node 3 (node-3.example.com)","  globals: uploaded 2 keys (first upload)","  astute: uploaded 12 keys (first upload)","","Run req-18926b0d-46f5-41c5-8c3b-1334d8954f17: all in sync."],"markdown":["## Run `req-18926b0d-46f5-41c5-8c3b-1334d8954f17` on environment 5","","3 nodes, 6 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`","","Creates the environment in ConfigDB: data sources `astute`, `globals`, `override/node` in component `admin/5`","","### Node `1` (`node-1.example.com`)","","- `globals`: upload 2 keys (first upload)","- `astute`: upload 12 keys (first upload)","","### Node `2` (`node-2.example.com`)","","- `globals`: upload 2 keys (first upload)","- `astute`: upload 12 keys (first upload)","","### Node `3` (`node-3.example.com`)","","- `globals`: upload 2 keys (first upload)","- `astute`: upload 12 keys (first upload)"]}'));
INSERT INTO "run_reports" VALUES('req-a00262a6-4ca2-4459-b2e3-fdda61c70e3c',deflate('{"json":{"run":"req-a00262a6-4ca2-4459-b2e3-fdda61c70e3c","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"6084d9acad87f1dc","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"4","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 1 (node-1.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 4 (override for all nodes by alice)","","Run req-a00262a6-4ca2-4459-b2e3-fdda61c70e3c: all in sync."],"markdown":["## Run `req-a00262a6-4ca2-4459-b2e3-fdda61c70e3c` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`","","### Node `1` (`node-1.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 4 (override for all nodes by alice)`"]}'));
INSERT INTO "run_reports" VALUES('req-0ad621f3-3aa4-47f5-8ac0-0636127b6cbd',deflate('{"json":{"run":"req-0ad621f3-3aa4-47f5-8ac0-0636127b6cbd","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":"pre","duration_seconds":0.0,"uploads":0,"writes":1,"digest":"6084d9acad87f1dc","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"4","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 1 (node-1.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 4 (override for all nodes by alice)","","Run req-0ad621f3-3aa4-47f5-8ac0-0636127b6cbd: all in sync."],"markdown":["## Run `req-0ad621f3-3aa4-47f5-8ac0-0636127b6cbd` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`","","### Node `1` (`node-1.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 4 (override for all nodes by alice)`"]}'));
INSERT INTO "run_reports" VALUES('req-ea2c6beb-d1b8-418c-a180-1f962abc2785',deflate('{"json":{"run":"req-ea2c6beb-d1b8-418c-a180-1f962abc2785","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":"main","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 1","","Run req-ea2c6beb-d1b8-418c-a180-1f962abc2785: all in sync."],"markdown":["## Run `req-ea2c6beb-d1b8-418c-a180-1f962abc2785` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-0fe1bdcf-6109-4532-acf1-17e0b5d755c3',deflate('{"json":{"run":"req-0fe1bdcf-6109-4532-acf1-17e0b5d755c3","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":"post","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 1","","Run req-0fe1bdcf-6109-4532-acf1-17e0b5d755c3: all in sync."],"markdown":["## Run `req-0fe1bdcf-6109-4532-acf1-17e0b5d755c3` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-a4c67563-c52b-417a-ade3-1be59d6838a1',deflate('{"json":{"run":"req-a4c67563-c52b-417a-ade3-1be59d6838a1","environment":5,"started_at":"2026-01-01T00:00:02+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 1","","Run req-a4c67563-c52b-417a-ade3-1be59d6838a1: all in sync."],"markdown":["## Run `req-a4c67563-c52b-417a-ade3-1be59d6838a1` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:02+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-138937da-4088-4220-844f-3888f755ab5f',deflate('{"json":{"run":"req-138937da-4088-4220-844f-3888f755ab5f","environment":5,"started_at":"2026-01-01T00:00:24+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"94b33474eae38fa6","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"4","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 2 (node-2.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 4 (override for all nodes by alice)","","Run req-138937da-4088-4220-844f-3888f755ab5f: all in sync."],"markdown":["## Run `req-138937da-4088-4220-844f-3888f755ab5f` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:24+00:00. Outcome `OK`: `all in sync.`","","### Node `2` (`node-2.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 4 (override for all nodes by alice)`"]}'));
INSERT INTO "run_reports" VALUES('req-bbfd301f-5c00-4b1b-b825-c8678a0b8156',deflate('{"json":{"run":"req-bbfd301f-5c00-4b1b-b825-c8678a0b8156","environment":5,"started_at":"2026-01-01T00:00:24+00:00","stage":"pre","duration_seconds":0.0,"uploads":0,"writes":1,"digest":"94b33474eae38fa6","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"4","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 2 (node-2.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 4 (override for all nodes by alice)","","Run req-bbfd301f-5c00-4b1b-b825-c8678a0b8156: all in sync."],"markdown":["## Run `req-bbfd301f-5c00-4b1b-b825-c8678a0b8156` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:24+00:00. Outcome `OK`: `all in sync.`","","### Node `2` (`node-2.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 4 (override for all nodes by alice)`"]}'));
INSERT INTO "run_reports" VALUES('req-3c035e47-c654-4009-a92c-1be987edc948',deflate('{"json":{"run":"req-3c035e47-c654-4009-a92c-1be987edc948","environment":5,"started_at":"2026-01-01T00:00:24+00:00","stage":"main","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 2","","Run req-3c035e47-c654-4009-a92c-1be987edc948: all in sync."],"markdown":["## Run `req-3c035e47-c654-4009-a92c-1be987edc948` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:24+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-914cd953-4e2a-4b7e-b3f6-10fa26c3f8ac',deflate('{"json":{"run":"req-914cd953-4e2a-4b7e-b3f6-10fa26c3f8ac","environment":5,"started_at":"2026-01-01T00:00:24+00:00","stage":"post","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 2","","Run req-914cd953-4e2a-4b7e-b3f6-10fa26c3f8ac: all in sync."],"markdown":["## Run `req-914cd953-4e2a-4b7e-b3f6-10fa26c3f8ac` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:24+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-4ec90767-c05f-4828-93c0-847b6c2d8349',deflate('{"json":{"run":"req-4ec90767-c05f-4828-93c0-847b6c2d8349","environment":5,"started_at":"2026-01-01T00:00:26+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 2","","Run req-4ec90767-c05f-4828-93c0-847b6c2d8349: all in sync."],"markdown":["## Run `req-4ec90767-c05f-4828-93c0-847b6c2d8349` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:26+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-e1c82c91-7f9a-4aa2-bebd-a2bb09ba3cc2',deflate('{"json":{"run":"req-e1c82c91-7f9a-4aa2-bebd-a2bb09ba3cc2","environment":5,"started_at":"2026-01-01T00:00:48+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"8f70708884d5c2de","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"3","fqdn":"node-3.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"4","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 3 (node-3.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 4 (override for all nodes by alice)","","Run req-e1c82c91-7f9a-4aa2-bebd-a2bb09ba3cc2: all in sync."],"markdown":["## Run `req-e1c82c91-7f9a-4aa2-bebd-a2bb09ba3cc2` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:48+00:00. Outcome `OK`: `all in sync.`","","### Node `3` (`node-3.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 4 (override for all nodes by alice)`"]}'));
INSERT INTO "run_reports" VALUES('req-44c97cfd-db07-49a5-b09d-5a7d85d4d057',deflate('{"json":{"run":"req-44c97cfd-db07-49a5-b09d-5a7d85d4d057","environment":5,"started_at":"2026-01-01T00:00:48+00:00","stage":"pre","duration_seconds":0.0,"uploads":0,"writes":1,"digest":"8f70708884d5c2de","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"3","fqdn":"node-3.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"4","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 3 (node-3.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 4 (override for all nodes by alice)","","Run req-44c97cfd-db07-49a5-b09d-5a7d85d4d057: all in sync."],"markdown":["## Run `req-44c97cfd-db07-49a5-b09d-5a7d85d4d057` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:48+00:00. Outcome `OK`: `all in sync.`","","### Node `3` (`node-3.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 4 (override for all nodes by alice)`"]}'));
INSERT INTO "run_reports" VALUES('req-acdf83b8-3492-4326-b2b5-8e9c8f8975a6',deflate('{"json":{"run":"req-acdf83b8-3492-4326-b2b5-8e9c8f8975a6","environment":5,"started_at":"2026-01-01T00:00:48+00:00","stage":"main","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"3","fqdn":"node-3.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 3","","Run req-acdf83b8-3492-4326-b2b5-8e9c8f8975a6: all in sync."],"markdown":["## Run `req-acdf83b8-3492-4326-b2b5-8e9c8f8975a6` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:48+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-0c0d529a-c9b2-4570-b037-710ba5f4a4ca',deflate('{"json":{"run":"req-0c0d529a-c9b2-4570-b037-710ba5f4a4ca","environment":5,"started_at":"2026-01-01T00:00:49+00:00","stage":"post","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"3","fqdn":"node-3.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 3","","Run req-0c0d529a-c9b2-4570-b037-710ba5f4a4ca: all in sync."],"markdown":["## Run `req-0c0d529a-c9b2-4570-b037-710ba5f4a4ca` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:49+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-b8082544-a19f-451a-893f-33c43fb9daeb',deflate('{"json":{"run":"req-b8082544-a19f-451a-893f-33c43fb9daeb","environment":5,"started_at":"2026-01-01T00:00:51+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"3","fqdn":"node-3.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 3","","Run req-b8082544-a19f-451a-893f-33c43fb9daeb: all in sync."],"markdown":["## Run `req-b8082544-a19f-451a-893f-33c43fb9daeb` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:51+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-2b87ecce-0d77-4334-b8dd-b0621c94142f',deflate('{"json":{"run":"req-2b87ecce-0d77-4334-b8dd-b0621c94142f","environment":5,"started_at":"2026-01-01T00:01:13+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"2e143523a059d3cc","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"4","after":"999","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:01:13.200000Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 1 (node-1.example.com)","  astute.yaml: wrote","    ~ nova.port: 4 -> 999 (override for all nodes by alice)","","Run req-2b87ecce-0d77-4334-b8dd-b0621c94142f: all in sync."],"markdown":["## Run `req-2b87ecce-0d77-4334-b8dd-b0621c94142f` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:01:13+00:00. Outcome `OK`: `all in sync.`","","### Node `1` (`node-1.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 4 -> 999 (override for all nodes by alice)`"]}'));
INSERT INTO "run_reports" VALUES('req-e4869f08-2b3f-4c66-b138-1e42e10ea364',deflate('{"json":{"run":"req-e4869f08-2b3f-4c66-b138-1e42e10ea364","environment":5,"started_at":"2026-01-01T00:01:13+00:00","stage":"pre","duration_seconds":0.0,"uploads":0,"writes":1,"digest":"ccda3c0d6a5bb956","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"999","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:01:13.200000Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 1 (node-1.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 999 (override for all nodes by alice)","","Run req-e4869f08-2b3f-4c66-b138-1e42e10ea364: all in sync."],"markdown":["## Run `req-e4869f08-2b3f-4c66-b138-1e42e10ea364` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:01:13+00:00. Outcome `OK`: `all in sync.`","","### Node `1` (`node-1.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 999 (override for all nodes by alice)`"]}'));
INSERT INTO "run_reports" VALUES('req-37d84a29-d367-4cd2-aac9-5e3f5fde7b23',deflate('{"json":{"run":"req-37d84a29-d367-4cd2-aac9-5e3f5fde7b23","environment":5,"started_at":"2026-01-01T00:01:13+00:00","stage":"main","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 1","","Run req-37d84a29-d367-4cd2-aac9-5e3f5fde7b23: all in sync."],"markdown":["## Run `req-37d84a29-d367-4cd2-aac9-5e3f5fde7b23` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:01:13+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-a2e8fced-c363-4445-830b-98431ac94ddb',deflate('{"json":{"run":"req-a2e8fced-c363-4445-830b-98431ac94ddb","environment":5,"started_at":"2026-01-01T00:01:13+00:00","stage":"post","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 1","","Run req-a2e8fced-c363-4445-830b-98431ac94ddb: all in sync."],"markdown":["## Run `req-a2e8fced-c363-4445-830b-98431ac94ddb` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:01:13+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-cdcc9ac0-f579-440c-bb60-f6b75cc28fd1',deflate('{"json":{"run":"req-cdcc9ac0-f579-440c-bb60-f6b75cc28fd1","environment":5,"started_at":"2026-01-01T00:01:15+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 1","","Run req-cdcc9ac0-f579-440c-bb60-f6b75cc28fd1: all in sync."],"markdown":["## Run `req-cdcc9ac0-f579-440c-bb60-f6b75cc28fd1` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:01:15+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-23aed193-9389-43b3-a6fa-09dc02a964a8',deflate('{"json":{"run":"req-23aed193-9389-43b3-a6fa-09dc02a964a8","environment":5,"started_at":"2026-01-01T00:01:37+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"8e79fe4de1a7994e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"4","after":"999","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:01:13.200000Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 2 (node-2.example.com)","  astute.yaml: wrote","    ~ nova.port: 4 -> 999 (override for all nodes by alice)","","Run req-23aed193-9389-43b3-a6fa-09dc02a964a8: all in sync."],"markdown":["## Run `req-23aed193-9389-43b3-a6fa-09dc02a964a8` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:01:37+00:00. Outcome `OK`: `all in sync.`","","### Node `2` (`node-2.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 4 -> 999 (override for all nodes by alice)`"]}'));
INSERT INTO "run_reports" VALUES('req-91a252a0-05e8-4b95-a727-18b6881a780e',deflate('{"json":{"run":"req-91a252a0-05e8-4b95-a727-18b6881a780e","environment":5,"started_at":"2026-01-01T00:01:37+00:00","stage":"pre","duration_seconds":0.0,"uploads":0,"writes":1,"digest":"7e32c822ce6e7ae6","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"999","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:01:13.200000Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 2 (node-2.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 999 (override for all nodes by alice)","","Run req-91a252a0-05e8-4b95-a727-18b6881a780e: all in sync."],"markdown":["## Run `req-91a252a0-05e8-4b95-a727-18b6881a780e` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:01:37+00:00. Outcome `OK`: `all in sync.`","","### Node `2` (`node-2.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 999 (override for all nodes by alice)`"]}'));
INSERT INTO "run_reports" VALUES('req-c4756309-dcea-43f1-8d25-ed89ab43c749',deflate('{"json":{"run":"req-c4756309-dcea-43f1-8d25-ed89ab43c749","environment":5,"started_at":"2026-01-01T00:01:37+00:00","stage":"main","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 2","","Run req-c4756309-dcea-43f1-8d25-ed89ab43c749: all in sync."],"markdown":["## Run `req-c4756309-dcea-43f1-8d25-ed89ab43c749` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:01:37+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-1be71d6b-fba4-40c9-b87b-0442284b5953',deflate('{"json":{"run":"req-1be71d6b-fba4-40c9-b87b-0442284b5953","environment":5,"started_at":"2026-01-01T00:01:39+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 2","","Run req-1be71d6b-fba4-40c9-b87b-0442284b5953: all in sync."],"markdown":["## Run `req-1be71d6b-fba4-40c9-b87b-0442284b5953` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:01:39+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-5eb85991-184f-4b0e-846a-fa77a19ae4ad',deflate('{"json":{"run":"req-5eb85991-184f-4b0e-846a-fa77a19ae4ad","environment":5,"started_at":"2026-01-01T00:02:01+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"2ac72aa698ec5235","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"999","after":"4","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[{"kind":"failed","key":["nova","port"],"message":"the change of nova.port is held, because it failed on node 2 at 2026-01-01 00:02 UTC (the task logging failed); correct the change, or try it again with `configdb-sync deploy --retry`"}],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 2 (node-2.example.com)","  astute.yaml: wrote","    ~ nova.port: 999 -> 4 (override for all nodes by alice)","","Warnings:","  the change of nova.port is held, because it failed on node 2 at 2026-01-01 00:02 UTC (the task logging failed); correct the change, or try it again with `configdb-sync deploy --retry` (node 2)","","Run req-5eb85991-184f-4b0e-846a-fa77a19ae4ad: all in sync."],"markdown":["## Run `req-5eb85991-184f-4b0e-846a-fa77a19ae4ad` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:02:01+00:00. Outcome `OK`: `all in sync.`","","### Node `2` (`node-2.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 999 -> 4 (override for all nodes by alice)`","","### Warnings (1)","","- ``the change of nova.port is held, because it failed on node 2 at 2026-01-01 00:02 UTC (the task logging failed); correct the change, or try it again with `configdb-sync deploy --retry` (node 2)``"]}'));
CREATE TABLE runs (
	id TEXT NOT NULL, 
	environment INTEGER NOT NULL, 
	source TEXT NOT NULL, 
	author TEXT NOT NULL, 
	host TEXT NOT NULL, 
	pid INTEGER NOT NULL, 
	kind TEXT NOT NULL, 
	stage TEXT, 
	environment_name TEXT, 
	started DOUBLE NOT NULL, 
	finished DOUBLE, 
	outcome TEXT, 
	exit INTEGER, 
	nodes INTEGER, 
	uploads INTEGER, 
	writes INTEGER, 
	problems INTEGER, 
	digest TEXT, 
	bytes BIGINT, 
	number BIGINT DEFAULT '0' NOT NULL, 
	deployment BIGINT, 
	CONSTRAINT pk_runs PRIMARY KEY (id)
);
INSERT INTO "runs" VALUES('req-18926b0d-46f5-41c5-8c3b-1334d8954f17',5,'directory:@NODES@','alice','fuel.example.com',2550,'sync',NULL,'small',1767225600.0,1767225600.0,'OK',0,3,6,0,0,'1ba577e4b72a0f6b',1114,1,NULL);
INSERT INTO "runs" VALUES('req-a00262a6-4ca2-4459-b2e3-fdda61c70e3c',5,'directory:@NODES@','alice','fuel.example.com',2550,'sync',NULL,'small',1767225600.0,1767225600.0,'OK',0,1,0,1,0,'6084d9acad87f1dc',395,2,NULL);
INSERT INTO "runs" VALUES('req-0ad621f3-3aa4-47f5-8ac0-0636127b6cbd',5,'directory:@NODES@','alice','fuel.example.com',2550,'sync','pre','small',1767225600.0,1767225600.0,'OK',0,1,0,1,0,'6084d9acad87f1dc',395,3,4);
INSERT INTO "runs" VALUES('req-ea2c6beb-d1b8-418c-a180-1f962abc2785',5,'directory:@NODES@','alice','fuel.example.com',2550,'sync','main','small',1767225600.0,1767225600.0,'OK',0,1,0,0,0,'ff3841ede285d12e',0,4,4);
INSERT INTO "runs" VALUES('req-0fe1bdcf-6109-4532-acf1-17e0b5d755c3',5,'directory:@NODES@','alice','fuel.example.com',2550,'sync','post','small',1767225600.2,1767225600.2,'OK',0,1,0,0,0,'ff3841ede285d12e',0,5,4);
INSERT INTO "runs" VALUES('req-a4c67563-c52b-417a-ade3-1be59d6838a1',5,'directory:@NODES@','alice','fuel.example.com',2550,'sync',NULL,'small',1767225602.4,1767225602.4,'OK',0,1,0,0,0,'ff3841ede285d12e',0,6,NULL);
INSERT INTO "runs" VALUES('req-138937da-4088-4220-844f-3888f755ab5f',5,'directory:@NODES@','alice','fuel.example.com',2550,'sync',NULL,'small',1767225624.4,1767225624.4,'OK',0,1,0,1,0,'94b33474eae38fa6',373,7,NULL);
INSERT INTO "runs" VALUES('req-bbfd301f-5c00-4b1b-b825-c8678a0b8156',5,'directory:@NODES@','alice','fuel.example.com',2550,'sync','pre','small',1767225624.4,1767225624.4,'OK',0,1,0,1,0,'94b33474eae38fa6',373,8,8);
INSERT INTO "runs" VALUES('req-3c035e47-c654-4009-a92c-1be987edc948',5,'directory:@NODES@','alice','fuel.example.com',2550,'sync','main','small',1767225624.4,1767225624.4,'OK',0,1,0,0,0,'ff3841ede285d12e',0,9,8);
INSERT INTO "runs" VALUES('req-914cd953-4e2a-4b7e-b3f6-10fa26c3f8ac',5,'directory:@NODES@','alice','fuel.example.com',2550,'sync','post','small',1767225624.6,1767225624.6,'OK',0,1,0,0,0,'ff3841ede285d12e',0,10,8);
INSERT INTO "runs" VALUES('req-4ec90767-c05f-4828-93c0-847b6c2d8349',5,'directory:@NODES@','alice','fuel.example.com',2550,'sync',NULL,'small',1767225626.8,1767225626.8,'OK',0,1,0,0,0,'ff3841ede285d12e',0,11,NULL);
INSERT INTO "runs" VALUES('req-e1c82c91-7f9a-4aa2-bebd-a2bb09ba3cc2',5,'directory:@NODES@','alice','fuel.example.com',2550,'sync',NULL,'small',1767225648.8,1767225648.8,'OK',0,1,0,1,0,'8f70708884d5c2de',373,12,NULL);
INSERT INTO "runs" VALUES('req-44c97cfd-db07-49a5-b09d-5a7d85d4d057',5,'directory:@NODES@','alice','fuel.example.com',2550,'sync','pre','small',1767225648.8,1767225648.8,'OK',0,1,0,1,0,'8f70708884d5c2de',373,13,12);
INSERT INTO "runs" VALUES('req-acdf83b8-3492-4326-b2b5-8e9c8f8975a6',5,'directory:@NODES@','alice','fuel.example.com',2550,'sync','main','small',1767225648.8,1767225648.8,'OK',0,1,0,0,0,'ff3841ede285d12e',0,14,12);
INSERT INTO "runs" VALUES('req-0c0d529a-c9b2-4570-b037-710ba5f4a4ca',5,'directory:@NODES@','alice','fuel.example.com',2550,'sync','post','small',1767225649.0,1767225649.0,'OK',0,1,0,0,0,'ff3841ede285d12e',0,15,12);
INSERT INTO "runs" VALUES('req-b8082544-a19f-451a-893f-33c43fb9daeb',5,'directory:@NODES@','alice','fuel.example.com',2550,'sync',NULL,'small',1767225651.2,1767225651.2,'OK',0,1,0,0,0,'ff3841ede285d12e',0,16,NULL);
INSERT INTO "runs" VALUES('req-2b87ecce-0d77-4334-b8dd-b0621c94142f',5,'directory:@NODES@','alice','fuel.example.com',2550,'sync',NULL,'small',1767225673.2,1767225673.2,'OK',0,1,0,1,0,'2e143523a059d3cc',397,17,NULL);
INSERT INTO "runs" VALUES('req-e4869f08-2b3f-4c66-b138-1e42e10ea364',5,'directory:@NODES@','alice','fuel.example.com',2550,'sync','pre','small',1767225673.2,1767225673.2,'OK',0,1,0,1,0,'ccda3c0d6a5bb956',397,18,16);
INSERT INTO "runs" VALUES('req-37d84a29-d367-4cd2-aac9-5e3f5fde7b23',5,'directory:@NODES@','alice','fuel.example.com',2550,'sync','main','small',1767225673.2,1767225673.2,'OK',0,1,0,0,0,'ff3841ede285d12e',0,19,16);
INSERT INTO "runs" VALUES('req-a2e8fced-c363-4445-830b-98431ac94ddb',5,'directory:@NODES@','alice','fuel.example.com',2550,'sync','post','small',1767225673.4,1767225673.4,'OK',0,1,0,0,0,'ff3841ede285d12e',0,20,16);
INSERT INTO "runs" VALUES('req-cdcc9ac0-f579-440c-bb60-f6b75cc28fd1',5,'directory:@NODES@','alice','fuel.example.com',2550,'sync',NULL,'small',1767225675.6,1767225675.6,'OK',0,1,0,0,0,'ff3841ede285d12e',0,21,NULL);
INSERT INTO "runs" VALUES('req-23aed193-9389-43b3-a6fa-09dc02a964a8',5,'directory:@NODES@','alice','fuel.example.com',2550,'sync',NULL,'small',1767225697.6,1767225697.6,'OK',0,1,0,1,0,'8e79fe4de1a7994e',375,22,NULL);
INSERT INTO "runs" VALUES('req-91a252a0-05e8-4b95-a727-18b6881a780e',5,'directory:@NODES@','alice','fuel.example.com',2550,'sync','pre','small',1767225697.6,1767225697.6,'OK',0,1,0,1,0,'7e32c822ce6e7ae6',375,23,20);
INSERT INTO "runs" VALUES('req-c4756309-dcea-43f1-8d25-ed89ab43c749',5,'directory:@NODES@','alice','fuel.example.com',2550,'sync','main','small',1767225697.6,1767225697.6,'OK',0,1,0,0,0,'ff3841ede285d12e',0,24,20);
INSERT INTO "runs" VALUES('req-1be71d6b-fba4-40c9-b87b-0442284b5953',5,'directory:@NODES@','alice','fuel.example.com',2550,'sync',NULL,'small',1767225699.8,1767225699.8,'OK',0,1,0,0,0,'ff3841ede285d12e',0,25,NULL);
INSERT INTO "runs" VALUES('req-5eb85991-184f-4b0e-846a-fa77a19ae4ad',5,'directory:@NODES@','alice','fuel.example.com',2550,'sync',NULL,'small',1767225721.8,1767225721.8,'OK',0,1,0,1,0,'2ac72aa698ec5235',373,26,NULL);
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
INSERT INTO "tenant_audit" VALUES(1,1767225600000000,'admin','','create','alice','run','req-3c667df3-f561-4934-be18-aae486e27afb','{"metadata": {}}');
INSERT INTO "tenant_audit" VALUES(2,1767225600000000,'admin','environments/5','home','alice','run','req-3c667df3-f561-4934-be18-aae486e27afb','{}');
INSERT INTO "tenant_audit" VALUES(3,1767225600000000,'admin','environments/5','own','alice','run','req-3c667df3-f561-4934-be18-aae486e27afb','{"data_sources": ["astute", "globals", "override/node"]}');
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
	set_by_driver BOOLEAN DEFAULT 0 NOT NULL, 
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
	updated BIGINT NOT NULL, 
	set_by_driver BOOLEAN DEFAULT 0 NOT NULL, 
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
	set_by_driver BOOLEAN DEFAULT 0 NOT NULL, 
	deleted BIGINT, 
	purge_after BIGINT, 
	token_replaced BIGINT, 
	CONSTRAINT ck_tenants_id_length CHECK (length(id) BETWEEN 1 AND 255), 
	CONSTRAINT uq_tenants_id UNIQUE (id)
);
INSERT INTO "tenants" VALUES(1,'admin','{}',1,3,1,0,1,'error','1 of 3 data sources: ERROR; astute in environment 5 (a change failed; node 2: changes are synced but not deployed)',69,59,1767225600000000,1767225721800000,0,NULL,NULL,NULL);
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
INSERT INTO "tracked_nodes" VALUES(5,'1',X'7B226B657973223A5B7B226B6579223A5B226E6F7661222C22706F7274225D2C22646967657374223A22653935343131666632633134653632343863613130336332222C227374617465223A226465706C6F796564222C2273696E6365223A32312C226F7074696F6E73223A5B5D2C2264726F707065645F6F7074696F6E73223A5B5D2C226B6570745F6F7074696F6E73223A5B5D2C22666F726D65725F646967657374223A22633263336133646161313562636138663531316363333538222C22726561645F64696765737473223A5B22653935343131666632633134653632343863613130336332225D2C22646174615F736F7572636573223A5B22617374757465225D7D5D2C2269735F726573746F726564223A66616C73652C22636865636B223A7B2270656E64696E67223A5B5D2C22756E747261636B6564223A5B5D2C2270656E64696E675F736F7572636573223A5B5D7D2C22756E776174636865645F6964223A31372C22696E70757473223A5B5B5B5D2C22386633616336393963343030623761616466373136636562222C66616C73655D2C5B5B226E6F7661222C22706F7274225D2C22343865393639356334613136353533663130643564376634222C66616C73655D5D2C2269735F6E6577223A66616C73652C2266697273745F6465706C6F796D656E745F6964223A6E756C6C2C22756E7665726966696564223A6E756C6C2C226578706972696573223A5B5D7D',1978564357,0,0,1,0,0,0);
INSERT INTO "tracked_nodes" VALUES(5,'2',X'7B226B657973223A5B7B226B6579223A5B226E6F7661222C22706F7274225D2C22646967657374223A22633263336133646161313562636138663531316363333538222C227374617465223A226E6F74206465706C6F796564222C2273696E6365223A32312C226F7074696F6E73223A5B5D2C2264726F707065645F6F7074696F6E73223A5B5D2C226B6570745F6F7074696F6E73223A5B5D2C22666F726D65725F646967657374223A22633263336133646161313562636138663531316363333538222C22726561645F64696765737473223A5B22653935343131666632633134653632343863613130336332225D2C22646174615F736F7572636573223A5B22617374757465225D7D5D2C2269735F726573746F726564223A66616C73652C22636865636B223A7B2270656E64696E67223A5B5D2C22756E747261636B6564223A5B5D2C2270656E64696E675F736F7572636573223A5B5D7D2C22756E776174636865645F6964223A32312C22696E70757473223A5B5B5B5D2C22393066303362643233663561356465336636383061636234222C66616C73655D2C5B5B226E6F7661222C22706F7274225D2C22323732656636346464666362376534386233633162636537222C66616C73655D5D2C2269735F6E6577223A66616C73652C2266697273745F6465706C6F796D656E745F6964223A6E756C6C2C22756E7665726966696564223A6E756C6C2C226578706972696573223A5B5D7D',1963398113,0,1,0,1,0,0);
INSERT INTO "tracked_nodes" VALUES(5,'3',X'7B226B657973223A5B7B226B6579223A5B226E6F7661222C22706F7274225D2C22646967657374223A22633263336133646161313562636138663531316363333538222C227374617465223A226465706C6F796564222C2273696E6365223A32312C226F7074696F6E73223A5B5D2C2264726F707065645F6F7074696F6E73223A5B5D2C226B6570745F6F7074696F6E73223A5B5D2C22726561645F64696765737473223A5B22633263336133646161313562636138663531316363333538225D2C22646174615F736F7572636573223A5B22617374757465225D7D5D2C2269735F726573746F726564223A66616C73652C22636865636B223A7B2270656E64696E67223A5B5D2C22756E747261636B6564223A5B5D2C2270656E64696E675F736F7572636573223A5B5D7D2C22756E776174636865645F6964223A31332C22696E70757473223A5B5B5B5D2C22393066303362643233663561356465336636383061636234222C66616C73655D2C5B5B226E6F7661222C22706F7274225D2C22323732656636346464666362376534386233633162636537222C66616C73655D5D2C2269735F6E6577223A66616C73652C2266697273745F6465706C6F796D656E745F6964223A6E756C6C2C22756E7665726966696564223A6E756C6C2C226578706972696573223A5B5D7D',1978564357,0,0,1,0,0,0);
CREATE TABLE uploads (
	environment INTEGER NOT NULL, 
	number BIGINT NOT NULL, 
	body BLOB NOT NULL, 
	CONSTRAINT pk_uploads PRIMARY KEY (environment, number)
);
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
	overdue_at DOUBLE, 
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
CREATE INDEX runs_by_environment ON runs (environment, number);
CREATE INDEX runs_by_number ON runs (number);
CREATE INDEX records_by_number ON records (number);
CREATE INDEX records_by_node ON records (node);
CREATE INDEX findings_by_environment ON findings (environment, resolved_at);
CREATE INDEX ix_tenants_purge_after ON tenants (purge_after);
CREATE INDEX ix_tenant_former_homes_resource ON tenant_former_homes (resource);
CREATE INDEX ix_tenant_ended_sessions_until ON tenant_ended_sessions (until);
CREATE INDEX ix_tenant_status_turns_polled_at ON tenant_status_turns (polled_at);
CREATE INDEX ix_tenant_audit_tenant_number ON tenant_audit (tenant, number);
CREATE INDEX ix_tenant_holdings_environment ON tenant_holdings (environment);
CREATE UNIQUE INDEX uq_tenant_holdings_home ON tenant_holdings (environment) WHERE home;
CREATE INDEX ix_tenant_resources_holding_name ON tenant_resources (holding, name);
CREATE INDEX ix_tenant_former_holders_holding ON tenant_former_holders (holding);
DELETE FROM "sqlite_sequence";
INSERT INTO "sqlite_sequence" VALUES('tenants',1);
INSERT INTO "sqlite_sequence" VALUES('tenant_audit',3);
INSERT INTO "sqlite_sequence" VALUES('tenant_holdings',1);
INSERT INTO "sqlite_sequence" VALUES('tenant_outbox',1);
INSERT INTO "sqlite_sequence" VALUES('tenant_resources',3);
COMMIT;
