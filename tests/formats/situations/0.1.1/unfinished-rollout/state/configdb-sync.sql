BEGIN TRANSACTION;
CREATE TABLE configdb_sync_schema (
	version_num VARCHAR(32) NOT NULL, 
	CONSTRAINT configdb_sync_schema_pkc PRIMARY KEY (version_num)
);
INSERT INTO "configdb_sync_schema" VALUES('v0002');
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
CREATE TABLE fingerprints (
	source TEXT NOT NULL, 
	environment INTEGER NOT NULL, 
	node TEXT NOT NULL, 
	body BLOB NOT NULL, 
	CONSTRAINT pk_fingerprints PRIMARY KEY (source, environment, node)
);
INSERT INTO "fingerprints" VALUES('directory:@NODES@',5,'2',deflate('{"state":"41eb50a1916f3d9049adff8005f4b7fe2bd2c014c5a58655f308b16aee78070c","node":{"id":"2","levels":[["nodes","2"]],"fqdn":"node-2.example.com","name":null,"roles":["compute"]},"rules_digest":"4fddae0b8f7b986726ad45f08363a1a88df60cb45e65b65865e10282d2898eea","unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"required_sources":["override/node","globals","astute"],"warnings":[],"keys_digest":"e2d76d78840f04559b1bb3abe4dde7bc0bc1ead9db590f699535fb53e9dc8a05"}'));
INSERT INTO "fingerprints" VALUES('directory:@NODES@',5,'3',deflate('{"state":"59b7c3e5060943540f08ef9aa3c838c722b3393a81e08cbc343ed7b5c8c12d23","node":{"id":"3","levels":[["nodes","3"]],"fqdn":"node-3.example.com","name":null,"roles":["compute"]},"rules_digest":"4fddae0b8f7b986726ad45f08363a1a88df60cb45e65b65865e10282d2898eea","unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"required_sources":["override/node","globals","astute"],"warnings":[],"keys_digest":"e2d76d78840f04559b1bb3abe4dde7bc0bc1ead9db590f699535fb53e9dc8a05"}'));
INSERT INTO "fingerprints" VALUES('directory:@NODES@',5,'1',deflate('{"state":"82ad8fbab066402930b0cb6037eabbc739c1d7456bcbe3ea7220cd82ee5b5832","node":{"id":"1","levels":[["nodes","1"]],"fqdn":"node-1.example.com","name":null,"roles":["primary-controller","rabbitmq","database","keystone","neutron"]},"rules_digest":"e6c6feef829898ef4f6de59e5d335991a196e5b57421202dd37cc2f912d4d6da","unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"required_sources":["override/node","globals","astute"],"warnings":[],"keys_digest":"3138b7678deb6795e1bd755387c70397156632efb90b7345285b9ea67c0987e5"}'));
INSERT INTO "fingerprints" VALUES('',5,'',deflate('{"revision":{"writes":56,"last_write":56,"own_writes":0},"counted_at":"0001-01-01T00:00:00Z"}'));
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
INSERT INTO "nodes" VALUES('directory:@NODES@',5,'1','node-1.example.com','req-c3a84a56-a2b3-492d-a251-a2de46ec60dc');
INSERT INTO "nodes" VALUES('directory:@NODES@',5,'2','node-2.example.com','req-c3a84a56-a2b3-492d-a251-a2de46ec60dc');
INSERT INTO "nodes" VALUES('directory:@NODES@',5,'3','node-3.example.com','req-c3a84a56-a2b3-492d-a251-a2de46ec60dc');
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
INSERT INTO "records" VALUES('directory:@NODES@',5,'1','globals',deflate('{"values_digest":"668958a009bddea20e57cbee891ab55cf0f77a145d23c0577d24a917cc5a49bd","file_digests":["1a1dca7d14c758375cfc334c4edbd52f2145709d139d49b4d40bf67ea14c64a1"],"overridden":{},"original_texts":{},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"d576685cb3f5a5a5"}'),'req-c3a84a56-a2b3-492d-a251-a2de46ec60dc',2);
INSERT INTO "records" VALUES('directory:@NODES@',5,'2','globals',deflate('{"values_digest":"668958a009bddea20e57cbee891ab55cf0f77a145d23c0577d24a917cc5a49bd","file_digests":["1a1dca7d14c758375cfc334c4edbd52f2145709d139d49b4d40bf67ea14c64a1"],"overridden":{},"original_texts":{},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"d576685cb3f5a5a5"}'),'req-c3a84a56-a2b3-492d-a251-a2de46ec60dc',4);
INSERT INTO "records" VALUES('directory:@NODES@',5,'3','globals',deflate('{"values_digest":"668958a009bddea20e57cbee891ab55cf0f77a145d23c0577d24a917cc5a49bd","file_digests":["1a1dca7d14c758375cfc334c4edbd52f2145709d139d49b4d40bf67ea14c64a1"],"overridden":{},"original_texts":{},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"d576685cb3f5a5a5"}'),'req-c3a84a56-a2b3-492d-a251-a2de46ec60dc',6);
INSERT INTO "records" VALUES('directory:@NODES@',5,'3','astute',deflate('{"values_digest":"01f84a30f464847228950c7f5ac262ba50097346a66626e1eb68d32a7fa9b16f","file_digests":["4fd14865243a4dd44912e8b3996efb6bd6c470f5055ce321176fcf1e28a0c35d"],"overridden":{"nova":{"node_value":[{"db_password":"old","port":1}],"written_values":[[{"db_password":"old","port":4}]]}},"original_texts":{"nova":["nova:\n  db_password: old\n  port: 1","c0acac7f3ad67e057c6fcfdd4e75a5753bf2a20cf91f180e7376979b51fe2012"]},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"a09a9cc96df2aedc"}'),'req-7f4eeeb5-a80e-4d2b-9db5-23641a87c955',18);
INSERT INTO "records" VALUES('directory:@NODES@',5,'1','astute',deflate('{"values_digest":"6a9e126d75ea99d445a5c8ab43a14027aa2a8b517ca5580b613a37250ac722b0","file_digests":["f82ef4c6b6261c187839424978b7936ad6d3b791064ef68c492165555e919765"],"overridden":{"nova":{"node_value":[{"db_password":"old","port":1}],"written_values":[[{"db_password":"old","port":999}]]}},"original_texts":{"nova":["nova:\n  db_password: old\n  port: 1","ab571f364a99dd82600d09c2a131975bcf7b2240c9316220805a654e425f9980"]},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"5b6369f076a8b6a9"}'),'req-83f278cd-fea4-4842-b32f-9f677b7579a0',22);
INSERT INTO "records" VALUES('directory:@NODES@',5,'2','astute',deflate('{"values_digest":"76f2ea89e7ab4de791596ece48d4adfefab87b12b608df2de0175a7292092ff4","file_digests":["497d7ae25ee749a2e4f51f5873ca049d941ae3802b9110f3395d03319ce18b8c"],"overridden":{"nova":{"node_value":[{"db_password":"old","port":1}],"written_values":[[{"db_password":"old","port":999}]]}},"original_texts":{"nova":["nova:\n  db_password: old\n  port: 1","ab571f364a99dd82600d09c2a131975bcf7b2240c9316220805a654e425f9980"]},"marks":{},"created":false,"ambiguous_keys":[],"checksum":"39ba9b4ae2460582"}'),'req-291d2766-2554-4558-83d9-a4b6894563a8',26);
CREATE TABLE rollouts (
	environment INTEGER NOT NULL, 
	body BLOB NOT NULL, 
	CONSTRAINT pk_rollouts PRIMARY KEY (environment)
);
INSERT INTO "rollouts" VALUES(5,X'7B226F70656E5F6261746368223A7B226261746368223A7B226B657973223A7B2232223A5B7B226B6579223A5B226E6F7661222C22706F7274225D2C2270617468223A5B226E6F7661222C22706F7274225D2C22646967657374223A22653935343131666632633134653632343863613130336332222C2272656164657273223A5B5D2C2269735F72656D6F766564223A66616C73652C2269735F70656E64696E67223A747275652C226F7074696F6E73223A5B5D2C2264726F707065645F6F7074696F6E73223A5B5D7D5D7D2C227461736B73223A6E756C6C2C2269735F636F6E74726F6C5F706C616E65223A66616C73652C2269735F646972656374223A66616C73657D2C227365727669636573223A7B2232223A5B226E6F76612D636F6D70757465222C22737368225D7D2C2269735F6E6F6F70223A66616C73652C2270726576696F75735F6964223A31362C226964223A31382C2269735F726F6C6C696E675F6261636B223A66616C73657D2C2273746F707065645F7365727669636573223A7B7D2C227375737065637473223A7B7D2C22756E726573746F726564223A7B7D7D');
CREATE TABLE run_nodes (
	run TEXT NOT NULL, 
	node TEXT NOT NULL, 
	outcome TEXT NOT NULL, 
	uploads INTEGER NOT NULL, 
	writes INTEGER NOT NULL, 
	problems INTEGER NOT NULL, 
	CONSTRAINT pk_run_nodes PRIMARY KEY (run, node)
);
INSERT INTO "run_nodes" VALUES('req-c3a84a56-a2b3-492d-a251-a2de46ec60dc','1','done',2,0,0);
INSERT INTO "run_nodes" VALUES('req-c3a84a56-a2b3-492d-a251-a2de46ec60dc','2','done',2,0,0);
INSERT INTO "run_nodes" VALUES('req-c3a84a56-a2b3-492d-a251-a2de46ec60dc','3','done',2,0,0);
INSERT INTO "run_nodes" VALUES('req-4ec5664d-351b-4c55-ae7a-4b3d728344d8','1','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-cd56d435-eff3-46d5-a2fe-f3cb79824dd9','1','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-d32685aa-7af9-4eb9-91aa-f3394f02b6a9','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-cb5ea7d9-1573-4023-8e44-bbf1ba91b0cb','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-408646f1-c96d-4795-b221-7ddf4feda630','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-fffdc061-cecd-4b0b-bf77-4a79d1992641','2','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-c2a93013-266f-4742-8c98-fae14901d1bc','2','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-306da70e-7c71-44d2-a2b5-3aff9a62ed6c','2','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-fb65c26f-a1ca-4795-8e94-c81aa5f1a805','2','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-56786039-1f8c-42cd-8a9a-87b4f8854a26','2','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-1b4d646b-afff-4b91-9c06-fc7aef7c6787','3','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-7f4eeeb5-a80e-4d2b-9db5-23641a87c955','3','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-fcd7b58c-72ab-415d-bc68-3f756675389a','3','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-98dd36db-33c6-4b48-8d13-d151c65707b9','3','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-290c4137-318b-46c0-8eeb-19a01d64e983','3','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-3334ea85-0439-4595-a18d-5d41f0681d5b','1','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-83f278cd-fea4-4842-b32f-9f677b7579a0','1','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-67481c63-ad85-499c-b6be-d45884e1e3f3','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-5590a369-5d70-467c-a24b-a12aad08c320','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-9eceb1a7-95ee-4ea9-a6a0-a6c868e62284','1','done',0,0,0);
INSERT INTO "run_nodes" VALUES('req-ef0c769d-631c-497b-807d-67d84bc567c1','2','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-291d2766-2554-4558-83d9-a4b6894563a8','2','done',0,1,0);
INSERT INTO "run_nodes" VALUES('req-ee049cc3-c74a-4771-a1a3-cb68e211044a','2','done',0,0,0);
CREATE TABLE run_reports (
	run TEXT NOT NULL, 
	body BLOB NOT NULL, 
	CONSTRAINT pk_run_reports PRIMARY KEY (run)
);
INSERT INTO "run_reports" VALUES('req-c3a84a56-a2b3-492d-a251-a2de46ec60dc',deflate('{"json":{"run":"req-c3a84a56-a2b3-492d-a251-a2de46ec60dc","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":null,"duration_seconds":0.0,"uploads":6,"writes":0,"digest":"1ba577e4b72a0f6b","unsafe_digest":null,"environment_change":{"creates_environment":true,"component":"admin/5","data_sources":["astute","globals","override/node"]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[{"data_source":"globals","file":"globals.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["debug"],"before":null,"after":"false"},{"key":["neutron_config"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]},{"data_source":"astute","file":"astute.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["uid"],"before":null,"after":"\"1\""},{"key":["fqdn"],"before":null,"after":"\"node-1.example.com\""},{"key":["user_node_name"],"before":null,"after":"\"Server 1\""},{"key":["deployment_id"],"before":null,"after":"5"},{"key":["role"],"before":null,"after":"\"primary-controller\""},{"key":["roles"],"before":null,"after":"[\"primary-controller\"]"},{"key":["workers"],"before":null,"after":"2"},{"key":["nova"],"before":null,"after":"{2 keys}"},{"key":["debug"],"before":null,"after":"false"},{"key":["external_ntp"],"before":null,"after":"\"a\""},{"key":["use_cow_images"],"before":null,"after":"true"},{"key":["quantum_settings"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":["globals","astute"],"written_sources":[]},{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"globals","file":"globals.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["debug"],"before":null,"after":"false"},{"key":["neutron_config"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]},{"data_source":"astute","file":"astute.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["uid"],"before":null,"after":"\"2\""},{"key":["fqdn"],"before":null,"after":"\"node-2.example.com\""},{"key":["user_node_name"],"before":null,"after":"\"Server 2\""},{"key":["deployment_id"],"before":null,"after":"5"},{"key":["role"],"before":null,"after":"\"compute\""},{"key":["roles"],"before":null,"after":"[\"compute\"]"},{"key":["workers"],"before":null,"after":"2"},{"key":["nova"],"before":null,"after":"{2 keys}"},{"key":["debug"],"before":null,"after":"false"},{"key":["external_ntp"],"before":null,"after":"\"a\""},{"key":["use_cow_images"],"before":null,"after":"true"},{"key":["quantum_settings"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":["globals","astute"],"written_sources":[]},{"node":"3","fqdn":"node-3.example.com","documents":[{"data_source":"globals","file":"globals.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["debug"],"before":null,"after":"false"},{"key":["neutron_config"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]},{"data_source":"astute","file":"astute.yaml","is_first_upload":true,"uploads_values":true,"value_changes":[{"key":["uid"],"before":null,"after":"\"3\""},{"key":["fqdn"],"before":null,"after":"\"node-3.example.com\""},{"key":["user_node_name"],"before":null,"after":"\"Server 3\""},{"key":["deployment_id"],"before":null,"after":"5"},{"key":["role"],"before":null,"after":"\"compute\""},{"key":["roles"],"before":null,"after":"[\"compute\"]"},{"key":["workers"],"before":null,"after":"2"},{"key":["nova"],"before":null,"after":"{2 keys}"},{"key":["debug"],"before":null,"after":"false"},{"key":["external_ntp"],"before":null,"after":"\"a\""},{"key":["use_cow_images"],"before":null,"after":"true"},{"key":["quantum_settings"],"before":null,"after":"{1 key}"}],"file_action":"none","file_changes":[],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":["globals","astute"],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 3 nodes, 6 documents uploaded, 0 files written in 0.0 s","ConfigDB: created environment, component admin/5, data sources astute, globals, override/node","","node 1 (node-1.example.com)","  globals: uploaded 2 keys (first upload)","  astute: uploaded 12 keys (first upload)","","node 2 (node-2.example.com)","  globals: uploaded 2 keys (first upload)","  astute: uploaded 12 keys (first upload)","","node 3 (node-3.example.com)","  globals: uploaded 2 keys (first upload)","  astute: uploaded 12 keys (first upload)","","Run req-c3a84a56-a2b3-492d-a251-a2de46ec60dc: all in sync."],"markdown":["## Run `req-c3a84a56-a2b3-492d-a251-a2de46ec60dc` on environment 5","","3 nodes, 6 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`","","Creates the environment in ConfigDB: data sources `astute`, `globals`, `override/node` in component `admin/5`","","### Node `1` (`node-1.example.com`)","","- `globals`: upload 2 keys (first upload)","- `astute`: upload 12 keys (first upload)","","### Node `2` (`node-2.example.com`)","","- `globals`: upload 2 keys (first upload)","- `astute`: upload 12 keys (first upload)","","### Node `3` (`node-3.example.com`)","","- `globals`: upload 2 keys (first upload)","- `astute`: upload 12 keys (first upload)"]}'));
INSERT INTO "run_reports" VALUES('req-4ec5664d-351b-4c55-ae7a-4b3d728344d8',deflate('{"json":{"run":"req-4ec5664d-351b-4c55-ae7a-4b3d728344d8","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"6084d9acad87f1dc","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"4","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[{"kind":"globals-input","key":["nova"],"message":"Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on a master, the deploy command runs it"}],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 1 (node-1.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 4 (override for all nodes by alice)","","Warnings:","  Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on a master, the deploy command runs it (node 1)","","Run req-4ec5664d-351b-4c55-ae7a-4b3d728344d8: all in sync."],"markdown":["## Run `req-4ec5664d-351b-4c55-ae7a-4b3d728344d8` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`","","### Node `1` (`node-1.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 4 (override for all nodes by alice)`","","### Warnings (1)","","- `Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on a master, the deploy command runs it (node 1)`"]}'));
INSERT INTO "run_reports" VALUES('req-cd56d435-eff3-46d5-a2fe-f3cb79824dd9',deflate('{"json":{"run":"req-cd56d435-eff3-46d5-a2fe-f3cb79824dd9","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":"pre","duration_seconds":0.0,"uploads":0,"writes":1,"digest":"6084d9acad87f1dc","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"4","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 1 (node-1.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 4 (override for all nodes by alice)","","Run req-cd56d435-eff3-46d5-a2fe-f3cb79824dd9: all in sync."],"markdown":["## Run `req-cd56d435-eff3-46d5-a2fe-f3cb79824dd9` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`","","### Node `1` (`node-1.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 4 (override for all nodes by alice)`"]}'));
INSERT INTO "run_reports" VALUES('req-d32685aa-7af9-4eb9-91aa-f3394f02b6a9',deflate('{"json":{"run":"req-d32685aa-7af9-4eb9-91aa-f3394f02b6a9","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":"main","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 1","","Run req-d32685aa-7af9-4eb9-91aa-f3394f02b6a9: all in sync."],"markdown":["## Run `req-d32685aa-7af9-4eb9-91aa-f3394f02b6a9` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-cb5ea7d9-1573-4023-8e44-bbf1ba91b0cb',deflate('{"json":{"run":"req-cb5ea7d9-1573-4023-8e44-bbf1ba91b0cb","environment":5,"started_at":"2026-01-01T00:00:00+00:00","stage":"post","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 1","","Run req-cb5ea7d9-1573-4023-8e44-bbf1ba91b0cb: all in sync."],"markdown":["## Run `req-cb5ea7d9-1573-4023-8e44-bbf1ba91b0cb` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:00+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-408646f1-c96d-4795-b221-7ddf4feda630',deflate('{"json":{"run":"req-408646f1-c96d-4795-b221-7ddf4feda630","environment":5,"started_at":"2026-01-01T00:00:02+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 1","","Run req-408646f1-c96d-4795-b221-7ddf4feda630: all in sync."],"markdown":["## Run `req-408646f1-c96d-4795-b221-7ddf4feda630` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:02+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-fffdc061-cecd-4b0b-bf77-4a79d1992641',deflate('{"json":{"run":"req-fffdc061-cecd-4b0b-bf77-4a79d1992641","environment":5,"started_at":"2026-01-01T00:00:24+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"94b33474eae38fa6","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"4","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[{"kind":"globals-input","key":["nova"],"message":"Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on a master, the deploy command runs it"}],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 2 (node-2.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 4 (override for all nodes by alice)","","Warnings:","  Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on a master, the deploy command runs it (node 2)","","Run req-fffdc061-cecd-4b0b-bf77-4a79d1992641: all in sync."],"markdown":["## Run `req-fffdc061-cecd-4b0b-bf77-4a79d1992641` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:24+00:00. Outcome `OK`: `all in sync.`","","### Node `2` (`node-2.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 4 (override for all nodes by alice)`","","### Warnings (1)","","- `Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on a master, the deploy command runs it (node 2)`"]}'));
INSERT INTO "run_reports" VALUES('req-c2a93013-266f-4742-8c98-fae14901d1bc',deflate('{"json":{"run":"req-c2a93013-266f-4742-8c98-fae14901d1bc","environment":5,"started_at":"2026-01-01T00:00:24+00:00","stage":"pre","duration_seconds":0.0,"uploads":0,"writes":1,"digest":"94b33474eae38fa6","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"4","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 2 (node-2.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 4 (override for all nodes by alice)","","Run req-c2a93013-266f-4742-8c98-fae14901d1bc: all in sync."],"markdown":["## Run `req-c2a93013-266f-4742-8c98-fae14901d1bc` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:24+00:00. Outcome `OK`: `all in sync.`","","### Node `2` (`node-2.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 4 (override for all nodes by alice)`"]}'));
INSERT INTO "run_reports" VALUES('req-306da70e-7c71-44d2-a2b5-3aff9a62ed6c',deflate('{"json":{"run":"req-306da70e-7c71-44d2-a2b5-3aff9a62ed6c","environment":5,"started_at":"2026-01-01T00:00:24+00:00","stage":"main","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 2","","Run req-306da70e-7c71-44d2-a2b5-3aff9a62ed6c: all in sync."],"markdown":["## Run `req-306da70e-7c71-44d2-a2b5-3aff9a62ed6c` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:24+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-fb65c26f-a1ca-4795-8e94-c81aa5f1a805',deflate('{"json":{"run":"req-fb65c26f-a1ca-4795-8e94-c81aa5f1a805","environment":5,"started_at":"2026-01-01T00:00:24+00:00","stage":"post","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 2","","Run req-fb65c26f-a1ca-4795-8e94-c81aa5f1a805: all in sync."],"markdown":["## Run `req-fb65c26f-a1ca-4795-8e94-c81aa5f1a805` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:24+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-56786039-1f8c-42cd-8a9a-87b4f8854a26',deflate('{"json":{"run":"req-56786039-1f8c-42cd-8a9a-87b4f8854a26","environment":5,"started_at":"2026-01-01T00:00:26+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 2","","Run req-56786039-1f8c-42cd-8a9a-87b4f8854a26: all in sync."],"markdown":["## Run `req-56786039-1f8c-42cd-8a9a-87b4f8854a26` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:26+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-1b4d646b-afff-4b91-9c06-fc7aef7c6787',deflate('{"json":{"run":"req-1b4d646b-afff-4b91-9c06-fc7aef7c6787","environment":5,"started_at":"2026-01-01T00:00:48+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"8f70708884d5c2de","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"3","fqdn":"node-3.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"4","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[{"kind":"globals-input","key":["nova"],"message":"Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on a master, the deploy command runs it"}],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 3 (node-3.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 4 (override for all nodes by alice)","","Warnings:","  Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on a master, the deploy command runs it (node 3)","","Run req-1b4d646b-afff-4b91-9c06-fc7aef7c6787: all in sync."],"markdown":["## Run `req-1b4d646b-afff-4b91-9c06-fc7aef7c6787` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:48+00:00. Outcome `OK`: `all in sync.`","","### Node `3` (`node-3.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 4 (override for all nodes by alice)`","","### Warnings (1)","","- `Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on a master, the deploy command runs it (node 3)`"]}'));
INSERT INTO "run_reports" VALUES('req-7f4eeeb5-a80e-4d2b-9db5-23641a87c955',deflate('{"json":{"run":"req-7f4eeeb5-a80e-4d2b-9db5-23641a87c955","environment":5,"started_at":"2026-01-01T00:00:48+00:00","stage":"pre","duration_seconds":0.0,"uploads":0,"writes":1,"digest":"8f70708884d5c2de","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"3","fqdn":"node-3.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"4","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:00:00Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 3 (node-3.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 4 (override for all nodes by alice)","","Run req-7f4eeeb5-a80e-4d2b-9db5-23641a87c955: all in sync."],"markdown":["## Run `req-7f4eeeb5-a80e-4d2b-9db5-23641a87c955` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:00:48+00:00. Outcome `OK`: `all in sync.`","","### Node `3` (`node-3.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 4 (override for all nodes by alice)`"]}'));
INSERT INTO "run_reports" VALUES('req-fcd7b58c-72ab-415d-bc68-3f756675389a',deflate('{"json":{"run":"req-fcd7b58c-72ab-415d-bc68-3f756675389a","environment":5,"started_at":"2026-01-01T00:00:48+00:00","stage":"main","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"3","fqdn":"node-3.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 3","","Run req-fcd7b58c-72ab-415d-bc68-3f756675389a: all in sync."],"markdown":["## Run `req-fcd7b58c-72ab-415d-bc68-3f756675389a` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:48+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-98dd36db-33c6-4b48-8d13-d151c65707b9',deflate('{"json":{"run":"req-98dd36db-33c6-4b48-8d13-d151c65707b9","environment":5,"started_at":"2026-01-01T00:00:48+00:00","stage":"post","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"3","fqdn":"node-3.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 3","","Run req-98dd36db-33c6-4b48-8d13-d151c65707b9: all in sync."],"markdown":["## Run `req-98dd36db-33c6-4b48-8d13-d151c65707b9` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:48+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-290c4137-318b-46c0-8eeb-19a01d64e983',deflate('{"json":{"run":"req-290c4137-318b-46c0-8eeb-19a01d64e983","environment":5,"started_at":"2026-01-01T00:00:50+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"3","fqdn":"node-3.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 3","","Run req-290c4137-318b-46c0-8eeb-19a01d64e983: all in sync."],"markdown":["## Run `req-290c4137-318b-46c0-8eeb-19a01d64e983` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:00:50+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-3334ea85-0439-4595-a18d-5d41f0681d5b',deflate('{"json":{"run":"req-3334ea85-0439-4595-a18d-5d41f0681d5b","environment":5,"started_at":"2026-01-01T00:01:12+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"9be33a978f7184cc","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"4","after":"999","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:01:12Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[{"kind":"globals-input","key":["nova"],"message":"Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on a master, the deploy command runs it"}],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 1 (node-1.example.com)","  astute.yaml: wrote","    ~ nova.port: 4 -> 999 (override for all nodes by alice)","","Warnings:","  Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on a master, the deploy command runs it (node 1)","","Run req-3334ea85-0439-4595-a18d-5d41f0681d5b: all in sync."],"markdown":["## Run `req-3334ea85-0439-4595-a18d-5d41f0681d5b` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:01:12+00:00. Outcome `OK`: `all in sync.`","","### Node `1` (`node-1.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 4 -> 999 (override for all nodes by alice)`","","### Warnings (1)","","- `Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on a master, the deploy command runs it (node 1)`"]}'));
INSERT INTO "run_reports" VALUES('req-83f278cd-fea4-4842-b32f-9f677b7579a0',deflate('{"json":{"run":"req-83f278cd-fea4-4842-b32f-9f677b7579a0","environment":5,"started_at":"2026-01-01T00:01:12+00:00","stage":"pre","duration_seconds":0.0,"uploads":0,"writes":1,"digest":"ccda3c0d6a5bb956","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"999","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:01:12Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 1 (node-1.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 999 (override for all nodes by alice)","","Run req-83f278cd-fea4-4842-b32f-9f677b7579a0: all in sync."],"markdown":["## Run `req-83f278cd-fea4-4842-b32f-9f677b7579a0` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:01:12+00:00. Outcome `OK`: `all in sync.`","","### Node `1` (`node-1.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 999 (override for all nodes by alice)`"]}'));
INSERT INTO "run_reports" VALUES('req-67481c63-ad85-499c-b6be-d45884e1e3f3',deflate('{"json":{"run":"req-67481c63-ad85-499c-b6be-d45884e1e3f3","environment":5,"started_at":"2026-01-01T00:01:12+00:00","stage":"main","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 1","","Run req-67481c63-ad85-499c-b6be-d45884e1e3f3: all in sync."],"markdown":["## Run `req-67481c63-ad85-499c-b6be-d45884e1e3f3` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:01:12+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-5590a369-5d70-467c-a24b-a12aad08c320',deflate('{"json":{"run":"req-5590a369-5d70-467c-a24b-a12aad08c320","environment":5,"started_at":"2026-01-01T00:01:12+00:00","stage":"post","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 1","","Run req-5590a369-5d70-467c-a24b-a12aad08c320: all in sync."],"markdown":["## Run `req-5590a369-5d70-467c-a24b-a12aad08c320` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:01:12+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-9eceb1a7-95ee-4ea9-a6a0-a6c868e62284',deflate('{"json":{"run":"req-9eceb1a7-95ee-4ea9-a6a0-a6c868e62284","environment":5,"started_at":"2026-01-01T00:01:14+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"1","fqdn":"node-1.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 1","","Run req-9eceb1a7-95ee-4ea9-a6a0-a6c868e62284: all in sync."],"markdown":["## Run `req-9eceb1a7-95ee-4ea9-a6a0-a6c868e62284` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:01:14+00:00. Outcome `OK`: `all in sync.`"]}'));
INSERT INTO "run_reports" VALUES('req-ef0c769d-631c-497b-807d-67d84bc567c1',deflate('{"json":{"run":"req-ef0c769d-631c-497b-807d-67d84bc567c1","environment":5,"started_at":"2026-01-01T00:01:36+00:00","stage":null,"duration_seconds":0.0,"uploads":0,"writes":1,"digest":"b1ee7941901b44ca","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"4","after":"999","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:01:12Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["override/node","globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[{"kind":"globals-input","key":["nova"],"message":"Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on a master, the deploy command runs it"}],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 2 (node-2.example.com)","  astute.yaml: wrote","    ~ nova.port: 4 -> 999 (override for all nodes by alice)","","Warnings:","  Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on a master, the deploy command runs it (node 2)","","Run req-ef0c769d-631c-497b-807d-67d84bc567c1: all in sync."],"markdown":["## Run `req-ef0c769d-631c-497b-807d-67d84bc567c1` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:01:36+00:00. Outcome `OK`: `all in sync.`","","### Node `2` (`node-2.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 4 -> 999 (override for all nodes by alice)`","","### Warnings (1)","","- `Fuel''s globals task must run: it computes nova_db_password, sql_connection from nova; on a master, the deploy command runs it (node 2)`"]}'));
INSERT INTO "run_reports" VALUES('req-291d2766-2554-4558-83d9-a4b6894563a8',deflate('{"json":{"run":"req-291d2766-2554-4558-83d9-a4b6894563a8","environment":5,"started_at":"2026-01-01T00:01:36+00:00","stage":"pre","duration_seconds":0.0,"uploads":0,"writes":1,"digest":"7e32c822ce6e7ae6","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[{"data_source":"astute","file":"astute.yaml","is_first_upload":false,"uploads_values":false,"value_changes":[],"file_action":"replace","file_changes":[{"key":["nova","port"],"before":"1","after":"999","override":{"scope":{"kind":"all","name":""},"author":"alice","created_at":"2026-01-01T00:01:12Z","reason":null,"expires_at":null}}],"updates_overrides":false,"node_changes":[]}],"unchanged_sources":["globals"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":["astute"]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 1 file written in 0.0 s","","node 2 (node-2.example.com)","  astute.yaml: wrote","    ~ nova.port: 1 -> 999 (override for all nodes by alice)","","Run req-291d2766-2554-4558-83d9-a4b6894563a8: all in sync."],"markdown":["## Run `req-291d2766-2554-4558-83d9-a4b6894563a8` on environment 5","","1 node, 0 documents uploaded, 1 file written in 0.0 s; started at 2026-01-01 00:01:36+00:00. Outcome `OK`: `all in sync.`","","### Node `2` (`node-2.example.com`)","","- `astute.yaml`: write","  - `~ nova.port: 1 -> 999 (override for all nodes by alice)`"]}'));
INSERT INTO "run_reports" VALUES('req-ee049cc3-c74a-4771-a1a3-cb68e211044a',deflate('{"json":{"run":"req-ee049cc3-c74a-4771-a1a3-cb68e211044a","environment":5,"started_at":"2026-01-01T00:01:36+00:00","stage":"main","duration_seconds":0.0,"uploads":0,"writes":0,"digest":"ff3841ede285d12e","unsafe_digest":null,"environment_change":{"creates_environment":false,"component":"admin/5","data_sources":[]},"nodes":[{"node":"2","fqdn":"node-2.example.com","documents":[],"unchanged_sources":["override/node","globals","astute"],"undeclared_files":[],"notes":[],"problems":[],"unsafe_changes":[],"warnings":[],"uploaded_sources":[],"written_sources":[]}],"fatal_error":null,"unattempted_nodes":[],"exit_code":0,"missing_nodes":[]},"text":["Synced environment 5: 1 node, 0 documents uploaded, 0 files written in 0.0 s","","Nothing to do on 1 node: 2","","Run req-ee049cc3-c74a-4771-a1a3-cb68e211044a: all in sync."],"markdown":["## Run `req-ee049cc3-c74a-4771-a1a3-cb68e211044a` on environment 5","","1 node, 0 documents uploaded, 0 files written in 0.0 s; started at 2026-01-01 00:01:36+00:00. Outcome `OK`: `all in sync.`"]}'));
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
	number BIGINT DEFAULT '0' NOT NULL, 
	CONSTRAINT pk_runs PRIMARY KEY (id)
);
INSERT INTO "runs" VALUES('req-c3a84a56-a2b3-492d-a251-a2de46ec60dc',5,'directory:@NODES@','alice','fuel.example.com',31599,'sync',1767225600.0,'small',NULL,1767225600.0,'OK',0,3,6,0,0,'1ba577e4b72a0f6b',1114,1);
INSERT INTO "runs" VALUES('req-4ec5664d-351b-4c55-ae7a-4b3d728344d8',5,'directory:@NODES@','alice','fuel.example.com',31599,'sync',1767225600.0,'small',NULL,1767225600.0,'OK',0,1,0,1,0,'6084d9acad87f1dc',370,2);
INSERT INTO "runs" VALUES('req-cd56d435-eff3-46d5-a2fe-f3cb79824dd9',5,'directory:@NODES@','alice','fuel.example.com',31599,'sync',1767225600.0,'small','pre',1767225600.0,'OK',0,1,0,1,0,'6084d9acad87f1dc',370,3);
INSERT INTO "runs" VALUES('req-d32685aa-7af9-4eb9-91aa-f3394f02b6a9',5,'directory:@NODES@','alice','fuel.example.com',31599,'sync',1767225600.0,'small','main',1767225600.0,'OK',0,1,0,0,0,'ff3841ede285d12e',0,4);
INSERT INTO "runs" VALUES('req-cb5ea7d9-1573-4023-8e44-bbf1ba91b0cb',5,'directory:@NODES@','alice','fuel.example.com',31599,'sync',1767225600.0,'small','post',1767225600.0,'OK',0,1,0,0,0,'ff3841ede285d12e',0,5);
INSERT INTO "runs" VALUES('req-408646f1-c96d-4795-b221-7ddf4feda630',5,'directory:@NODES@','alice','fuel.example.com',31599,'sync',1767225602.0,'small',NULL,1767225602.0,'OK',0,1,0,0,0,'ff3841ede285d12e',0,6);
INSERT INTO "runs" VALUES('req-fffdc061-cecd-4b0b-bf77-4a79d1992641',5,'directory:@NODES@','alice','fuel.example.com',31599,'sync',1767225624.0,'small',NULL,1767225624.0,'OK',0,1,0,1,0,'94b33474eae38fa6',348,7);
INSERT INTO "runs" VALUES('req-c2a93013-266f-4742-8c98-fae14901d1bc',5,'directory:@NODES@','alice','fuel.example.com',31599,'sync',1767225624.0,'small','pre',1767225624.0,'OK',0,1,0,1,0,'94b33474eae38fa6',348,8);
INSERT INTO "runs" VALUES('req-306da70e-7c71-44d2-a2b5-3aff9a62ed6c',5,'directory:@NODES@','alice','fuel.example.com',31599,'sync',1767225624.0,'small','main',1767225624.0,'OK',0,1,0,0,0,'ff3841ede285d12e',0,9);
INSERT INTO "runs" VALUES('req-fb65c26f-a1ca-4795-8e94-c81aa5f1a805',5,'directory:@NODES@','alice','fuel.example.com',31599,'sync',1767225624.0,'small','post',1767225624.0,'OK',0,1,0,0,0,'ff3841ede285d12e',0,10);
INSERT INTO "runs" VALUES('req-56786039-1f8c-42cd-8a9a-87b4f8854a26',5,'directory:@NODES@','alice','fuel.example.com',31599,'sync',1767225626.0,'small',NULL,1767225626.0,'OK',0,1,0,0,0,'ff3841ede285d12e',0,11);
INSERT INTO "runs" VALUES('req-1b4d646b-afff-4b91-9c06-fc7aef7c6787',5,'directory:@NODES@','alice','fuel.example.com',31599,'sync',1767225648.0,'small',NULL,1767225648.0,'OK',0,1,0,1,0,'8f70708884d5c2de',348,12);
INSERT INTO "runs" VALUES('req-7f4eeeb5-a80e-4d2b-9db5-23641a87c955',5,'directory:@NODES@','alice','fuel.example.com',31599,'sync',1767225648.0,'small','pre',1767225648.0,'OK',0,1,0,1,0,'8f70708884d5c2de',348,13);
INSERT INTO "runs" VALUES('req-fcd7b58c-72ab-415d-bc68-3f756675389a',5,'directory:@NODES@','alice','fuel.example.com',31599,'sync',1767225648.0,'small','main',1767225648.0,'OK',0,1,0,0,0,'ff3841ede285d12e',0,14);
INSERT INTO "runs" VALUES('req-98dd36db-33c6-4b48-8d13-d151c65707b9',5,'directory:@NODES@','alice','fuel.example.com',31599,'sync',1767225648.0,'small','post',1767225648.0,'OK',0,1,0,0,0,'ff3841ede285d12e',0,15);
INSERT INTO "runs" VALUES('req-290c4137-318b-46c0-8eeb-19a01d64e983',5,'directory:@NODES@','alice','fuel.example.com',31599,'sync',1767225650.0,'small',NULL,1767225650.0,'OK',0,1,0,0,0,'ff3841ede285d12e',0,16);
INSERT INTO "runs" VALUES('req-3334ea85-0439-4595-a18d-5d41f0681d5b',5,'directory:@NODES@','alice','fuel.example.com',31599,'sync',1767225672.0,'small',NULL,1767225672.0,'OK',0,1,0,1,0,'9be33a978f7184cc',372,17);
INSERT INTO "runs" VALUES('req-83f278cd-fea4-4842-b32f-9f677b7579a0',5,'directory:@NODES@','alice','fuel.example.com',31599,'sync',1767225672.0,'small','pre',1767225672.0,'OK',0,1,0,1,0,'ccda3c0d6a5bb956',372,18);
INSERT INTO "runs" VALUES('req-67481c63-ad85-499c-b6be-d45884e1e3f3',5,'directory:@NODES@','alice','fuel.example.com',31599,'sync',1767225672.0,'small','main',1767225672.0,'OK',0,1,0,0,0,'ff3841ede285d12e',0,19);
INSERT INTO "runs" VALUES('req-5590a369-5d70-467c-a24b-a12aad08c320',5,'directory:@NODES@','alice','fuel.example.com',31599,'sync',1767225672.0,'small','post',1767225672.0,'OK',0,1,0,0,0,'ff3841ede285d12e',0,20);
INSERT INTO "runs" VALUES('req-9eceb1a7-95ee-4ea9-a6a0-a6c868e62284',5,'directory:@NODES@','alice','fuel.example.com',31599,'sync',1767225674.0,'small',NULL,1767225674.0,'OK',0,1,0,0,0,'ff3841ede285d12e',0,21);
INSERT INTO "runs" VALUES('req-ef0c769d-631c-497b-807d-67d84bc567c1',5,'directory:@NODES@','alice','fuel.example.com',31599,'sync',1767225696.0,'small',NULL,1767225696.0,'OK',0,1,0,1,0,'b1ee7941901b44ca',350,22);
INSERT INTO "runs" VALUES('req-291d2766-2554-4558-83d9-a4b6894563a8',5,'directory:@NODES@','alice','fuel.example.com',31599,'sync',1767225696.0,'small','pre',1767225696.0,'OK',0,1,0,1,0,'7e32c822ce6e7ae6',350,23);
INSERT INTO "runs" VALUES('req-ee049cc3-c74a-4771-a1a3-cb68e211044a',5,'directory:@NODES@','alice','fuel.example.com',31599,'sync',1767225696.0,'small','main',1767225696.0,'OK',0,1,0,0,0,'ff3841ede285d12e',0,24);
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
INSERT INTO "tenant_audit" VALUES(1,1767225600000000,'admin','','create','alice','run','req-92647a3d-0575-416c-bb6e-0ab19fbd6c48','{"metadata": {}}');
INSERT INTO "tenant_audit" VALUES(2,1767225600000000,'admin','environments/5','home','alice','run','req-92647a3d-0575-416c-bb6e-0ab19fbd6c48','{}');
INSERT INTO "tenant_audit" VALUES(3,1767225600000000,'admin','environments/5','own','alice','run','req-92647a3d-0575-416c-bb6e-0ab19fbd6c48','{"data_sources": ["astute", "globals", "override/node"]}');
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
INSERT INTO "tenant_holdings" VALUES(1,1,5,1,3,2,0,0,'active','data sources: 2 in sync, 1 unused',51,51,1767225600000000,1767225696000000);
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
INSERT INTO "tenant_resources" VALUES(1,1,5,'override/node',1,3,NULL,NULL,NULL,49,49,1767225600000000,1767225696000000);
INSERT INTO "tenant_resources" VALUES(2,1,5,'globals',2,3,NULL,'active',NULL,49,49,1767225600000000,1767225696000000);
INSERT INTO "tenant_resources" VALUES(3,1,5,'astute',3,3,NULL,'active',NULL,49,49,1767225600000000,1767225696000000);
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
	purge_after BIGINT, 
	CONSTRAINT ck_tenants_id_length CHECK (length(id) BETWEEN 1 AND 255), 
	CONSTRAINT uq_tenants_id UNIQUE (id)
);
INSERT INTO "tenants" VALUES(1,'admin','{}',1,3,2,0,0,'active','data sources: 2 in sync, 1 unused',51,51,1767225600000000,1767225696000000,NULL,NULL);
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
INSERT INTO "tracked_nodes" VALUES(5,'1',X'7B226B657973223A5B7B226B6579223A5B226E6F7661222C22706F7274225D2C22646967657374223A22653935343131666632633134653632343863613130336332222C227374617465223A226465706C6F796564222C2273696E6365223A31372C226F7074696F6E73223A5B5D2C2264726F707065645F6F7074696F6E73223A5B5D7D5D2C2269735F726573746F726564223A66616C73652C22636865636B223A7B7D7D',1024130335,0,0,1,0,0,0);
INSERT INTO "tracked_nodes" VALUES(5,'2',X'7B226B657973223A5B7B226B6579223A5B226E6F7661222C22706F7274225D2C22646967657374223A22653935343131666632633134653632343863613130336332222C227374617465223A226E6F74206465706C6F796564222C2273696E6365223A31372C226F7074696F6E73223A5B5D2C2264726F707065645F6F7074696F6E73223A5B5D7D5D2C2269735F726573746F726564223A66616C73652C22636865636B223A7B7D7D',2098251365,0,1,0,1,0,0);
INSERT INTO "tracked_nodes" VALUES(5,'3',X'7B226B657973223A5B7B226B6579223A5B226E6F7661222C22706F7274225D2C22646967657374223A22633263336133646161313562636138663531316363333538222C227374617465223A226465706C6F796564222C2273696E6365223A31372C226F7074696F6E73223A5B5D2C2264726F707065645F6F7074696F6E73223A5B5D7D5D2C2269735F726573746F726564223A66616C73652C22636865636B223A7B2270656E64696E67223A5B5B226E6F7661222C22706F7274225D5D2C22756E747261636B6564223A5B5D7D7D',1291704413,1,0,0,0,0,0);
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
