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
INSERT INTO "findings" VALUES('9a8098d354076e15c262ff6f8ffd25b3',5,'rollout-unfinished','','','','nova.conf:DEFAULT/instance_build_timeout','the change of nova.conf:DEFAULT/instance_build_timeout is blocked until a rollout succeeds; if no rollout is running, continue with `configdb-sync deploy`',1,1767225644.0,1767225644.0,1767225704.0,NULL);
INSERT INTO "findings" VALUES('bca2e78bc743de5aaeea9ef989b6dd13',5,'value-failed','','','','nova.conf:DEFAULT/instance_build_timeout','nova.conf:DEFAULT/instance_build_timeout = 999 failed on node 3 at 2026-01-01 00:01 UTC (down: nova-compute)',1,1767225704.0,1767225726.0,NULL,1);
CREATE TABLE fingerprints (
	source TEXT NOT NULL, 
	environment INTEGER NOT NULL, 
	node TEXT NOT NULL, 
	body BLOB NOT NULL, 
	CONSTRAINT pk_fingerprints PRIMARY KEY (source, environment, node)
);
INSERT INTO "fingerprints" VALUES('directory:@NODES@',5,'1',deflate('{"state":"8f1f4998f1806bacdb8fcc80be30348dffb5248845fd89e49adfceb9fb11f59f","node":{"id":"1","levels":[["nodes","1"]],"fqdn":"node-1.example.com","name":null,"roles":["primary-controller","rabbitmq","database","keystone","neutron"]},"rules_digest":"4f53cda18c2baa0c0354bb5f9a3ecbe5ed12ab4d8e11ba873c2f11161202b945","unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"required_sources":["override/node","globals","astute"],"warnings":[],"keys_digest":"4f53cda18c2baa0c0354bb5f9a3ecbe5ed12ab4d8e11ba873c2f11161202b945"}'));
INSERT INTO "fingerprints" VALUES('directory:@NODES@',5,'2',deflate('{"state":"55a8310927bdd66329a98465f743c8835cd3e9c9ceebed06547bf28cee1fe3d2","node":{"id":"2","levels":[["nodes","2"]],"fqdn":"node-2.example.com","name":null,"roles":["compute"]},"rules_digest":"2785f29edd21da20a3ae462c0081a4b113875d4a12a7a132f12364d911e5811a","unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"required_sources":["override/node","globals","astute"],"warnings":[],"keys_digest":"42fdff03c34aa981cd344a93d4475fce765a9dd131cfeb2fd44bbd0b02eed390"}'));
INSERT INTO "fingerprints" VALUES('directory:@NODES@',5,'3',deflate('{"state":"07f1388bdaebe3def11f832106e265f46a65920d7a54f26b1c6382a3ee28f1cf","node":{"id":"3","levels":[["nodes","3"]],"fqdn":"node-3.example.com","name":null,"roles":["compute"]},"rules_digest":"b2949b55d979bcdec20ff7851d0fcfb9237a457206be1843d18e1e752fe75fa3","unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"required_sources":["override/node","globals","astute"],"warnings":[{"kind":"failed","key":["configuration","nova_config","DEFAULT/instance_build_timeout","value"],"message":"the change of nova.conf:DEFAULT/instance_build_timeout is blocked, because it failed on node 3 at 2026-01-01 00:01 UTC (down: nova-compute); correct the change, or try it again with `configdb-sync deploy --retry`","scope":[],"data_source":null}],"keys_digest":"7c3fac79fceffbe198d3afd9edb6d2500e0a8bb804f39c2201d23a12e85649b8"}'));
INSERT INTO "fingerprints" VALUES('',5,'',deflate('{"revision":{"writes":51,"last_write":51,"own_writes":0},"counted_at":"0001-01-01T00:00:00Z"}'));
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
INSERT INTO "nodes" VALUES('directory:@NODES@',5,'1','node-1.example.com','req-caa7cd27-6ee5-4d6a-8961-23d5aa459415',0);
INSERT INTO "nodes" VALUES('directory:@NODES@',5,'2','node-2.example.com','req-caa7cd27-6ee5-4d6a-8961-23d5aa459415',0);
INSERT INTO "nodes" VALUES('directory:@NODES@',5,'3','node-3.example.com','req-caa7cd27-6ee5-4d6a-8961-23d5aa459415',0);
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
INSERT INTO "records" VALUES('directory:@NODES@',5,'1','globals',deflate('{"values_digest":"668958a009bddea20e57cbee891ab55cf0f77a145d23c0577d24a917cc5a49bd","file_digests":["1a1dca7d14c758375cfc334c4edbd52f2145709d139d49b4d40bf67ea14c64a1"],"overridden":{},"original_texts":{},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"d576685cb3f5a5a5"}'),'req-caa7cd27-6ee5-4d6a-8961-23d5aa459415',1);
INSERT INTO "records" VALUES('directory:@NODES@',5,'1','astute',deflate('{"values_digest":"6a9e126d75ea99d445a5c8ab43a14027aa2a8b517ca5580b613a37250ac722b0","file_digests":["8a1230ee85f8739782a42d671e04c6927db80cd2c1c41adcfdaab4d17171da85"],"overridden":{},"original_texts":{},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"6d5119bc6dce167e"}'),'req-caa7cd27-6ee5-4d6a-8961-23d5aa459415',1);
INSERT INTO "records" VALUES('directory:@NODES@',5,'2','globals',deflate('{"values_digest":"668958a009bddea20e57cbee891ab55cf0f77a145d23c0577d24a917cc5a49bd","file_digests":["1a1dca7d14c758375cfc334c4edbd52f2145709d139d49b4d40bf67ea14c64a1"],"overridden":{},"original_texts":{},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"d576685cb3f5a5a5"}'),'req-caa7cd27-6ee5-4d6a-8961-23d5aa459415',2);
INSERT INTO "records" VALUES('directory:@NODES@',5,'2','astute',deflate('{"values_digest":"76f2ea89e7ab4de791596ece48d4adfefab87b12b608df2de0175a7292092ff4","file_digests":["05cff0bf92078fdae659353f5ac40d0abe39e8713bc1a5d83931f7e348e60ec7"],"overridden":{},"original_texts":{},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"575833d7f4506e32"}'),'req-caa7cd27-6ee5-4d6a-8961-23d5aa459415',2);
INSERT INTO "records" VALUES('directory:@NODES@',5,'3','globals',deflate('{"values_digest":"668958a009bddea20e57cbee891ab55cf0f77a145d23c0577d24a917cc5a49bd","file_digests":["1a1dca7d14c758375cfc334c4edbd52f2145709d139d49b4d40bf67ea14c64a1"],"overridden":{},"original_texts":{},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"d576685cb3f5a5a5"}'),'req-caa7cd27-6ee5-4d6a-8961-23d5aa459415',3);
INSERT INTO "records" VALUES('directory:@NODES@',5,'3','astute',deflate('{"values_digest":"01f84a30f464847228950c7f5ac262ba50097346a66626e1eb68d32a7fa9b16f","file_digests":["eb197531d3ad98c8efa748253fa96fc21736c5ea40d78f61b94eef6230480982"],"overridden":{},"original_texts":{},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"12ed90f360d31f2c"}'),'req-caa7cd27-6ee5-4d6a-8961-23d5aa459415',3);
INSERT INTO "records" VALUES('directory:@NODES@',5,'2','override/node',deflate('{"values_digest":"e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855","file_digests":["d1808bc96feb2775f11aea44a57fa870d61e414985b97e108dfb039ef63b05eb"],"overridden":{"configuration":{"node_value":[],"written_values":[[{"nova_config":{"DEFAULT/instance_build_timeout":{"value":999,"ensure":"present"}}}]]}},"original_texts":{"configuration":["configuration:\n  nova_config:\n    DEFAULT/instance_build_timeout:\n      value: 600\n      ensure: \"present\"","87c9fbabc37544391d0bf8953b39de1406111401dc948d49685df30504f03436"]},"marks":{},"created":true,"ambiguous_keys":[],"checksum":"24b23be62896731c"}'),'req-4ff021d0-d2ac-40ff-9587-e2029decf47a',9);
INSERT INTO "records" VALUES('directory:@NODES@',5,'3','override/node',deflate('{"values_digest":"e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855","file_digests":["f74ceb870753c4318be23c982f9940f385f3ea332d2dc40312d42a49fedaadae"],"overridden":{"configuration":{"node_value":[],"written_values":[[{"nova_config":{"DEFAULT/instance_build_timeout":{"value":600,"ensure":"present"}}}]]}},"original_texts":{},"marks":{},"created":true,"ambiguous_keys":[],"checksum":"7b816ccd29a7fa3a"}'),'req-3f889761-4b2d-41f6-b7d8-1ffdd0b6157b',13);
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
INSERT INTO "run_nodes" VALUES('req-caa7cd27-6ee5-4d6a-8961-23d5aa459415','1','done',2,0,0);
INSERT INTO "run_nodes" VALUES('req-caa7cd27-6ee5-4d6a-8961-23d5aa459415','2','done',2,0,0);
INSERT INTO "run_nodes" VALUES('req-caa7cd27-6ee5-4d6a-8961-23d5aa459415','3','done',2,0,0);
INSERT INTO "run_nodes" VALUES('req-edfa44e1-4438-4421-a480-319081415aac','2','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-d1b39e58-b21a-4134-946b-4d5c8db9cc64','3','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-4ff021d0-d2ac-40ff-9587-e2029decf47a','2','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-faa0d504-bb2b-4c29-9ad7-c1b202e242f7','3','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-3f889761-4b2d-41f6-b7d8-1ffdd0b6157b','3','done',0,1,0);
CREATE TABLE run_reports (
	run TEXT NOT NULL, 
	body BLOB NOT NULL, 
	CONSTRAINT pk_run_reports PRIMARY KEY (run)
);
INSERT INTO "run_reports" VALUES('req-caa7cd27-6ee5-4d6a-8961-23d5aa459415',deflate('{"json":{"run":"req-caa7cd27-6ee5-4d6a-8961-23d5aa459415","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":null,"duration_seconds":0.0,"uploads":6,"writes":0,"digest":"1ba577e4b72a0f6b","unsafe_digest":null,"environment_change":{"creates_environment":true,"component":"admin/5","data_sources":["astute","globals","override/node"]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[{"data_source":"globals","file":"globals.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["debug"],"before":null,"after":"false"},{"key":["neutron_config"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]},{"data_source":"astute","file":"astute.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["uid"],"before":null,"after":"\"1\""},{"key":["fqdn"],"before":null,"after":"\"node-1.example.com\""},{"key":["user_node_name"],"before":null,"after":"\"Server 1\""},{"key":["deployment_id"],"before":null,"after":"5"},{"key":["role"],"before":null,"after":"\"primary-controller\""},{"key":["roles"],"before":null,"after":"[\"primary-controller\"]"},{"key":["workers"],"before":null,"after":"2"},{"key":["nova"],"before":null,"after":"{2 keys}"},{"key":["debug"],"before":null,"after":"false"},{"key":["external_ntp"],"before":null,"after":"\"a\""},{"key":["use_cow_images"],"before":null,"after":"true"},{"key":["quantum_settings"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":["globals","astute"],"written_sources":[]},{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"globals","file":"globals.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["debug"],"before":null,"after":"false"},{"key":["neutron_config"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]},{"data_source":"astute","file":"astute.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["uid"],"before":null,"after":"\"2\""},{"key":["fqdn"],"before":null,"after":"\"node-2.example.com\""},{"key":["user_node_name"],"before":null,"after":"\"Server 2\""},{"key":["deployment_id"],"before":null,"after":"5"},{"key":["role"],"before":null,"after":"\"compute\""},{"key":["roles"],"before":null,"after":"[\"compute\"]"},{"key":["workers"],"before":null,"after":"2"},{"key":["nova"],"before":null,"after":"{2 keys}"},{"key":["debug"],"before":null,"after":"false"},{"key":["external_ntp"],"before":null,"after":"\"a\""},{"key":["use_cow_images"],"before":null,"after":"true"},{"key":["quantum_settings"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":["globals","astute"],"written_sources":[]},{"node":"3","fqdn":"node-3.example.com","documents":[{"data_source":"globals","file":"globals.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["debug"],"before":null,"after":"false"},{"key":["neutron_config"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]},{"data_source":"astute","file":"astute.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["uid"],"before":null,"after":"\"3\""},{"key":["fqdn"],"before":null,"after":"\"node-3.example.com\""},{"key":["user_node_name"],"before":null,"after":"\"Server 3\""},{"key":["deployment_id"],"before":null,"after":"5"},{"key":["role"],"before":null,"after":"\"compute\""},{"key":["roles"],"before":null,"after":"[\"compute\"]"},{"key":["workers"],"before":null,"after":"2"},{"key":["nova"],"before":null,"after":"{2 keys}"},{"key":["debug"],"before":null,"after":"false"},{"key":["external_ntp"],"before":null,"after":"\"a\""},{"key":["use_cow_images"],"before":null,"after":"true"},{"key":["quantum_settings"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":["globals","astute"],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 3 nodes, 6 documents uploaded, 0 files written in 0.0 s","ConfigDB: created environment, component admin/5, data sources astute, globals, override/node","","node 1 (node-1.example.com)","  globals: uploaded 2 keys (first upload)","  astute: uploaded 12 keys (first upload)","","node 2 (node-2.example.com)","  globals: uploaded 2 keys (first upload)","  astute: uploaded 12 keys (first upload)","","node 3 (node-3.example.com)","  globals: uploaded 2 keys (first upload)","  astute: uploaded 12 keys (first upload)","","Run req-caa7cd27-6ee5-4d6a-8961-23d5aa459415: all in sync."],"markdown":["## Run `req-caa7cd27-6ee5-4d6a-8961-23d5aa459415` on environment 5","","3 nodes, 6 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`","","Creates the environment in ConfigDB: data sources `astute`, `globals`, `override/node` in component `admin/5`","","### Node `1` (`node-1.example.com`)","","- `globals`: upload 2 keys (first upload)","- `astute`: upload 12 keys (first upload)","","### Node `2` (`node-2.example.com`)","","- `globals`: upload 2 keys (first upload)","- `astute`: upload 12 keys (first upload)","","### Node `3` (`node-3.example.com`)","","- `globals`: upload 2 keys (first upload)","- `astute`: upload 12 keys (first upload)"]}'));
INSERT INTO "run_reports" VALUES('req-edfa44e1-4438-4421-a480-319081415aac',deflate('{"json":{"run":"req-edfa44e1-4438-4421-a480-319081415aac","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"b4df42e1ff70fa23","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"override/node","file":"override/node/node-2.example.com.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"create","file_changes":[{"key":["configuration","nova_config","DEFAULT/instance_build_timeout","value"],"before":null,"after":"600","override":{"scope":{"kind":"role","name":"compute"},"author":"alice","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null},"option":"nova.conf:DEFAULT/instance_build_timeout"}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["override/node"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 2 (node-2.example.com)","  override/node/node-2.example.com.yaml: created","    + nova.conf:DEFAULT/instance_build_timeout: 600 (override for role compute by alice)","","Run req-edfa44e1-4438-4421-a480-319081415aac: all in sync."],"markdown":["## Run `req-edfa44e1-4438-4421-a480-319081415aac` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`","","### Node `2` (`node-2.example.com`)","","- `override/node/node-2.example.com.yaml`: create","  - `+ nova.conf:DEFAULT/instance_build_timeout: 600 (override for role compute by alice)`"]}'));
INSERT INTO "run_reports" VALUES('req-d1b39e58-b21a-4134-946b-4d5c8db9cc64',deflate('{"json":{"run":"req-d1b39e58-b21a-4134-946b-4d5c8db9cc64","environment":5,"started_at":"2026-01-01T00:00:22+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"640fb63e4fcf2689","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"3","fqdn":"node-3.example.com","documents":[{"data_source":"override/node","file":"override/node/node-3.example.com.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"create","file_changes":[{"key":["configuration","nova_config","DEFAULT/instance_build_timeout","value"],"before":null,"after":"600","override":{"scope":{"kind":"role","name":"compute"},"author":"alice","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null},"option":"nova.conf:DEFAULT/instance_build_timeout"}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["override/node"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 3 (node-3.example.com)","  override/node/node-3.example.com.yaml: created","    + nova.conf:DEFAULT/instance_build_timeout: 600 (override for role compute by alice)","","Run req-d1b39e58-b21a-4134-946b-4d5c8db9cc64: all in sync."],"markdown":["## Run `req-d1b39e58-b21a-4134-946b-4d5c8db9cc64` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:22+00:00. Outcome `OK`: `all in sync.`","","### Node `3` (`node-3.example.com`)","","- `override/node/node-3.example.com.yaml`: create","  - `+ nova.conf:DEFAULT/instance_build_timeout: 600 (override for role compute by alice)`"]}'));
INSERT INTO "run_reports" VALUES('req-4ff021d0-d2ac-40ff-9587-e2029decf47a',deflate('{"json":{"run":"req-4ff021d0-d2ac-40ff-9587-e2029decf47a","environment":5,"started_at":"2026-01-01T00:00:44+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"d35897fcd95d1ca9","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"override/node","file":"override/node/node-2.example.com.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["configuration","nova_config","DEFAULT/instance_build_timeout","value"],"before":"600","after":"999","override":{"scope":{"kind":"role","name":"compute"},"author":"alice","created_at":"2026-01-01T00:00:44Z","reason":null,"expires_at":null},"option":"nova.conf:DEFAULT/instance_build_timeout"}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["override/node"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 2 (node-2.example.com)","  override/node/node-2.example.com.yaml: wrote","    ~ nova.conf:DEFAULT/instance_build_timeout: 600 -> 999 (override for role compute by alice)","","Run req-4ff021d0-d2ac-40ff-9587-e2029decf47a: all in sync."],"markdown":["## Run `req-4ff021d0-d2ac-40ff-9587-e2029decf47a` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:44+00:00. Outcome `OK`: `all in sync.`","","### Node `2` (`node-2.example.com`)","","- `override/node/node-2.example.com.yaml`: write","  - `~ nova.conf:DEFAULT/instance_build_timeout: 600 -> 999 (override for role compute by alice)`"]}'));
INSERT INTO "run_reports" VALUES('req-faa0d504-bb2b-4c29-9ad7-c1b202e242f7',deflate('{"json":{"run":"req-faa0d504-bb2b-4c29-9ad7-c1b202e242f7","environment":5,"started_at":"2026-01-01T00:01:28+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"93304a6e22efe11c","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"3","fqdn":"node-3.example.com","documents":[{"data_source":"override/node","file":"override/node/node-3.example.com.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["configuration","nova_config","DEFAULT/instance_build_timeout","value"],"before":"600","after":"999","override":{"scope":{"kind":"role","name":"compute"},"author":"alice","created_at":"2026-01-01T00:00:44Z","reason":null,"expires_at":null},"option":"nova.conf:DEFAULT/instance_build_timeout"}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["override/node"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 3 (node-3.example.com)","  override/node/node-3.example.com.yaml: wrote","    ~ nova.conf:DEFAULT/instance_build_timeout: 600 -> 999 (override for role compute by alice)","","Run req-faa0d504-bb2b-4c29-9ad7-c1b202e242f7: all in sync."],"markdown":["## Run `req-faa0d504-bb2b-4c29-9ad7-c1b202e242f7` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:01:28+00:00. Outcome `OK`: `all in sync.`","","### Node `3` (`node-3.example.com`)","","- `override/node/node-3.example.com.yaml`: write","  - `~ nova.conf:DEFAULT/instance_build_timeout: 600 -> 999 (override for role compute by alice)`"]}'));
INSERT INTO "run_reports" VALUES('req-3f889761-4b2d-41f6-b7d8-1ffdd0b6157b',deflate('{"json":{"run":"req-3f889761-4b2d-41f6-b7d8-1ffdd0b6157b","environment":5,"started_at":"2026-01-01T00:02:06+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"bfdf65677584f5c2","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"3","fqdn":"node-3.example.com","documents":[{"data_source":"override/node","file":"override/node/node-3.example.com.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["configuration","nova_config","DEFAULT/instance_build_timeout","value"],"before":"999","after":"600","override":{"scope":{"kind":"role","name":"compute"},"author":"alice","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null},"option":"nova.conf:DEFAULT/instance_build_timeout"}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[{"kind":"failed","key":["configuration","nova_config","DEFAULT/instance_build_timeout","value"],"message":"the change of nova.conf:DEFAULT/instance_build_timeout is blocked, because it failed on node 3 at 2026-01-01 00:01 UTC (down: nova-compute); correct the change, or try it again with `configdb-sync deploy --retry`"}],"uploaded_sources":[],"written_sources":["override/node"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 3 (node-3.example.com)","  override/node/node-3.example.com.yaml: wrote","    ~ nova.conf:DEFAULT/instance_build_timeout: 999 -> 600 (override for role compute by alice)","","Warnings:","  the change of nova.conf:DEFAULT/instance_build_timeout is blocked, because it failed on node 3 at 2026-01-01 00:01 UTC (down: nova-compute); correct the change, or try it again with `configdb-sync deploy --retry` (node 3)","","Run req-3f889761-4b2d-41f6-b7d8-1ffdd0b6157b: all in sync."],"markdown":["## Run `req-3f889761-4b2d-41f6-b7d8-1ffdd0b6157b` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:02:06+00:00. Outcome `OK`: `all in sync.`","","### Node `3` (`node-3.example.com`)","","- `override/node/node-3.example.com.yaml`: write","  - `~ nova.conf:DEFAULT/instance_build_timeout: 999 -> 600 (override for role compute by alice)`","","### Warnings (1)","","- ``the change of nova.conf:DEFAULT/instance_build_timeout is blocked, because it failed on node 3 at 2026-01-01 00:01 UTC (down: nova-compute); correct the change, or try it again with `configdb-sync deploy --retry` (node 3)``"]}'));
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
INSERT INTO "runs" VALUES('req-caa7cd27-6ee5-4d6a-8961-23d5aa459415',5,'directory:@NODES@','alice','fuel.example.com',14419,'sync',1767225600.0,'small',NULL,1767225600.0,'OK',0,3,6,0,0,'1ba577e4b72a0f6b',1114,1,NULL);
INSERT INTO "runs" VALUES('req-edfa44e1-4438-4421-a480-319081415aac',5,'directory:@NODES@','alice','fuel.example.com',14419,'sync',1767225600.0,'small',NULL,1767225600.0,'OK',0,1,0,1,0,'b4df42e1ff70fa23',190,2,NULL);
INSERT INTO "runs" VALUES('req-d1b39e58-b21a-4134-946b-4d5c8db9cc64',5,'directory:@NODES@','alice','fuel.example.com',14419,'sync',1767225622.0,'small',NULL,1767225622.0,'OK',0,1,0,1,0,'640fb63e4fcf2689',190,3,NULL);
INSERT INTO "runs" VALUES('req-4ff021d0-d2ac-40ff-9587-e2029decf47a',5,'directory:@NODES@','alice','fuel.example.com',14419,'sync',1767225644.0,'small',NULL,1767225644.0,'OK',0,1,0,1,0,'d35897fcd95d1ca9',190,4,NULL);
INSERT INTO "runs" VALUES('req-faa0d504-bb2b-4c29-9ad7-c1b202e242f7',5,'directory:@NODES@','alice','fuel.example.com',14419,'sync',1767225688.0,'small',NULL,1767225688.0,'OK',0,1,0,1,0,'93304a6e22efe11c',190,5,NULL);
INSERT INTO "runs" VALUES('req-3f889761-4b2d-41f6-b7d8-1ffdd0b6157b',5,'directory:@NODES@','alice','fuel.example.com',14419,'sync',1767225726.0,'small',NULL,1767225726.0,'OK',0,1,0,1,0,'bfdf65677584f5c2',190,6,NULL);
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
INSERT INTO "tenant_audit" VALUES(1,1767225600000000,'admin','','create','alice','run','req-f4a7ba29-2bfb-4503-b820-f19fb473e1f3','{"metadata": {}}');
INSERT INTO "tenant_audit" VALUES(2,1767225600000000,'admin','environments/5','home','alice','run','req-f4a7ba29-2bfb-4503-b820-f19fb473e1f3','{}');
INSERT INTO "tenant_audit" VALUES(3,1767225600000000,'admin','environments/5','own','alice','run','req-f4a7ba29-2bfb-4503-b820-f19fb473e1f3','{"data_sources": ["astute", "globals", "override/node"]}');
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
INSERT INTO "tenant_holdings" VALUES(1,1,5,1,3,2,0,1,'error','1 of 3 data sources: ERROR; override/node (a change failed; node 3: changes are synced but not deployed)',23,19,1767225600000000,1767225726000000,0);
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
INSERT INTO "tenant_resources" VALUES(1,1,5,'override/node',1,3,NULL,'error','a change failed; node 3: changes are synced but not deployed',21,9,1767225600000000,1767225726000000,0);
INSERT INTO "tenant_resources" VALUES(2,1,5,'globals',2,3,NULL,'active',NULL,13,13,1767225600000000,1767225726000000,0);
INSERT INTO "tenant_resources" VALUES(3,1,5,'astute',3,3,NULL,'active',NULL,13,13,1767225600000000,1767225726000000,0);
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
INSERT INTO "tenants" VALUES(1,'admin','{}',1,3,2,0,1,'error','1 of 3 data sources: ERROR; override/node in environment 5 (a change failed; node 3: changes are synced but not deployed)',23,19,1767225600000000,1767225726000000,NULL,NULL,NULL,0);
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
INSERT INTO "tracked_nodes" VALUES(5,'2',X'7B226B657973223A5B7B226B6579223A5B22636F6E66696775726174696F6E222C226E6F76615F636F6E666967222C2244454641554C542F696E7374616E63655F6275696C645F74696D656F7574222C2276616C7565225D2C22646967657374223A22653935343131666632633134653632343863613130336332222C227374617465223A226465706C6F796564222C2273696E6365223A312C226F7074696F6E73223A5B5B226E6F76615F636F6E666967222C2244454641554C542F696E7374616E63655F6275696C645F74696D656F7574225D5D2C2264726F707065645F6F7074696F6E73223A5B5D2C226B6570745F6F7074696F6E73223A5B5B226E6F76615F636F6E666967222C2244454641554C542F696E7374616E63655F6275696C645F74696D656F7574225D5D2C22666F726D65725F646967657374223A22393331353465356635623932333233353730333137383039222C22726561645F64696765737473223A5B5D2C22646174615F736F7572636573223A5B226F766572726964652F6E6F6465225D7D5D2C2269735F726573746F726564223A66616C73652C22636865636B223A7B2270656E64696E67223A5B5D2C2270656E64696E675F736F7572636573223A5B5D7D2C22756E776174636865645F6964223A312C22696E70757473223A5B5B5B5D2C22393066303362643233663561356465336636383061636234222C66616C73655D2C5B5B22636F6E66696775726174696F6E225D2C22643336633130616430646665643332323738363466613361222C66616C73655D2C5B5B22636F6E66696775726174696F6E5F6F7074696F6E73225D2C22333265393964373738386261636162396536363539353063222C66616C73655D5D2C2269735F6E6577223A66616C73652C22756E7665726966696564223A6E756C6C2C226578706972696573223A5B5D7D',663035105,0,0,1,0,0,0);
INSERT INTO "tracked_nodes" VALUES(5,'3',X'7B226B657973223A5B7B226B6579223A5B22636F6E66696775726174696F6E222C226E6F76615F636F6E666967222C2244454641554C542F696E7374616E63655F6275696C645F74696D656F7574222C2276616C7565225D2C22646967657374223A22393331353465356635623932333233353730333137383039222C227374617465223A226E6F74206465706C6F796564222C2273696E6365223A312C226F7074696F6E73223A5B5B226E6F76615F636F6E666967222C2244454641554C542F696E7374616E63655F6275696C645F74696D656F7574225D5D2C2264726F707065645F6F7074696F6E73223A5B5D2C226B6570745F6F7074696F6E73223A5B5B226E6F76615F636F6E666967222C2244454641554C542F696E7374616E63655F6275696C645F74696D656F7574225D5D2C22666F726D65725F646967657374223A22393331353465356635623932333233353730333137383039222C22726561645F64696765737473223A5B5D2C22646174615F736F7572636573223A5B226F766572726964652F6E6F6465225D7D5D2C2269735F726573746F726564223A66616C73652C22636865636B223A7B2270656E64696E67223A5B5D2C2270656E64696E675F736F7572636573223A5B5D7D2C22756E776174636865645F6964223A312C22696E70757473223A5B5B5B5D2C22393066303362643233663561356465336636383061636234222C66616C73655D2C5B5B22636F6E66696775726174696F6E225D2C22353465633938373661626439613661396430323532333334222C66616C73655D2C5B5B22636F6E66696775726174696F6E5F6F7074696F6E73225D2C22333265393964373738386261636162396536363539353063222C66616C73655D5D2C2269735F6E6577223A66616C73652C22756E7665726966696564223A6E756C6C2C226578706972696573223A5B5D7D',1551515209,0,1,0,1,0,0);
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
