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
INSERT INTO "finding_changes" VALUES('91d56f3e31ad95bf6e7531e657d53d7f',deflate('{"changes":["+ a: 1"]}'));
INSERT INTO "finding_changes" VALUES('78db6bdfb36279fb6bf60db60e375907',deflate('{"changes":["~ workers: 2 -> 3"]}'));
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
INSERT INTO "findings" VALUES('12bd5f00e80a5816fa9c8a044ecf36eb',5,'not-deployed','2','','','interval','a task erased the override of interval from plugins/monitor.yaml, so the key cannot be overridden for the tasks that follow monitor-hiera, which may rewrite plugins/monitor.yaml and cannot run before the overrides are written. Remove the override, and run `configdb-sync deploy --env 5`',1,1767225600.0,1767225684.2,NULL,NULL);
INSERT INTO "findings" VALUES('7c038ca03cb2c1fb54aac597146b8416',5,'value-failed','','','','new_key','new_key = "<masked 3163bfe8>" failed on node 1 at 2026-01-01 00:01 UTC (the task logging failed); Fuel can still apply it to more nodes, because this kind of raw override cannot be held; restore its previous value, or remove it with `configdb-sync config rm-override --data-source globals --key new_key`',1,1767225684.2,1767225684.2,NULL,2);
INSERT INTO "findings" VALUES('3fd36afb47408e8f521564956c3445d0',5,'pending','1','globals','','','waiting for a sync: new_key',1,1767225684.2,1767225684.2,NULL,5);
INSERT INTO "findings" VALUES('2c9dcb4703961a188eb04fdf9eee6530',5,'pending','2','globals','','','waiting for a sync: new_key',1,1767225684.2,1767225684.2,NULL,5);
INSERT INTO "findings" VALUES('de9385c6b733e8f4f7383c684169830c',5,'pending','3','globals','','','waiting for a sync: new_key',1,1767225684.2,1767225684.2,NULL,5);
INSERT INTO "findings" VALUES('91d56f3e31ad95bf6e7531e657d53d7f',5,'drifted','1','plugins/new','','','changed on the node: a; there is no earlier version to restore',1,1767225684.2,1767225684.2,NULL,3);
INSERT INTO "findings" VALUES('78db6bdfb36279fb6bf60db60e375907',5,'drifted','1','astute','','','changed on the node: workers',1,1767225684.2,1767225684.2,NULL,3);
INSERT INTO "findings" VALUES('7f9ffb11ad741ce0ed401b933e1a8744',5,'node-failed','1','globals','','','file globals.yaml: the data source''s owner, tenant ''blue'', is marked for deletion (run `configdb-sync tenant recover blue` to resume syncing)',1,1767225684.2,1767225684.2,NULL,4);
INSERT INTO "findings" VALUES('4334706c637d938d7b5f2769b1aa0952',5,'node-failed','2','globals','','','file globals.yaml: the data source''s owner, tenant ''blue'', is marked for deletion (run `configdb-sync tenant recover blue` to resume syncing)',1,1767225684.2,1767225684.2,NULL,4);
INSERT INTO "findings" VALUES('d1fce8f5cb80f143ca676d9fe6bb68db',5,'node-failed','3','','','','file node.yaml and cluster.yaml: the node''s files have uid 7, but they were read from node 3 (restore the files that belong to this node; nothing was changed)',1,1767225684.2,1767225684.2,NULL,4);
INSERT INTO "findings" VALUES('eaf5603231277ffd4c9f7dc0ac0a960a',5,'node-failed','4','','','','file node.yaml: line 1, column 7: while parsing a flow node, did not find expected node content (correct the YAML; a value with a special character, such as ! * % @ { [ or :, needs single quotes)',1,1767225684.2,1767225684.2,NULL,4);
INSERT INTO "findings" VALUES('21b4d1d0d23981fe1961ed624c75e2ea',5,'run-failed','','','','','the last run (req-f81e0fa4-db90-4c9a-ab35-64314ab1b42c, started 2026-01-01 00:01 UTC) ended with PARTIAL',1,1767225684.2,1767225684.2,NULL,6);
CREATE TABLE fingerprints (
	source TEXT NOT NULL, 
	environment INTEGER NOT NULL, 
	node TEXT NOT NULL, 
	body BLOB NOT NULL, 
	CONSTRAINT pk_fingerprints PRIMARY KEY (source, environment, node)
);
INSERT INTO "fingerprints" VALUES('directory:@NODES@',5,'3',deflate('{"state":"3524c8315fab2b364b4a8bdf0db1ec3cdcb8e80ed1d5aa4ca619d51d301d23f1","node":{"id":"3","levels":[["nodes","3"]],"fqdn":"node-3.example.com","name":null,"roles":["compute"]},"rules_digest":"4f53cda18c2baa0c0354bb5f9a3ecbe5ed12ab4d8e11ba873c2f11161202b945","unchanged_sources":["override/node","globals","astute","plugins/monitor"],"undeclared_files":[],"notes":[],"required_sources":["override/node","globals","astute"],"warnings":[],"keys_digest":"4f53cda18c2baa0c0354bb5f9a3ecbe5ed12ab4d8e11ba873c2f11161202b945"}'));
INSERT INTO "fingerprints" VALUES('directory:@NODES@',5,'2',deflate('{"state":"d1b2971a26eb1e0be55be07520a2d7fc9a18009a962c38f9b77178f3ee26f509","node":{"id":"2","levels":[["nodes","2"]],"fqdn":"node-2.example.com","name":null,"roles":["compute"]},"rules_digest":"aeb672f5bbd4b3145816ca078317a0077d1fb11ab955d4c4cd61a08578959ad4","unchanged_sources":["plugins/monitor","override/node","globals","astute"],"undeclared_files":[],"notes":[],"required_sources":["plugins/monitor","override/node","globals","astute"],"warnings":[],"keys_digest":"17da89a26496b537570ddb5bd09f41c1d9ecb75be70cde66c3d77b4333486ac1"}'));
INSERT INTO "fingerprints" VALUES('directory:@NODES@',5,'1',deflate('{"state":"ed0679b62a3a276267768e9fd2d1f563f7dac543d6f7659813f044b861739b9f","node":{"id":"1","levels":[["nodes","1"]],"fqdn":"node-1.example.com","name":null,"roles":["primary-controller","rabbitmq","database","keystone","neutron"]},"rules_digest":"4f53cda18c2baa0c0354bb5f9a3ecbe5ed12ab4d8e11ba873c2f11161202b945","unchanged_sources":["override/node","globals","astute","plugins/monitor"],"undeclared_files":[],"notes":[],"required_sources":["override/node","globals","astute"],"warnings":[],"keys_digest":"28cdb0fd30a08c9ef07c3f4f244e53504c407d1a080f987a6265ea09a5654664"}'));
INSERT INTO "fingerprints" VALUES('',5,'',deflate('{"revision":{"writes":23,"last_write":23,"own_writes":0},"counted_at":"2026-01-01T00:01:24.200000Z"}'));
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
INSERT INTO "nodes" VALUES('directory:@NODES@',5,'1','node-1.example.com','req-10fa4d5b-5366-481b-bf7d-878c2ebc8125',0,0);
INSERT INTO "nodes" VALUES('directory:@NODES@',5,'2','node-2.example.com','req-10fa4d5b-5366-481b-bf7d-878c2ebc8125',0,0);
INSERT INTO "nodes" VALUES('directory:@NODES@',5,'3','node-3.example.com','req-10fa4d5b-5366-481b-bf7d-878c2ebc8125',0,0);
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
INSERT INTO "open_problems" VALUES(5,'directory:@NODES@','4',0,'file node.yaml: line 1, column 7: while parsing a flow node, did not find expected node content (correct the YAML; a value with a special character, such as ! * % @ { [ or :, needs single quotes)','req-f81e0fa4-db90-4c9a-ab35-64314ab1b42c',NULL,1);
INSERT INTO "open_problems" VALUES(5,'directory:@NODES@','2',0,'file globals.yaml: the data source''s owner, tenant ''blue'', is marked for deletion (run `configdb-sync tenant recover blue` to resume syncing)','req-f81e0fa4-db90-4c9a-ab35-64314ab1b42c','globals',1);
INSERT INTO "open_problems" VALUES(5,'directory:@NODES@','3',0,'file node.yaml and cluster.yaml: the node''s files have uid 7, but they were read from node 3 (restore the files that belong to this node; nothing was changed)','req-f81e0fa4-db90-4c9a-ab35-64314ab1b42c',NULL,1);
INSERT INTO "open_problems" VALUES(5,'directory:@NODES@','1',0,'file globals.yaml: the data source''s owner, tenant ''blue'', is marked for deletion (run `configdb-sync tenant recover blue` to resume syncing)','req-f81e0fa4-db90-4c9a-ab35-64314ab1b42c','globals',1);
CREATE TABLE override_versions (
	environment INTEGER NOT NULL, 
	number BIGINT NOT NULL, 
	body BLOB NOT NULL, 
	CONSTRAINT pk_override_versions PRIMARY KEY (environment, number)
);
INSERT INTO "override_versions" VALUES(5,8,deflate('{"digests":[[["new_key"],"062a95c4a899783fb93a3d40"]],"copies":{"node_ids":[],"rules":[],"raw":[{"address":["globals",[],"new_key"],"value":1,"hidden_by":null,"needs_rendering":false}],"raw_digests":[]}}'));
INSERT INTO "override_versions" VALUES(5,9,deflate('{"digests":[[["interval"],"f44411aaa653bfc5866cdf1d"]],"copies":{"node_ids":[],"rules":[{"scope":{"kind":"node","name":"2"},"key":["interval"],"value":7,"remove":false,"data_source":null,"reason":null,"author":"operator","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":false}],"raw":[],"raw_digests":[]}}'));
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
INSERT INTO "records" VALUES('directory:@NODES@',5,'1','astute',deflate('{"values_digest":"6a9e126d75ea99d445a5c8ab43a14027aa2a8b517ca5580b613a37250ac722b0","file_digests":["8a1230ee85f8739782a42d671e04c6927db80cd2c1c41adcfdaab4d17171da85"],"overridden":{},"original_texts":{},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"6d5119bc6dce167e"}'),'req-10fa4d5b-5366-481b-bf7d-878c2ebc8125',1);
INSERT INTO "records" VALUES('directory:@NODES@',5,'2','globals',deflate('{"values_digest":"668958a009bddea20e57cbee891ab55cf0f77a145d23c0577d24a917cc5a49bd","file_digests":["1a1dca7d14c758375cfc334c4edbd52f2145709d139d49b4d40bf67ea14c64a1"],"overridden":{},"original_texts":{},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"d576685cb3f5a5a5"}'),'req-10fa4d5b-5366-481b-bf7d-878c2ebc8125',2);
INSERT INTO "records" VALUES('directory:@NODES@',5,'2','astute',deflate('{"values_digest":"76f2ea89e7ab4de791596ece48d4adfefab87b12b608df2de0175a7292092ff4","file_digests":["05cff0bf92078fdae659353f5ac40d0abe39e8713bc1a5d83931f7e348e60ec7"],"overridden":{},"original_texts":{},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"575833d7f4506e32"}'),'req-10fa4d5b-5366-481b-bf7d-878c2ebc8125',2);
INSERT INTO "records" VALUES('directory:@NODES@',5,'3','globals',deflate('{"values_digest":"668958a009bddea20e57cbee891ab55cf0f77a145d23c0577d24a917cc5a49bd","file_digests":["1a1dca7d14c758375cfc334c4edbd52f2145709d139d49b4d40bf67ea14c64a1"],"overridden":{},"original_texts":{},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"d576685cb3f5a5a5"}'),'req-10fa4d5b-5366-481b-bf7d-878c2ebc8125',3);
INSERT INTO "records" VALUES('directory:@NODES@',5,'3','astute',deflate('{"values_digest":"01f84a30f464847228950c7f5ac262ba50097346a66626e1eb68d32a7fa9b16f","file_digests":["eb197531d3ad98c8efa748253fa96fc21736c5ea40d78f61b94eef6230480982"],"overridden":{},"original_texts":{},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"12ed90f360d31f2c"}'),'req-10fa4d5b-5366-481b-bf7d-878c2ebc8125',3);
INSERT INTO "records" VALUES('directory:@NODES@',5,'2','plugins/monitor',deflate('{"values_digest":"41a17de1c908f84a02e4c8f21c62565cd6980f7fca348a29ba5517c131e89cfb","file_digests":["a1ceaf9c2a57db31ac5b32438d6f4cf176bd11dfa6de27b753678c3389c9803a"],"overridden":{"interval":{"node_value":[1],"written_values":[[7]]}},"original_texts":{"interval":["interval: 1","698e116a7531966f2863cadfc4fc11bdd24d057af51e19ce3ed695287b160b3a"]},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"a9c196b8b6c14818"}'),'req-bda5f30d-13c5-4ad3-a1f6-2fee233202b2',8);
INSERT INTO "records" VALUES('directory:@NODES@',5,'1','globals',deflate('{"values_digest":"668958a009bddea20e57cbee891ab55cf0f77a145d23c0577d24a917cc5a49bd","file_digests":["0e12f390fe21607c285e467f31d4dd4ef24eecad7de6138b746cb4609c8d6a36"],"overridden":{"new_key":{"node_value":[],"written_values":[[1]]}},"original_texts":{"new_key":["","34de20d9b3e4ca2aaad791f3d443d2a6dbe08c5b8a99ed637d5ae60bc8e110e3"]},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"d6632b846e454c38"}'),'req-23921c00-92d4-4da0-91fd-a1c4863028cb',12);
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
INSERT INTO "run_nodes" VALUES('req-10fa4d5b-5366-481b-bf7d-878c2ebc8125','1','done',2,0,0);
INSERT INTO "run_nodes" VALUES('req-10fa4d5b-5366-481b-bf7d-878c2ebc8125','2','done',2,0,0);
INSERT INTO "run_nodes" VALUES('req-10fa4d5b-5366-481b-bf7d-878c2ebc8125','3','done',2,0,0);
INSERT INTO "run_nodes" VALUES('req-7e952cb7-ca61-466f-b2a6-2f33df676443','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-7e952cb7-ca61-466f-b2a6-2f33df676443','2','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-7e952cb7-ca61-466f-b2a6-2f33df676443','3','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-01165272-038c-405a-9a80-f6319fbccf09','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-01165272-038c-405a-9a80-f6319fbccf09','2','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-01165272-038c-405a-9a80-f6319fbccf09','3','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-50a53127-3233-47f1-b4a2-21b2aa556dda','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-50a53127-3233-47f1-b4a2-21b2aa556dda','2','done',1,0,0);
INSERT INTO "run_nodes" VALUES('req-50a53127-3233-47f1-b4a2-21b2aa556dda','3','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-ca428721-3259-481e-ab53-6d16a2940a0c','2','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-e0ffecf3-6204-43ec-9e92-5b699397541d','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-e0ffecf3-6204-43ec-9e92-5b699397541d','3','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-e0ffecf3-6204-43ec-9e92-5b699397541d','2','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-388ece5c-eec1-4633-af72-083bce7ce4a4','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-388ece5c-eec1-4633-af72-083bce7ce4a4','2','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-388ece5c-eec1-4633-af72-083bce7ce4a4','3','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-bda5f30d-13c5-4ad3-a1f6-2fee233202b2','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-bda5f30d-13c5-4ad3-a1f6-2fee233202b2','2','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-bda5f30d-13c5-4ad3-a1f6-2fee233202b2','3','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-4abfdace-ee2f-44d5-b141-6a408277d079','1','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-fc3c9b80-70a4-4482-bc2f-2ba05a5b7fdb','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-23921c00-92d4-4da0-91fd-a1c4863028cb','1','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-d766c8f0-20ff-4a9b-8ba9-7e61f39ea5ab','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-f81e0fa4-db90-4c9a-ab35-64314ab1b42c','4','failed',0,0,1);
INSERT INTO "run_nodes" VALUES('req-f81e0fa4-db90-4c9a-ab35-64314ab1b42c','2','failed',0,0,1);
INSERT INTO "run_nodes" VALUES('req-f81e0fa4-db90-4c9a-ab35-64314ab1b42c','3','failed',0,0,1);
INSERT INTO "run_nodes" VALUES('req-f81e0fa4-db90-4c9a-ab35-64314ab1b42c','1','failed',0,0,1);
CREATE TABLE run_reports (
	run TEXT NOT NULL, 
	body BLOB NOT NULL, 
	CONSTRAINT pk_run_reports PRIMARY KEY (run)
);
INSERT INTO "run_reports" VALUES('req-10fa4d5b-5366-481b-bf7d-878c2ebc8125',deflate('{"json":{"run":"req-10fa4d5b-5366-481b-bf7d-878c2ebc8125","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":null,"duration_seconds":0.0,"uploads":6,"writes":0,"digest":"1ba577e4b72a0f6b","unsafe_digest":null,"environment_change":{"creates_environment":true,"component":"admin/5","data_sources":["astute","globals","override/node"]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[{"data_source":"globals","file":"globals.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["debug"],"before":null,"after":"false"},{"key":["neutron_config"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]},{"data_source":"astute","file":"astute.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["uid"],"before":null,"after":"\"1\""},{"key":["fqdn"],"before":null,"after":"\"node-1.example.com\""},{"key":["user_node_name"],"before":null,"after":"\"Server 1\""},{"key":["deployment_id"],"before":null,"after":"5"},{"key":["role"],"before":null,"after":"\"primary-controller\""},{"key":["roles"],"before":null,"after":"[\"primary-controller\"]"},{"key":["workers"],"before":null,"after":"2"},{"key":["nova"],"before":null,"after":"{2 keys}"},{"key":["debug"],"before":null,"after":"false"},{"key":["external_ntp"],"before":null,"after":"\"a\""},{"key":["use_cow_images"],"before":null,"after":"true"},{"key":["quantum_settings"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":["globals","astute"],"written_sources":[]},{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"globals","file":"globals.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["debug"],"before":null,"after":"false"},{"key":["neutron_config"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]},{"data_source":"astute","file":"astute.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["uid"],"before":null,"after":"\"2\""},{"key":["fqdn"],"before":null,"after":"\"node-2.example.com\""},{"key":["user_node_name"],"before":null,"after":"\"Server 2\""},{"key":["deployment_id"],"before":null,"after":"5"},{"key":["role"],"before":null,"after":"\"compute\""},{"key":["roles"],"before":null,"after":"[\"compute\"]"},{"key":["workers"],"before":null,"after":"2"},{"key":["nova"],"before":null,"after":"{2 keys}"},{"key":["debug"],"before":null,"after":"false"},{"key":["external_ntp"],"before":null,"after":"\"a\""},{"key":["use_cow_images"],"before":null,"after":"true"},{"key":["quantum_settings"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":["globals","astute"],"written_sources":[]},{"node":"3","fqdn":"node-3.example.com","documents":[{"data_source":"globals","file":"globals.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["debug"],"before":null,"after":"false"},{"key":["neutron_config"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]},{"data_source":"astute","file":"astute.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["uid"],"before":null,"after":"\"3\""},{"key":["fqdn"],"before":null,"after":"\"node-3.example.com\""},{"key":["user_node_name"],"before":null,"after":"\"Server 3\""},{"key":["deployment_id"],"before":null,"after":"5"},{"key":["role"],"before":null,"after":"\"compute\""},{"key":["roles"],"before":null,"after":"[\"compute\"]"},{"key":["workers"],"before":null,"after":"2"},{"key":["nova"],"before":null,"after":"{2 keys}"},{"key":["debug"],"before":null,"after":"false"},{"key":["external_ntp"],"before":null,"after":"\"a\""},{"key":["use_cow_images"],"before":null,"after":"true"},{"key":["quantum_settings"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":["globals","astute"],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 3 nodes, 6 documents uploaded, 0 files written in 0.0 s","ConfigDB: created environment, component admin/5, data sources astute, globals, override/node","","node 1 (node-1.example.com)","  globals: uploaded 2 keys (first upload)","  astute: uploaded 12 keys (first upload)","","node 2 (node-2.example.com)","  globals: uploaded 2 keys (first upload)","  astute: uploaded 12 keys (first upload)","","node 3 (node-3.example.com)","  globals: uploaded 2 keys (first upload)","  astute: uploaded 12 keys (first upload)","","Run req-10fa4d5b-5366-481b-bf7d-878c2ebc8125: all in sync."],"markdown":["## Run `req-10fa4d5b-5366-481b-bf7d-878c2ebc8125` on environment 5","","3 nodes, 6 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`","","Creates the environment in ConfigDB: data sources `astute`, `globals`, `override/node` in component `admin/5`","","### Node `1` (`node-1.example.com`)","","- `globals`: upload 2 keys (first upload)","- `astute`: upload 12 keys (first upload)","","### Node `2` (`node-2.example.com`)","","- `globals`: upload 2 keys (first upload)","- `astute`: upload 12 keys (first upload)","","### Node `3` (`node-3.example.com`)","","- `globals`: upload 2 keys (first upload)","- `astute`: upload 12 keys (first upload)"]}'));
INSERT INTO "run_reports" VALUES('req-7e952cb7-ca61-466f-b2a6-2f33df676443',deflate('{"json":{"run":"req-7e952cb7-ca61-466f-b2a6-2f33df676443","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":"pre","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]},{"node":"2","fqdn":"node-2.example.com","documents":[],"unchanged_sources":["globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]},{"node":"3","fqdn":"node-3.example.com","documents":[],"unchanged_sources":["globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 3 nodes, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 3 nodes: 1, 2, 3","","Run req-7e952cb7-ca61-466f-b2a6-2f33df676443: all in sync."],"markdown":["## Run `req-7e952cb7-ca61-466f-b2a6-2f33df676443` on environment 5","","3 nodes, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-01165272-038c-405a-9a80-f6319fbccf09',deflate('{"json":{"run":"req-01165272-038c-405a-9a80-f6319fbccf09","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":"main","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]},{"node":"2","fqdn":"node-2.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]},{"node":"3","fqdn":"node-3.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 3 nodes, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 3 nodes: 1, 2, 3","","Run req-01165272-038c-405a-9a80-f6319fbccf09: all in sync."],"markdown":["## Run `req-01165272-038c-405a-9a80-f6319fbccf09` on environment 5","","3 nodes, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-50a53127-3233-47f1-b4a2-21b2aa556dda',deflate('{"json":{"run":"req-50a53127-3233-47f1-b4a2-21b2aa556dda","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":"post","duration_seconds":0.0,"uploads":1,"writes":0,"digest":"6e309a5fe0382f41","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":["plugins/monitor"]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]},{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"plugins/monitor","file":"plugins/monitor.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["interval"],"before":null,"after":"1"},{"key":["b"],"before":null,"after":"1"},{"key":["c"],"before":null,"after":"1"},{"key":["d"],"before":null,"after":"1"},{"key":["e"],"before":null,"after":"1"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":["plugins/monitor"],"written_sources":[]},{"node":"3","fqdn":"node-3.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 3 nodes, 1 document uploaded, 0 files written in 0.0 s","ConfigDB: added data sources plugins/monitor (component admin/5)","","node 2 (node-2.example.com)","  plugins/monitor: uploaded 5 keys (first upload)","","Nothing to do on 2 nodes: 1, 3","","Run req-50a53127-3233-47f1-b4a2-21b2aa556dda: all in sync."],"markdown":["## Run `req-50a53127-3233-47f1-b4a2-21b2aa556dda` on environment 5","","3 nodes, 1 document uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`","","Adds in ConfigDB: data sources `plugins/monitor` in component `admin/5`","","### Node `2` (`node-2.example.com`)","","- `plugins/monitor`: upload 5 keys (first upload)"]}'));
INSERT INTO "run_reports" VALUES('req-ca428721-3259-481e-ab53-6d16a2940a0c',deflate('{"json":{"run":"req-ca428721-3259-481e-ab53-6d16a2940a0c","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"8e9f22b2886c6297","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"plugins/monitor","file":"plugins/monitor.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["interval"],"before":"1","after":"7","override":{"scope":{"kind":"node","name":"2"},"author":"operator","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["plugins/monitor"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 2 (node-2.example.com)","  plugins/monitor.yaml: wrote","    ~ interval: 1 -> 7 (override for node 2 by operator)","","Run req-ca428721-3259-481e-ab53-6d16a2940a0c: all in sync."],"markdown":["## Run `req-ca428721-3259-481e-ab53-6d16a2940a0c` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`","","### Node `2` (`node-2.example.com`)","","- `plugins/monitor.yaml`: write","  - `~ interval: 1 -> 7 (override for node 2 by operator)`"]}'));
INSERT INTO "run_reports" VALUES('req-e0ffecf3-6204-43ec-9e92-5b699397541d',deflate('{"json":{"run":"req-e0ffecf3-6204-43ec-9e92-5b699397541d","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":"pre","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]},{"node":"2","fqdn":"node-2.example.com","documents":[],"unchanged_sources":["plugins/monitor","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]},{"node":"3","fqdn":"node-3.example.com","documents":[],"unchanged_sources":["globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 3 nodes, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 3 nodes: 1, 2, 3","","Run req-e0ffecf3-6204-43ec-9e92-5b699397541d: all in sync."],"markdown":["## Run `req-e0ffecf3-6204-43ec-9e92-5b699397541d` on environment 5","","3 nodes, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-388ece5c-eec1-4633-af72-083bce7ce4a4',deflate('{"json":{"run":"req-388ece5c-eec1-4633-af72-083bce7ce4a4","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":"main","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute","plugins/monitor"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]},{"node":"2","fqdn":"node-2.example.com","documents":[],"unchanged_sources":["plugins/monitor","override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]},{"node":"3","fqdn":"node-3.example.com","documents":[],"unchanged_sources":["override/node","globals","astute","plugins/monitor"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 3 nodes, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 3 nodes: 1, 2, 3","","Run req-388ece5c-eec1-4633-af72-083bce7ce4a4: all in sync."],"markdown":["## Run `req-388ece5c-eec1-4633-af72-083bce7ce4a4` on environment 5","","3 nodes, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-bda5f30d-13c5-4ad3-a1f6-2fee233202b2',deflate('{"json":{"run":"req-bda5f30d-13c5-4ad3-a1f6-2fee233202b2","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":"post","duration_seconds":0.0,"uploads":0,"writes":1,"digest":"8e9f22b2886c6297","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute","plugins/monitor"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]},{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"plugins/monitor","file":"plugins/monitor.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["interval"],"before":"1","after":"7","override":{"scope":{"kind":"node","name":"2"},"author":"operator","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["plugins/monitor"]},{"node":"3","fqdn":"node-3.example.com","documents":[],"unchanged_sources":["override/node","globals","astute","plugins/monitor"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 3 nodes, 0 documents uploaded, 1 file written in 0.0 s","","node 2 (node-2.example.com)","  plugins/monitor.yaml: wrote","    ~ interval: 1 -> 7 (override for node 2 by operator)","","Nothing to do on 2 nodes: 1, 3","","Run req-bda5f30d-13c5-4ad3-a1f6-2fee233202b2: all in sync."],"markdown":["## Run `req-bda5f30d-13c5-4ad3-a1f6-2fee233202b2` on environment 5","","3 nodes, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`","","### Node `2` (`node-2.example.com`)","","- `plugins/monitor.yaml`: write","  - `~ interval: 1 -> 7 (override for node 2 by operator)`"]}'));
INSERT INTO "run_reports" VALUES('req-4abfdace-ee2f-44d5-b141-6a408277d079',deflate('{"json":{"run":"req-4abfdace-ee2f-44d5-b141-6a408277d079","environment":5,"started_at":"2026-01-01T00:01:00+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"57f2ba6be241393e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[{"data_source":"globals","file":"globals.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["new_key"],"before":null,"after":"\"<masked 3163bfe8>\""}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","astute","plugins/monitor"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["globals"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 1 (node-1.example.com)","  globals.yaml: wrote","    + new_key: \"<masked 3163bfe8>\"","","Run req-4abfdace-ee2f-44d5-b141-6a408277d079: all in sync."],"markdown":["## Run `req-4abfdace-ee2f-44d5-b141-6a408277d079` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:01:00+00:00. Outcome `OK`: `all in sync.`","","### Node `1` (`node-1.example.com`)","","- `globals.yaml`: write","  - `+ new_key: \"<masked 3163bfe8>\"`"]}'));
INSERT INTO "run_reports" VALUES('req-fc3c9b80-70a4-4482-bc2f-2ba05a5b7fdb',deflate('{"json":{"run":"req-fc3c9b80-70a4-4482-bc2f-2ba05a5b7fdb","environment":5,"started_at":"2026-01-01T00:01:00+00:00","stage":"pre","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 1","","Run req-fc3c9b80-70a4-4482-bc2f-2ba05a5b7fdb: all in sync."],"markdown":["## Run `req-fc3c9b80-70a4-4482-bc2f-2ba05a5b7fdb` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:01:00+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-23921c00-92d4-4da0-91fd-a1c4863028cb',deflate('{"json":{"run":"req-23921c00-92d4-4da0-91fd-a1c4863028cb","environment":5,"started_at":"2026-01-01T00:01:00+00:00","stage":"main","duration_seconds":0.0,"uploads":0,"writes":1,"digest":"57f2ba6be241393e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[{"data_source":"globals","file":"globals.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["new_key"],"before":null,"after":"\"<masked 3163bfe8>\""}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","astute","plugins/monitor"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["globals"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 1 (node-1.example.com)","  globals.yaml: wrote","    + new_key: \"<masked 3163bfe8>\"","","Run req-23921c00-92d4-4da0-91fd-a1c4863028cb: all in sync."],"markdown":["## Run `req-23921c00-92d4-4da0-91fd-a1c4863028cb` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:01:00+00:00. Outcome `OK`: `all in sync.`","","### Node `1` (`node-1.example.com`)","","- `globals.yaml`: write","  - `+ new_key: \"<masked 3163bfe8>\"`"]}'));
INSERT INTO "run_reports" VALUES('req-d766c8f0-20ff-4a9b-8ba9-7e61f39ea5ab',deflate('{"json":{"run":"req-d766c8f0-20ff-4a9b-8ba9-7e61f39ea5ab","environment":5,"started_at":"2026-01-01T00:01:02+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute","plugins/monitor"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 1","","Run req-d766c8f0-20ff-4a9b-8ba9-7e61f39ea5ab: all in sync."],"markdown":["## Run `req-d766c8f0-20ff-4a9b-8ba9-7e61f39ea5ab` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:01:02+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-f81e0fa4-db90-4c9a-ab35-64314ab1b42c',deflate('{"json":{"run":"req-f81e0fa4-db90-4c9a-ab35-64314ab1b42c","environment":5,"started_at":"2026-01-01T00:01:24+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","astute","plugins/monitor"],"undeclared_files":[],"notes":[],"problems":[{"kind":"OwnerDeleted","message":"the data source''s owner, tenant ''blue'', is marked for deletion","hint":"run `configdb-sync tenant recover blue` to resume syncing","node":"1","data_source":"globals","file":"globals.yaml","phase":null,"request_id":null}],"unsafe_changes":[],"warnings":[{"kind":"failed","key":["new_key"],"message":"the change of new_key failed on node 1 at 2026-01-01 00:01 UTC (the task logging failed); Fuel can still apply it to more nodes, because this kind of raw override cannot be held; restore its previous value, or remove it with `configdb-sync config rm-override --data-source globals --key new_key`"}],"uploaded_sources":[],"written_sources":[]},{"node":"2","fqdn":"node-2.example.com","documents":[],"unchanged_sources":["plugins/monitor","override/node","astute"],"undeclared_files":[],"notes":[],"problems":[{"kind":"OwnerDeleted","message":"the data source''s owner, tenant ''blue'', is marked for deletion","hint":"run `configdb-sync tenant recover blue` to resume syncing","node":"2","data_source":"globals","file":"globals.yaml","phase":null,"request_id":null}],"unsafe_changes":[],"warnings":[{"kind":"failed","key":["new_key"],"message":"the change of new_key failed on node 1 at 2026-01-01 00:01 UTC (the task logging failed); Fuel can still apply it to more nodes, because this kind of raw override cannot be held; restore its previous value, or remove it with `configdb-sync config rm-override --data-source globals --key new_key`"}],"uploaded_sources":[],"written_sources":[]},{"node":"3","fqdn":null,"documents":[],"unchanged_sources":[],"undeclared_files":[],"notes":[],"problems":[{"kind":"Node","message":"the node''s files have uid 7, but they were read from node 3","hint":"restore the files that belong to this node; nothing was changed","node":"3","data_source":null,"file":"node.yaml and cluster.yaml","phase":null,"request_id":null}],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]},{"node":"4","fqdn":null,"documents":[],"unchanged_sources":[],"undeclared_files":[],"notes":[],"problems":[{"kind":"UnreadableDocument","message":"line 1, column 7: while parsing a flow node, did not find expected node content","hint":"correct the YAML; a value with a special character, such as ! * % @ { [ or :, needs single quotes","node":"4","data_source":null,"file":"node.yaml","phase":null,"request_id":null}],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":3,"missing_nodes":[]},"text":["Synced environment 5: 4 nodes, 0 documents uploaded, 0 files written in 0.0 s; 3 problems","","Warnings:","  the change of new_key failed on node 1 at 2026-01-01 00:01 UTC (the task logging failed); Fuel can still apply it to more nodes, because this kind of raw override cannot be held; restore its previous value, or remove it with `configdb-sync config rm-override --data-source globals --key new_key` (nodes 1, 2)","","Problems (3):","  nodes 1, 2, globals.yaml: the data source''s owner, tenant ''blue'', is marked for deletion (run `configdb-sync tenant recover blue` to resume syncing)","  node 3, file node.yaml and cluster.yaml: the node''s files have uid 7, but they were read from node 3 (restore the files that belong to this node; nothing was changed)","  node 4, file node.yaml: line 1, column 7: while parsing a flow node, did not find expected node content (correct the YAML; a value with a special character, such as ! * % @ { [ or :, needs single quotes)","","Run req-f81e0fa4-db90-4c9a-ab35-64314ab1b42c: 4 nodes with problems (1, 2, 3, 4). It is safe to sync again."],"markdown":["## Run `req-f81e0fa4-db90-4c9a-ab35-64314ab1b42c` on environment 5","","4 nodes, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:01:24+00:00. Outcome `PARTIAL`: `4 nodes with problems (1, 2, 3, 4). It is safe to sync again.`","","### Warnings (1)","","- ``the change of new_key failed on node 1 at 2026-01-01 00:01 UTC (the task logging failed); Fuel can still apply it to more nodes, because this kind of raw override cannot be held; restore its previous value, or remove it with `configdb-sync config rm-override --data-source globals --key new_key` (nodes 1, 2)``","","### Problems (3)","","- ``nodes 1, 2, globals.yaml: the data source''s owner, tenant ''blue'', is marked for deletion (run `configdb-sync tenant recover blue` to resume syncing)``","- `node 3, file node.yaml and cluster.yaml: the node''s files have uid 7, but they were read from node 3 (restore the files that belong to this node; nothing was changed)`","- `node 4, file node.yaml: line 1, column 7: while parsing a flow node, did not find expected node content (correct the YAML; a value with a special character, such as ! * % @ { [ or :, needs single quotes)`"]}'));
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
INSERT INTO "runs" VALUES('req-10fa4d5b-5366-481b-bf7d-878c2ebc8125',5,'directory:@NODES@','alice','fuel.example.com',2666,'sync',1767225600.0,'small',NULL,1767225600.0,'OK',0,3,6,0,0,'1ba577e4b72a0f6b',1114,1,NULL);
INSERT INTO "runs" VALUES('req-7e952cb7-ca61-466f-b2a6-2f33df676443',5,'directory:@NODES@','alice','fuel.example.com',2666,'sync',1767225600.0,'small','pre',1767225600.0,'OK',0,3,0,0,0,'ff3841ede285d12e',0,2,6);
INSERT INTO "runs" VALUES('req-01165272-038c-405a-9a80-f6319fbccf09',5,'directory:@NODES@','alice','fuel.example.com',2666,'sync',1767225600.0,'small','main',1767225600.0,'OK',0,3,0,0,0,'ff3841ede285d12e',0,3,6);
INSERT INTO "runs" VALUES('req-50a53127-3233-47f1-b4a2-21b2aa556dda',5,'directory:@NODES@','alice','fuel.example.com',2666,'sync',1767225600.0,'small','post',1767225600.0,'OK',0,3,1,0,0,'6e309a5fe0382f41',38,4,6);
INSERT INTO "runs" VALUES('req-ca428721-3259-481e-ab53-6d16a2940a0c',5,'directory:@NODES@','operator','fuel.example.com',2666,'sync',1767225600.0,'small',NULL,1767225600.0,'OK',0,1,0,1,0,'8e9f22b2886c6297',137,5,NULL);
INSERT INTO "runs" VALUES('req-e0ffecf3-6204-43ec-9e92-5b699397541d',5,'directory:@NODES@','alice','fuel.example.com',2666,'sync',1767225600.0,'small','pre',1767225600.0,'OK',0,3,0,0,0,'ff3841ede285d12e',0,6,12);
INSERT INTO "runs" VALUES('req-388ece5c-eec1-4633-af72-083bce7ce4a4',5,'directory:@NODES@','alice','fuel.example.com',2666,'sync',1767225600.0,'small','main',1767225600.0,'OK',0,3,0,0,0,'ff3841ede285d12e',0,7,12);
INSERT INTO "runs" VALUES('req-bda5f30d-13c5-4ad3-a1f6-2fee233202b2',5,'directory:@NODES@','alice','fuel.example.com',2666,'sync',1767225600.0,'small','post',1767225600.0,'OK',0,3,0,1,0,'8e9f22b2886c6297',137,8,12);
INSERT INTO "runs" VALUES('req-4abfdace-ee2f-44d5-b141-6a408277d079',5,'directory:@NODES@','operator','fuel.example.com',2666,'sync',1767225660.0,'small',NULL,1767225660.0,'OK',0,1,0,1,0,'57f2ba6be241393e',180,9,NULL);
INSERT INTO "runs" VALUES('req-fc3c9b80-70a4-4482-bc2f-2ba05a5b7fdb',5,'directory:@NODES@','alice','fuel.example.com',2666,'sync',1767225660.0,'small','pre',1767225660.0,'OK',0,1,0,0,0,'ff3841ede285d12e',0,10,16);
INSERT INTO "runs" VALUES('req-23921c00-92d4-4da0-91fd-a1c4863028cb',5,'directory:@NODES@','alice','fuel.example.com',2666,'sync',1767225660.0,'small','main',1767225660.0,'OK',0,1,0,1,0,'57f2ba6be241393e',180,11,16);
INSERT INTO "runs" VALUES('req-d766c8f0-20ff-4a9b-8ba9-7e61f39ea5ab',5,'directory:@NODES@','operator','fuel.example.com',2666,'sync',1767225662.2,'small',NULL,1767225662.2,'OK',0,1,0,0,0,'ff3841ede285d12e',0,12,NULL);
INSERT INTO "runs" VALUES('req-f81e0fa4-db90-4c9a-ab35-64314ab1b42c',5,'directory:@NODES@','operator','fuel.example.com',2666,'sync',1767225684.2,'small',NULL,1767225684.2,'PARTIAL',3,4,0,0,3,'ff3841ede285d12e',0,13,NULL);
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
INSERT INTO "tenant_audit" VALUES(1,1767225600000000,'admin','','create','alice','run','req-6798f3e6-7d9a-4f34-82ef-b2ca76964b1b','{"metadata": {}}');
INSERT INTO "tenant_audit" VALUES(2,1767225600000000,'admin','environments/5','home','alice','run','req-6798f3e6-7d9a-4f34-82ef-b2ca76964b1b','{}');
INSERT INTO "tenant_audit" VALUES(3,1767225600000000,'admin','environments/5','own','alice','run','req-6798f3e6-7d9a-4f34-82ef-b2ca76964b1b','{"data_sources": ["astute", "globals", "override/node"]}');
INSERT INTO "tenant_audit" VALUES(4,1767225600000000,'admin','environments/5','own','alice','run','req-4df33f5a-8f11-434e-b3d7-a2e866903262','{"data_sources": ["plugins/monitor"]}');
INSERT INTO "tenant_audit" VALUES(5,1767225684200000,'blue','','create','operator','command line','req-0d2f6406-a1ca-458f-8fc7-56e85175a6e9','{"metadata": {}}');
INSERT INTO "tenant_audit" VALUES(6,1767225684200000,'admin','environments/5/resources/globals','move','operator','command line','req-997f6d6f-5ea3-4e4c-8144-b93f258219cd','{"data_sources": 1, "from": "admin", "to": "blue"}');
INSERT INTO "tenant_audit" VALUES(7,1767225684200000,'blue','environments/5/resources/globals','arrive','operator','command line','req-997f6d6f-5ea3-4e4c-8144-b93f258219cd','{"data_sources": 1, "from": "admin", "to": "blue"}');
INSERT INTO "tenant_audit" VALUES(8,1767225684200000,'blue','','delete','operator','command line','req-5a444d7b-3751-4896-995d-5a27a8395874','{"data_sources": 1}');
INSERT INTO "tenant_audit" VALUES(9,1767225684200000,'blue','','recover','operator','command line','req-66728615-f714-4a80-8fba-47d960ff3a14','{}');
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
INSERT INTO "tenant_former_homes" VALUES(1,2);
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
INSERT INTO "tenant_holdings" VALUES(1,1,5,1,3,0,0,2,'error','2 of 3 data sources: ERROR; astute (node 3: file node.yaml and cluster.yaml: the node''s files have uid 7, but they were read from node 3 (restore the files that belong to this node; nothing was changed); node 4: file node.yaml: line 1, column 7: while parsing a flow node, did not find expected node content (correct the YAML; a value with a special character, such as ! * % @ { [ or :, needs single quotes); node 1: a file was edited, and differs from ConfigDB until the next sync); plugins/monitor (node 4: cannot be synced; node 2: changes are synced but not deployed)',36,35,1767225600000000,1767225684200000,0);
INSERT INTO "tenant_holdings" VALUES(2,2,5,0,1,0,0,1,'error','1 of 1 data sources: ERROR; globals (nodes 1, 2: not synced, because the owner was marked for deletion; nodes 3, 4: cannot be synced; a change failed; nodes 1, 2, 3: changes are waiting for a sync)',4,4,1767225684200000,1767225684200000,0);
CREATE TABLE tenant_outbox (
	number INTEGER NOT NULL PRIMARY KEY AUTOINCREMENT, 
	kind VARCHAR(16) NOT NULL, 
	environment BIGINT NOT NULL, 
	body TEXT NOT NULL, 
	created_at BIGINT NOT NULL, 
	tries INTEGER DEFAULT '0' NOT NULL, 
	failure TEXT
);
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
INSERT INTO "tenant_resources" VALUES(1,1,5,'override/node',1,3,NULL,NULL,NULL,27,27,1767225600000000,1767225684200000,0);
INSERT INTO "tenant_resources" VALUES(2,2,5,'globals',2,2,NULL,'error','nodes 1, 2: not synced, because the owner was marked for deletion; nodes 3, 4: cannot be synced; a change failed; nodes 1, 2, 3: changes are waiting for a sync',30,21,1767225600000000,1767225684200000,0);
INSERT INTO "tenant_resources" VALUES(3,1,5,'astute',3,3,NULL,'error','node 3: file node.yaml and cluster.yaml: the node''s files have uid 7, but they were read from node 3 (restore the files that belong to this node; nothing was changed); node 4: file node.yaml: line 1, column 7: while parsing a flow node, did not find expected node content (correct the YAML; a value with a special character, such as ! * % @ { [ or :, needs single quotes); node 1: a file was edited, and differs from ConfigDB until the next sync',28,27,1767225600000000,1767225684200000,0);
INSERT INTO "tenant_resources" VALUES(4,1,5,'plugins/monitor',5,11,NULL,'error','node 4: cannot be synced; node 2: changes are synced but not deployed',22,21,1767225600000000,1767225684200000,0);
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
INSERT INTO "tenants" VALUES(1,'admin','{}',1,3,0,0,2,'error','2 of 3 data sources: ERROR; astute in environment 5 (node 3: file node.yaml and cluster.yaml: the node''s files have uid 7, but they were read from node 3 (restore the files that belong to this node; nothing was changed); node 4: file node.yaml: line 1, column 7: while parsing a flow node, did not find expected node content (correct the YAML; a value with a special character, such as ! * % @ { [ or :, needs single quotes); node 1: a file was edited, and differs from ConfigDB until the next sync); plugins/monitor in environment 5 (node 4: cannot be synced; node 2: changes are synced but not deployed)',36,35,1767225600000000,1767225684200000,NULL,NULL,NULL,0);
INSERT INTO "tenants" VALUES(2,'blue','{}',1,1,0,0,1,'error','1 of 1 data sources: ERROR; globals in environment 5 (nodes 1, 2: not synced, because the owner was marked for deletion; nodes 3, 4: cannot be synced; a change failed; nodes 1, 2, 3: changes are waiting for a sync)',4,4,1767225684200000,1767225684200000,NULL,NULL,NULL,0);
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
INSERT INTO "tracked_nodes" VALUES(5,'2',X'7B226B657973223A5B7B226B6579223A5B22696E74657276616C225D2C22646967657374223A22663434343131616161363533626663353836366364663164222C227374617465223A226E6F74206465706C6F796564222C2273696E6365223A31372C226F7074696F6E73223A5B5D2C2264726F707065645F6F7074696F6E73223A5B5D2C226B6570745F6F7074696F6E73223A5B5D2C22726561645F64696765737473223A5B22663434343131616161363533626663353836366364663164225D2C22646174615F736F7572636573223A5B22706C7567696E732F6D6F6E69746F72225D7D2C7B226B6579223A5B226E65775F6B6579225D2C22646967657374223A223F222C227374617465223A226E6F74206465706C6F796564222C2273696E6365223A31372C226F7074696F6E73223A5B5D2C2264726F707065645F6F7074696F6E73223A5B5D2C226B6570745F6F7074696F6E73223A5B5D2C22726561645F64696765737473223A5B5D2C22646174615F736F7572636573223A5B5D7D5D2C2269735F726573746F726564223A66616C73652C22636865636B223A7B2270656E64696E67223A5B5B226E65775F6B6579225D5D2C22756E747261636B6564223A5B5D2C2270656E64696E675F736F7572636573223A5B5B5B226E65775F6B6579225D2C22676C6F62616C73225D5D7D2C22756E776174636865645F6964223A31372C22696E70757473223A5B5D2C2269735F6E6577223A66616C73652C2266697273745F6465706C6F796D656E745F6964223A6E756C6C2C22756E7665726966696564223A7B226B657973223A5B7B226B6579223A5B22696E74657276616C225D2C22646967657374223A22663434343131616161363533626663353836366364663164222C2270726F6772616D73223A6E756C6C2C2269735F6E6577223A66616C73657D5D2C226461656D6F6E73223A7B7D2C2269735F636865636B6564223A747275657D2C226578706972696573223A5B5D7D',617413683,1,1,0,1,0,0);
INSERT INTO "tracked_nodes" VALUES(5,'3',X'7B226B657973223A5B5D2C2269735F726573746F726564223A66616C73652C22636865636B223A7B2270656E64696E67223A5B5B226E65775F6B6579225D5D2C22756E747261636B6564223A5B5D2C2270656E64696E675F736F7572636573223A5B5B5B226E65775F6B6579225D2C22676C6F62616C73225D5D7D2C22756E776174636865645F6964223A6E756C6C2C22696E70757473223A5B5B5B5D2C22343166663334373961323137653266666532363335356166222C66616C73655D2C5B5B226E65775F6B6579225D2C22666266383238363864633962633933363564313833623038222C66616C73655D5D2C2269735F6E6577223A66616C73652C2266697273745F6465706C6F796D656E745F6964223A6E756C6C2C22756E7665726966696564223A6E756C6C2C226578706972696573223A5B5D7D',1057129575,1,0,0,0,0,0);
INSERT INTO "tracked_nodes" VALUES(5,'1',X'7B226B657973223A5B7B226B6579223A5B226E65775F6B6579225D2C22646967657374223A223F222C227374617465223A226E6F74206465706C6F796564222C2273696E6365223A31372C226F7074696F6E73223A5B5D2C2264726F707065645F6F7074696F6E73223A5B5D2C226B6570745F6F7074696F6E73223A5B5D2C22726561645F64696765737473223A5B22303632613935633461383939373833666239336133643430225D2C22646174615F736F7572636573223A5B22676C6F62616C73225D7D5D2C2269735F726573746F726564223A66616C73652C22636865636B223A7B2270656E64696E67223A5B5B226E65775F6B6579225D5D2C2270656E64696E675F736F7572636573223A5B5B5B226E65775F6B6579225D2C22676C6F62616C73225D5D7D2C22756E776174636865645F6964223A31372C22696E70757473223A5B5D2C2269735F6E6577223A66616C73652C2266697273745F6465706C6F796D656E745F6964223A6E756C6C2C22756E7665726966696564223A6E756C6C2C226578706972696573223A5B5D7D',617413683,1,0,0,0,0,0);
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
INSERT INTO "watch_rounds" VALUES(5,1767225684.2,1767225684.2,'PARTIAL','',1767225684.2,4,2,0);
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
INSERT INTO "sqlite_sequence" VALUES('tenants',2);
INSERT INTO "sqlite_sequence" VALUES('tenant_audit',9);
INSERT INTO "sqlite_sequence" VALUES('tenant_holdings',2);
INSERT INTO "sqlite_sequence" VALUES('tenant_outbox',2);
INSERT INTO "sqlite_sequence" VALUES('tenant_resources',4);
COMMIT;
