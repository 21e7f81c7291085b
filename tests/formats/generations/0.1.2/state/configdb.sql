BEGIN TRANSACTION;
CREATE TABLE blocks (
	address VARCHAR(64) NOT NULL, 
	body BLOB NOT NULL, 
	CONSTRAINT pk_blocks PRIMARY KEY (address)
);
CREATE TABLE components (
	id INTEGER NOT NULL PRIMARY KEY AUTOINCREMENT, 
	name TEXT NOT NULL, 
	CONSTRAINT uq_components_name UNIQUE (name)
);
INSERT INTO "components" VALUES(1,'admin/1');
INSERT INTO "components" VALUES(2,'/configdb-sync/1');
INSERT INTO "components" VALUES(3,'deleted/1');
INSERT INTO "components" VALUES(4,'acme/1');
INSERT INTO "components" VALUES(5,'purged/1');
CREATE TABLE configdb_schema (
	version_num VARCHAR(32) NOT NULL, 
	CONSTRAINT configdb_schema_pkc PRIMARY KEY (version_num)
);
INSERT INTO "configdb_schema" VALUES('v0001');
CREATE TABLE documents (
	id INTEGER NOT NULL PRIMARY KEY AUTOINCREMENT, 
	environment_id BIGINT NOT NULL, 
	definition_id INTEGER NOT NULL, 
	level TEXT NOT NULL, 
	level_value TEXT NOT NULL, 
	values_version INTEGER DEFAULT '0' NOT NULL, 
	values_digest TEXT NOT NULL, 
	values_version_id INTEGER, 
	overrides_version INTEGER DEFAULT '0' NOT NULL, 
	overrides_digest TEXT NOT NULL, 
	overrides_version_id INTEGER, 
	CONSTRAINT uq_documents_environment_id_definition_id_level_level_value UNIQUE (environment_id, definition_id, level, level_value), 
	CONSTRAINT fk_documents_environment_id FOREIGN KEY(environment_id) REFERENCES environments (id) ON DELETE CASCADE, 
	CONSTRAINT fk_documents_definition_id FOREIGN KEY(definition_id) REFERENCES resource_definitions (id) ON DELETE CASCADE
);
INSERT INTO "documents" VALUES(1,1,17,'','',2,'737854e52add8f9ccec5e1f181c6babdd84ec86f5f1ada3c422d25c7bb9b3911',10,9,'5bbfe89dd9924b533bafe3688b5a8eaeca5c43f980ce98828e9c3d1a62491982',50);
INSERT INTO "documents" VALUES(2,1,1,'nodes','1',1,'382b3e8039614129d184aaa8042fecaa95b20d8c61419656af6993d886024a13',2,1,'5fc7ff08fcea05e6462ffa2bc2657141a22733830108607ecd533aa1964cc169',43);
INSERT INTO "documents" VALUES(3,1,15,'nodes','1',1,'dd37de4a754bc5581ddaf0ea3dd315641ed64b1899d90f12402d8c430580a665',3,1,'c67bca9ae6a2cbc7b9f4331fa5206fe7b791e5110d4dc6cbc483245df775601a',29);
INSERT INTO "documents" VALUES(4,1,16,'nodes','1',1,'9937451513afcaddd7052062a62d5f02d74cc323f9587e913c4b5e3a77f5c670',4,4,'b5bfd44af615b239f07c61552bc2902e3d3b8469951675a11a61f32d01bb9a68',41);
INSERT INTO "documents" VALUES(5,1,17,'nodes','1',1,'247a9cc58529d368a1fd6aad09dccfad5c9dcfa3270a00d4501f27bd42e66f56',5,10,'989d888059168670920e848bed976eebf341d7ff66efd165b5ac22068042e694',45);
INSERT INTO "documents" VALUES(6,1,8,'nodes','2',1,'071eb07a1c14c1dbc2c3f6eefd9f3780fdbe26f4087f36fc7f65e26f6ac607b0',6,0,'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855',NULL);
INSERT INTO "documents" VALUES(7,1,15,'nodes','2',1,'71087711588345a91e547ad73846290b06c109e635814e86a812ccde3c07ab48',7,1,'73c3e576588c433dd3266c49bf9f7737e8917092b0a6b8c2362e9db1e9362cce',13);
INSERT INTO "documents" VALUES(8,1,16,'nodes','2',1,'9400a79159f8a66242ad4b221d9096bc77a68f0e59be3310bb9a23746a0a3c56',8,4,'bc909379f407ef4bce0f075b67e6bae377aebf59ea667a7ce950cb0bc6381256',47);
INSERT INTO "documents" VALUES(9,1,17,'nodes','2',1,'247a9cc58529d368a1fd6aad09dccfad5c9dcfa3270a00d4501f27bd42e66f56',9,9,'bdabc2c73bd0029c3496184cae3e8900c7c7c61efa652758d5510300cca09f40',49);
INSERT INTO "documents" VALUES(10,1,2,'nodes','1',0,'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855',NULL,1,'e704dc5bffd70f6412b008ea0348752d5332ff7e71261acf5aad607451db95f2',34);
CREATE TABLE environment_components (
	environment_id BIGINT NOT NULL, 
	component_id INTEGER NOT NULL, 
	CONSTRAINT pk_environment_components PRIMARY KEY (environment_id, component_id), 
	CONSTRAINT fk_environment_components_environment_id FOREIGN KEY(environment_id) REFERENCES environments (id) ON DELETE CASCADE, 
	CONSTRAINT fk_environment_components_component_id FOREIGN KEY(component_id) REFERENCES components (id) ON DELETE CASCADE
);
INSERT INTO "environment_components" VALUES(1,1);
INSERT INTO "environment_components" VALUES(1,2);
INSERT INTO "environment_components" VALUES(1,3);
INSERT INTO "environment_components" VALUES(1,4);
INSERT INTO "environment_components" VALUES(1,5);
CREATE TABLE environments (
	id BIGINT NOT NULL, 
	CONSTRAINT pk_environments PRIMARY KEY (id)
);
INSERT INTO "environments" VALUES(1);
CREATE TABLE hierarchy_levels (
	id INTEGER NOT NULL PRIMARY KEY AUTOINCREMENT, 
	environment_id BIGINT NOT NULL, 
	name TEXT NOT NULL, 
	position INTEGER NOT NULL, 
	CONSTRAINT uq_hierarchy_levels_environment_id_name UNIQUE (environment_id, name), 
	CONSTRAINT fk_hierarchy_levels_environment_id FOREIGN KEY(environment_id) REFERENCES environments (id) ON DELETE CASCADE
);
INSERT INTO "hierarchy_levels" VALUES(1,1,'nodes',0);
CREATE TABLE resource_definitions (
	id INTEGER NOT NULL PRIMARY KEY AUTOINCREMENT, 
	component_id INTEGER, 
	name TEXT NOT NULL, 
	content TEXT DEFAULT 'null' NOT NULL, 
	CONSTRAINT uq_resource_definitions_component_id_name UNIQUE (component_id, name), 
	CONSTRAINT fk_resource_definitions_component_id FOREIGN KEY(component_id) REFERENCES components (id) ON DELETE CASCADE
);
INSERT INTO "resource_definitions" VALUES(1,4,'plugins/backup','null');
INSERT INTO "resource_definitions" VALUES(2,1,'override/node','null');
INSERT INTO "resource_definitions" VALUES(3,1,'override/plugins','null');
INSERT INTO "resource_definitions" VALUES(4,5,'override/common','null');
INSERT INTO "resource_definitions" VALUES(5,1,'override/configuration','null');
INSERT INTO "resource_definitions" VALUES(6,1,'override/configuration/node','null');
INSERT INTO "resource_definitions" VALUES(7,1,'override/configuration/role','null');
INSERT INTO "resource_definitions" VALUES(8,1,'override/configuration/cluster','null');
INSERT INTO "resource_definitions" VALUES(9,1,'override/configuration/default_route','null');
INSERT INTO "resource_definitions" VALUES(10,1,'override/configuration/remove_ovs_usage','null');
INSERT INTO "resource_definitions" VALUES(11,1,'override/hostname','null');
INSERT INTO "resource_definitions" VALUES(12,1,'deleted_nodes','null');
INSERT INTO "resource_definitions" VALUES(13,1,'nodes','null');
INSERT INTO "resource_definitions" VALUES(14,1,'old_admin_user','null');
INSERT INTO "resource_definitions" VALUES(15,1,'globals','null');
INSERT INTO "resource_definitions" VALUES(16,1,'astute','null');
INSERT INTO "resource_definitions" VALUES(17,2,'bookkeeping','null');
CREATE TABLE version_blocks (
	version_id INTEGER NOT NULL, 
	address VARCHAR(64) NOT NULL, 
	CONSTRAINT pk_version_blocks PRIMARY KEY (version_id, address), 
	CONSTRAINT fk_version_blocks_version_id FOREIGN KEY(version_id) REFERENCES versions (id) ON DELETE CASCADE, 
	CONSTRAINT fk_version_blocks_address FOREIGN KEY(address) REFERENCES blocks (address)
);
CREATE TABLE versions (
	id INTEGER NOT NULL, 
	document_id INTEGER NOT NULL, 
	kind VARCHAR(9) NOT NULL, 
	number INTEGER NOT NULL, 
	time BIGINT NOT NULL, 
	author TEXT NOT NULL, 
	run TEXT, 
	comment TEXT, 
	digest TEXT NOT NULL, 
	key_digests BLOB NOT NULL, 
	body BLOB NOT NULL, 
	CONSTRAINT pk_versions PRIMARY KEY (id), 
	CONSTRAINT uq_versions_document_id_kind_number UNIQUE (document_id, kind, number), 
	CONSTRAINT fk_versions_document_id FOREIGN KEY(document_id) REFERENCES documents (id) ON DELETE CASCADE
);
INSERT INTO "versions" VALUES(1,1,'values',1,1798660138835750,'olga','req-4fa009cb-4909-45dd-a0f4-ec66fce22563',NULL,'defad64ceae0247ed2e70c883f8f6b54c3310f0ee8ed656bc2a987832920fc88',X'000000036B86B273FF34FCE19D6B804EFF5A3F5747ADA4EAA22F1D49C01E52DDB7875B4B3D9A13EA8E39A9669CC31F7C8D07D051012E87BBCA1E1D0DF1B6DFF28DD929DCC85470A02B4BA20B2F90AD475B2B2185389B551AB1FCD54E0F04A721F4FC2C8C78018B562A4B2D2ACECCCF53D2512A49CD4BCC2B01327252CB52738A95620196C509F8',deflate('"version":1
"tenant":"admin"
"levels":[["nodes","%{uid}"]]
'));
INSERT INTO "versions" VALUES(2,2,'values',1,1798660138954267,'olga','req-4fa009cb-4909-45dd-a0f4-ec66fce22563',NULL,'382b3e8039614129d184aaa8042fecaa95b20d8c61419656af6993d886024a13',X'000000018A4E91B2A49087D9A8E5F9CF079314B6FDA25E31450FC431C102DE3234DB201C78018B564A4A4CCE2E2D508A050012AF0373',deflate('"backup":{"enabled":true,"hour":2,"keep_days":14,"target":"rsync://backup.example.com/small-cloud"}
'));
INSERT INTO "versions" VALUES(3,3,'values',1,1798660138963329,'olga','req-4fa009cb-4909-45dd-a0f4-ec66fce22563',NULL,'dd37de4a754bc5581ddaf0ea3dd315641ed64b1899d90f12402d8c430580a665',X'000000278CEC5564D3A1AE5FB53C0545170CCE822E013340B45F17C6D9E5DA3632A9F831FFF7F8AD7BB02B219EFEA4350178384C695D811D039373C245DCC8FCA288A74B130385E703CA4B0A9439543A0CD38EE4B89CE4690D1E46EBA7C51F7BB6E683D7D9B2C4A9B77FABD7F9DA8EF13062C29B5219559D7DBFAA1D76EC0802BE5E33163F8EEF9C0E77C3CC5CDEFE3C096F2026BD8C265F5F575FB5F9EEC5B2670EAFB6B6C3FE345CC182F2A90C5D9AA5EEC993742FFD6CFD5209B21CB1709E8C749BF9D78DEDB991511601E968BC1147C0E97BE184888C50A113EDF7C552A6A5C07C190FBFD86FD06089FDC69A242C7803C7AEF2E1BBCE29B16E6C7849D9BF462194E4FCBCF165908DD18A9E49F7FF27810176DB8E9F63B4352213741664245224F8AAE728638D18255EA69CFC3F8811B2DE50962B93A5D0FCD3DFB08DB8404C8CF9C8D8EBAE56E44005D8DC28F0D073E74ADC9AC21C8BE1B49C6E3D5101BED1A0BFDF4F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B945F67F3ACF93C88794FFA2C4CC1A58D7DB932A8DFFA6BB4CA228A5AA9B288DAE9D332C734FE0E876495E1854D6ACDBB4C5FBDDCD5C14F173E89C36BC62AE5857EE12AE32CB1EC02D01EDA3581B127C1FEE3B0DC53572ED6BAF239721A03D82E12646F083851A9BF331E7D00E0E0CA19F6F364392563D6DC70B301CE1561CCA6DAF0FBFD86FD06089FDC69A242C7803C7AEF2E1BBCE29B16E6C7849D9BF462194E4D9DCA3289ADAD9675CC7804E17CEB3D6D84016471D01D4C96F9590651C6F0D9BF5CA38F748A1D6EAF726B8A42FB575C3C71F1864A8143301782DE13DA2D9202BF5CA38F748A1D6EAF726B8A42FB575C3C71F1864A8143301782DE13DA2D9202B6B54EF0F2B5A5EF8E655F3EE42F1630F4F098D1007DECC5CA13855879DD63657B5BEA41B6C623F7C09F1BF24DCAE58EBAB3C0CDD90AD966BC43A45B44867E12BF4C30750B570CF66C92E5BF479C88DD0BFBD18B4959ADDF543E166AF27107FE6289CE60291BF13DE560A52698574FC9A48E4809E678CEBD7BD383255C15F6069B845CC499BFDA68A6A381BE28503C826AE6AD5705BF0053F2AF73B661B81935B54A11E713BE536BBCFD06A8D40ACEB6947D112C8DE3F16758618FB4487F1B594E728638D18255EA69CFC3F8811B2DE50962B93A5D0FCD3DFB08DB8404C8CF9C865EED9081BAAF6C985556F7294D9D22D48CF6D544F066E5749A291086523FCF824A8DA4D8365D9B6F7FA43848A418276414B6F09CF6DAE0A6AFF7EBDCCFC60D3B5BEA41B6C623F7C09F1BF24DCAE58EBAB3C0CDD90AD966BC43A45B44867E12B8E8F05E659EFE81589C9695409920E8ED36FEBD126621B392D3B6E73E10FD487C5D933965B027E4B1934E0929853AB126FF6BAEC84EF3855A8B8F09D8D3A095D50594642F312130141C1DB1CD8DB0A5E2D7DF3970C060825CBB91465340C35C14241F3EDC51AAEE27A3BA7CB09F0E27477E2A49C290C9453A5C047E17F34564099C4F1C14C5A9A98C5B83E00D266B53BB240F78F6315E1B8D2281E91523FF4D14F17B48B06B0BE77594465A71EF4D83160657BA8F101A69DDEC10E11D9D48EECB5BEA41B6C623F7C09F1BF24DCAE58EBAB3C0CDD90AD966BC43A45B44867E12BB5BEA41B6C623F7C09F1BF24DCAE58EBAB3C0CDD90AD966BC43A45B44867E12BB5BEA41B6C623F7C09F1BF24DCAE58EBAB3C0CDD90AD966BC43A45B44867E12B78016D514172C3200CFC8BCF7D81BFD2E96804280E1340048113F7F59170C7A79E24B46B6977FDBDA0F724B27C2D989F15EE2CFD7A546EDD808AFE4E602F831C0A4146AFAD8F2550BB1A68D80952CC711203769CE43D56E50472639BF586237548BC41A29D922D0D54131F994A87CC816C52040A66126A3B35E3C490087ACCC4C3643DE890CEC5B80FCE6E80E75C9B7A895C7496B1E046B0731ABAE41ACC13A7A08CD2A9C11497F10DAC776E895F93FB56BF9C40E2AF1D30B8516FF1DCA4F2E38CCAA0439E496B39655B99BAE768C7BFB2AE6A778B655BD740FFF82FBC23040715455EDC827EC6958A74F40F30FFA7A9DA62C676A8D5D21BA734C3AFC3A5E8E134D5D0B968F1283CC5AA3AA317F2FDDCA1A1354D46297288AAD266E81F2D3474A52567AF0BD2DB8E85969F0FE9F8C77A',deflate('"access":{"email":"admin@cloud.example.com","password":"not-a-real-password","tenant":"admin","user":"admin"}
"amqp_hosts":"192.168.0.11:5673"
"amqp_port":"5673"
"apache_ports":["192.168.0.11:80","192.168.0.11:5000","192.168.0.11:35357"]
"base_mac":"fa:16:3e:00:00:00"
"cinder":{"db_password":"not-real-cinder-db","user_password":"not-real-cinder","cinder_report_interval":"10"}
"cinder_rate_limits":{"POST":"100000","PUT":"100000","GET":"100000"}
"database_vip":"192.168.0.2"
"debug":false
"default_log_levels":{"amqp":"WARN","sqlalchemy":"WARN"}
"deployment_mode":"ha_compact"
"dns_nameservers":[]
"idle_timeout":"3600"
"keystone":{"admin_token":"not-a-real-token","db_password":"not-real-keystone-db","service_token_off":false}
"kombu_compression":""
"manage_volumes":"iscsi"
"management_vip":"192.168.0.2"
"master_ip":"10.20.0.2"
"max_overflow":20
"max_pool_size":20
"max_retries":"-1"
"multi_host":true
"mysql":{"root_password":"not-real-mysql-root"}
"node":{"fqdn":"node-1.cloud.example.com","name":"node-1","network_roles":{"admin/pxe":"10.20.0.11","ex":"172.16.0.11","management":"192.168.0.11","neutron/private":null,"storage":"192.168.1.11"},"node_roles":["primary-controller","primary-database","primary-keystone","primary-neutron","primary-rabbitmq"],"nova_cpu_pinning_enabled":false,"nova_hugepages_enabled":false,"swift_zone":"1","uid":"1","user_node_name":"The controller node"}
"node_name":"node-1"
"nova":{"db_password":"not-real-nova-db","state_path":"/var/lib/nova","user_password":"not-real-nova","vncproxy_protocol":"http","nova_report_interval":"60","nova_service_down_time":"180","network_manager":":undef"}
"nova::logging::default_log_levels":{"amqp":"WARN","sqlalchemy":"WARN"}
"nova_db_password":"not-real-nova-db"
"openstack_version":"mitaka-9.0"
"primary_controller":true
"public_vip":"172.16.0.2"
"rabbit":{"password":"not-real-rabbit","user":"nova"}
"roles":["primary-controller","primary-database","primary-keystone","primary-neutron","primary-rabbitmq"]
"sql_connection":"mysql://nova:not-real-nova-db@192.168.0.2/nova"
"storage":{"images_ceph":false,"objects_ceph":false,"osd_pool_size":"3","volumes_lvm":true}
"syslog":{"syslog_port":"514","syslog_server":"","syslog_transport":"tcp","metadata":{"enabled":false}}
"use_neutron":true
"use_syslog":true
"verbose":true
'));
INSERT INTO "versions" VALUES(4,4,'values',1,1798660138980296,'olga','req-4fa009cb-4909-45dd-a0f4-ec66fce22563',NULL,'9937451513afcaddd7052062a62d5f02d74cc323f9587e913c4b5e3a77f5c670',X'000000228CEC5564D3A1AE5FB53C0545170CCE822E013340B45F17C6D9E5DA3632A9F831FCBCF165908DD18A9E49F7FF27810176DB8E9F63B4352213741664245224F8AAF2FD6D67DCD1941011F6315119DBAC5481556545DFE5063BBBB5FE626CC80B8D181FAE7C23FEDD759686A7CFD5CEFCE96AE7931ED21597B5D196A57DFF46400444136FA355B3678A1146AD16F7E8649E94FB4FC21FE77E8310C060F61CAAFF8AFCBCF165908DD18A9E49F7FF27810176DB8E9F63B4352213741664245224F8AA6B86B273FF34FCE19D6B804EFF5A3F5747ADA4EAA22F1D49C01E52DDB7875B4BD8EBAE56E44005D8DC28F0D073E74ADC9AC21C8BE1B49C6E3D5101BED1A0BFDFB97E996B34AA5BCF5114B4411DE17A6BDEA8636BA6F8EFCFA1A10F8BA7DE3C893AABCB590498956F1C1AB03755BC02EF9F557B4A7341AEC5854D5D27DC900F27ED6CCA0A64012053F167C68379C763281AD76B98B00398321FCC47A0F4F93C02DBB6A6DCE905323107FBD81C1E91BD510A8E5E2C67C46773708A977DD33296B557780D9F5CD9F9078896181631DFB52AF015A608E20B50C3176BDE354841F5A8D9DCA3289ADAD9675CC7804E17CEB3D6D84016471D01D4C96F9590651C6F0D9BF4C30750B570CF66C92E5BF479C88DD0BFBD18B4959ADDF543E166AF27107FE619835CE8C6303AC2A302812BF94D1FCEC62F65C29DCF8C673F398975A729A003739487C23C03D672ACF6AE8EABAFBDC0587BA52D6CCB3F5EB9068F7C9243E44BFD0A4BD9E09EE82AC22040FDDC7A83920470ADD10215EBC718EE7E813D02C5E4B5BEA41B6C623F7C09F1BF24DCAE58EBAB3C0CDD90AD966BC43A45B44867E12B24A8DA4D8365D9B6F7FA43848A418276414B6F09CF6DAE0A6AFF7EBDCCFC60D3EACED0AE94F52C2024930FF13AA2D25F1AE81A00F37B48AFFC0B08CA2186988668A45709FB7085A0FDEDDC28FEDEEC305E3CCB9BC62E0D2F3C42546546C7DC8CB5BEA41B6C623F7C09F1BF24DCAE58EBAB3C0CDD90AD966BC43A45B44867E12BB5BEA41B6C623F7C09F1BF24DCAE58EBAB3C0CDD90AD966BC43A45B44867E12B4439E74A6D9100BFAD50BB209C82124688A68CDD40C7BC21577320C314EDD31150594642F312130141C1DB1CD8DB0A5E2D7DF3970C060825CBB91465340C35C140EC7F71EA684C8B976E79E8E425F87779E6DE57F4821DCFC8066DBCAD2DEFE099C4F1C14C5A9A98C5B83E00D266B53BB240F78F6315E1B8D2281E91523FF4D14F17B48B06B0BE77594465A71EF4D83160657BA8F101A69DDEC10E11D9D48EEC391552C099C101B131FEAF24C5795A6A15BC8EC82015424E0D2B4274A369A0BFB5BEA41B6C623F7C09F1BF24DCAE58EBAB3C0CDD90AD966BC43A45B44867E12BBECDDA59D8276E0D1726A76339DC7F4A8D69E24CBB9F4896FE95C89E9E05E4DC4F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9456F87B9E6A68186E3455DA464254B06B60D956C17AA726420B28FEF1B88E8416778015550416EC43008FC4BCEFD515521E290C85A0C5E83B3CDEF0B59556A4FC0300C039F0B964266CBC782D315D0AC1E023B2B7A95036A8F4EA9B2D1C884A7F93B53D9EB3147B054A2B3D13A8F3B76D6AB9138D4ED7FDD74A340E83B140419C4537B7F6E39BF4F623869D85BEE4197B94AF2B9AE671D0E7EF52C1BA683B7AF76D9930313F2978E073472DCD031A1589647899E59AA70BDD5B493986379FC59D6791E5592DDE7CAB58059AAF6D93B39FC5EF69C283E5B3406AE6BF54C94EF2521E833E7C3F3C0236DDA65ACF99079BF611A41D117D416ED640630204D8260CB81B35930648F346F89FF6F09305309D1E5EB07B5EA96CA',deflate('"access":{"email":"admin@cloud.example.com","password":"not-a-real-password","tenant":"admin","user":"admin"}
"auto_assign_floating_ip":false
"cinder":{"db_password":"not-real-cinder-db","user_password":"not-real-cinder"}
"cluster":{"id":1,"mode":"ha_compact","name":"small-cloud","net_provider":"neutron","status":"operational"}
"configuration":{}
"debug":false
"deployment_id":1
"deployment_mode":"ha_compact"
"external_ntp":{"ntp_list":["ntp1.example.com","ntp2.example.com"]}
"fqdn":"node-1.cloud.example.com"
"fuel_version":"9.0"
"keystone":{"admin_token":"not-a-real-token","db_password":"not-real-keystone-db"}
"libvirt_type":"kvm"
"master_ip":"10.20.0.2"
"mysql":{"root_password":"not-real-mysql-root"}
"network_metadata":{"nodes":{"node-1":{"fqdn":"node-1.cloud.example.com","name":"node-1","network_roles":{"admin/pxe":"10.20.0.11","ex":"172.16.0.11","management":"192.168.0.11","neutron/private":null,"storage":"192.168.1.11"},"node_roles":["primary-controller","primary-database","primary-keystone","primary-neutron","primary-rabbitmq"],"nova_cpu_pinning_enabled":false,"nova_hugepages_enabled":false,"swift_zone":"1","uid":"1","user_node_name":"The controller node"},"node-2":{"fqdn":"node-2.cloud.example.com","name":"node-2","network_roles":{"admin/pxe":"10.20.0.12","management":"192.168.0.12","neutron/private":null,"storage":"192.168.1.12"},"node_roles":["compute"],"nova_cpu_pinning_enabled":false,"nova_hugepages_enabled":false,"swift_zone":"2","uid":"2","user_node_name":"The compute node"},"node-3":{"fqdn":"node-3.cloud.example.com","name":"node-3","network_roles":{"admin/pxe":"10.20.0.13","management":"192.168.0.13","neutron/private":null,"storage":"192.168.1.13"},"node_roles":["compute"],"nova_cpu_pinning_enabled":false,"nova_hugepages_enabled":false,"swift_zone":"3","uid":"3","user_node_name":"The second compute node"}},"vips":{"management":{"ipaddr":"192.168.0.2","is_user_defined":false,"namespace":"haproxy","network_role":"mgmt/vip","node_roles":["controller","primary-controller"],"vendor_specific":null},"public":{"ipaddr":"172.16.0.2","is_user_defined":false,"namespace":"haproxy","network_role":"public/vip","node_roles":["controller","primary-controller"],"vendor_specific":null}}}
"nodes":[{"fqdn":"node-1.cloud.example.com","internal_address":"192.168.0.11","internal_netmask":"255.255.255.0","name":"node-1","public_address":"172.16.0.11","public_netmask":"255.255.255.0","role":"primary-controller","storage_address":"192.168.1.11","storage_netmask":"255.255.255.0","swift_zone":"1","uid":"1","user_node_name":"The controller node"},{"fqdn":"node-1.cloud.example.com","internal_address":"192.168.0.11","internal_netmask":"255.255.255.0","name":"node-1","public_address":"172.16.0.11","public_netmask":"255.255.255.0","role":"primary-database","storage_address":"192.168.1.11","storage_netmask":"255.255.255.0","swift_zone":"1","uid":"1","user_node_name":"The controller node"},{"fqdn":"node-1.cloud.example.com","internal_address":"192.168.0.11","internal_netmask":"255.255.255.0","name":"node-1","public_address":"172.16.0.11","public_netmask":"255.255.255.0","role":"primary-keystone","storage_address":"192.168.1.11","storage_netmask":"255.255.255.0","swift_zone":"1","uid":"1","user_node_name":"The controller node"},{"fqdn":"node-1.cloud.example.com","internal_address":"192.168.0.11","internal_netmask":"255.255.255.0","name":"node-1","public_address":"172.16.0.11","public_netmask":"255.255.255.0","role":"primary-neutron","storage_address":"192.168.1.11","storage_netmask":"255.255.255.0","swift_zone":"1","uid":"1","user_node_name":"The controller node"},{"fqdn":"node-1.cloud.example.com","internal_address":"192.168.0.11","internal_netmask":"255.255.255.0","name":"node-1","public_address":"172.16.0.11","public_netmask":"255.255.255.0","role":"primary-rabbitmq","storage_address":"192.168.1.11","storage_netmask":"255.255.255.0","swift_zone":"1","uid":"1","user_node_name":"The controller node"},{"fqdn":"node-2.cloud.example.com","internal_address":"192.168.0.12","internal_netmask":"255.255.255.0","name":"node-2","role":"compute","storage_address":"192.168.1.12","storage_netmask":"255.255.255.0","swift_zone":"2","uid":"2","user_node_name":"The compute node"},{"fqdn":"node-3.cloud.example.com","internal_address":"192.168.0.13","internal_netmask":"255.255.255.0","name":"node-3","role":"compute","storage_address":"192.168.1.13","storage_netmask":"255.255.255.0","swift_zone":"3","uid":"3","user_node_name":"The second compute node"}]
"nova":{"db_password":"not-real-nova-db","state_path":"/var/lib/nova","user_password":"not-real-nova"}
"online":true
"openstack_version":"mitaka-9.0"
"plugins":[{"name":"backup","repositories":[],"scripts":[{"local_path":"/etc/fuel/plugins/backup-1.0/","remote_url":"rsync://10.20.0.2:/plugins/backup-1.0/deployment_scripts/"}]}]
"public_ssl":{"horizon":false,"hostname":"cloud.example.com","services":false}
"puppet_debug":true
"quantum":true
"rabbit":{"password":"not-real-rabbit"}
"roles":["primary-controller","primary-database","primary-keystone","primary-neutron","primary-rabbitmq"]
"status":"ready"
"storage":{"images_ceph":false,"objects_ceph":false,"osd_pool_size":"3","volumes_lvm":true}
"syslog":{"metadata":{"enabled":false},"syslog_port":"514","syslog_server":"","syslog_transport":"tcp"}
"uid":"1"
"use_cow_images":true
"user_node_name":"The controller node"
"vms_conf":[]
"workloads_collector":{"enabled":false,"password":"not-real-collector","tenant":"services","username":"collector"}
'));
INSERT INTO "versions" VALUES(5,5,'values',1,1798660138988289,'olga','req-4fa009cb-4909-45dd-a0f4-ec66fce22563',NULL,'247a9cc58529d368a1fd6aad09dccfad5c9dcfa3270a00d4501f27bd42e66f56',X'00000002D4735E3A265E16EEE03F59718B9B5D03019C07D8B6C51F90DA3A666EEC13AB356F218A03CCCE4EB924B89ED2A850EEA773C4228E41EB04D951DFA02C4CB1AC8578018B56D22F4B2D2ACECCCF53D251D2CFC84C2D4A2C4ACEA8548A05006CD50890',deflate('"/version":2
"/hierarchy":{"levels":["plugins/backup%{disable_globals_yaml}","override/node/%{::fqdn}%{disable_globals_yaml}","override/class/%{calling_class}%{disable_globals_yaml}","override/module/%{calling_module}%{disable_globals_yaml}","override/plugins%{disable_globals_yaml}","override/common%{disable_globals_yaml}","override/configuration/%{::fqdn}%{disable_globals_yaml}","override/configuration/role%{disable_globals_yaml}","override/configuration/cluster%{disable_globals_yaml}","override/configuration/default_route%{disable_globals_yaml}","override/configuration/remove_ovs_usage%{disable_globals_yaml}","class/%{calling_class}%{disable_globals_yaml}","module/%{calling_module}%{disable_globals_yaml}","deleted_nodes%{disable_globals_yaml}","nodes%{disable_globals_yaml}","old_admin_user%{disable_globals_yaml}","globals%{disable_globals_yaml}","astute"]}
'));
INSERT INTO "versions" VALUES(6,6,'values',1,1798660139079757,'olga','req-4fa009cb-4909-45dd-a0f4-ec66fce22563',NULL,'071eb07a1c14c1dbc2c3f6eefd9f3780fdbe26f4087f36fc7f65e26f6ac607b0',X'00000001CE34067F5B923001615899A7D71A881CDDFE0C6E39E53888DF5987D57684606678018B564ACECF4BCB4C2F2D4A2CC9CCCF538A050039C20675',deflate('"configuration":{"nova_config":{"DEFAULT/cpu_allocation_ratio":{"value":4.0},"DEFAULT/reserved_host_memory_mb":{"value":1024}}}
'));
INSERT INTO "versions" VALUES(7,7,'values',1,1798660139088344,'olga','req-4fa009cb-4909-45dd-a0f4-ec66fce22563',NULL,'71087711588345a91e547ad73846290b06c109e635814e86a812ccde3c07ab48',X'000000278CEC5564D3A1AE5FB53C0545170CCE822E013340B45F17C6D9E5DA3632A9F831FFF7F8AD7BB02B219EFEA4350178384C695D811D039373C245DCC8FCA288A74B130385E703CA4B0A9439543A0CD38EE4B89CE4690D1E46EBA7C51F7BB6E683D71F9CFDD339AA3B7A22BC93F02E822AC0D76B5822F9F7482D95911DFD2FA45A673F8EEF9C0E77C3CC5CDEFE3C096F2026BD8C265F5F575FB5F9EEC5B2670EAFB6B6C3FE345CC182F2A90C5D9AA5EEC993742FFD6CFD5209B21CB1709E8C749BF9D78DEDB991511601E968BC1147C0E97BE184888C50A113EDF7C552A6A5C07C190FBFD86FD06089FDC69A242C7803C7AEF2E1BBCE29B16E6C7849D9BF462194E4FCBCF165908DD18A9E49F7FF27810176DB8E9F63B4352213741664245224F8AAE728638D18255EA69CFC3F8811B2DE50962B93A5D0FCD3DFB08DB8404C8CF9C8D8EBAE56E44005D8DC28F0D073E74ADC9AC21C8BE1B49C6E3D5101BED1A0BFDF4F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B945F67F3ACF93C88794FFA2C4CC1A58D7DB932A8DFFA6BB4CA228A5AA9B288DAE9D332C734FE0E876495E1854D6ACDBB4C5FBDDCD5C14F173E89C36BC62AE5857EE12AE32CB1EC02D01EDA3581B127C1FEE3B0DC53572ED6BAF239721A03D82E12646F083851A9BF331E7D00E0E0CA19F6F364392563D6DC70B301CE1561CCA6DAF0FBFD86FD06089FDC69A242C7803C7AEF2E1BBCE29B16E6C7849D9BF462194E4D9DCA3289ADAD9675CC7804E17CEB3D6D84016471D01D4C96F9590651C6F0D9BF5CA38F748A1D6EAF726B8A42FB575C3C71F1864A8143301782DE13DA2D9202BF5CA38F748A1D6EAF726B8A42FB575C3C71F1864A8143301782DE13DA2D9202B6B54EF0F2B5A5EF8E655F3EE42F1630F4F098D1007DECC5CA13855879DD63657B5BEA41B6C623F7C09F1BF24DCAE58EBAB3C0CDD90AD966BC43A45B44867E12BF4C30750B570CF66C92E5BF479C88DD0BFBD18B4959ADDF543E166AF27107FE69A04824CF2FA9FE3077A163D84D79476A76452CC29B59C2E2552BF50BADB044C61651C4EC3B54CCA6B522FDB76054758B7F9BCBB134AD4E09E3F6254D67B8CDE54A11E713BE536BBCFD06A8D40ACEB6947D112C8DE3F16758618FB4487F1B594E728638D18255EA69CFC3F8811B2DE50962B93A5D0FCD3DFB08DB8404C8CF9C865EED9081BAAF6C985556F7294D9D22D48CF6D544F066E5749A291086523FCF824A8DA4D8365D9B6F7FA43848A418276414B6F09CF6DAE0A6AFF7EBDCCFC60D3FCBCF165908DD18A9E49F7FF27810176DB8E9F63B4352213741664245224F8AA8E8F05E659EFE81589C9695409920E8ED36FEBD126621B392D3B6E73E10FD487C5D933965B027E4B1934E0929853AB126FF6BAEC84EF3855A8B8F09D8D3A095D3FCFCCE37D8D85945B27217C2A4CE73662FF2D3073197E38E6F1A0932A78CCD34241F3EDC51AAEE27A3BA7CB09F0E27477E2A49C290C9453A5C047E17F34564099C4F1C14C5A9A98C5B83E00D266B53BB240F78F6315E1B8D2281E91523FF4D14F17B48B06B0BE77594465A71EF4D83160657BA8F101A69DDEC10E11D9D48EECB5BEA41B6C623F7C09F1BF24DCAE58EBAB3C0CDD90AD966BC43A45B44867E12BB5BEA41B6C623F7C09F1BF24DCAE58EBAB3C0CDD90AD966BC43A45B44867E12BB5BEA41B6C623F7C09F1BF24DCAE58EBAB3C0CDD90AD966BC43A45B44867E12B78016D514172C3200CFC8BCF7D81BFD2E96804280E1340048113F7F59170C7A79E24B46B6977FDBDA0F724B27C2D989F15EE2CFD7A546EDD808AFE4E602F831C0A4146AFAD8F2550BB1A68D80952CC711203769CE43D56E50472639BF586237548BC41A29D922D0D54131F994A87CC816C52040A66126A3B35E3C490087ACCC4C3643DE890CEC5B80FCE6E80E75C9B7A895C7496B1E046B0731ABAE41ACC13A7A08CD2A9C11497F10DAC776E895F93FB56BF9C40E2AF1D30B8516FF1DCA4F2E38CCAA0439E496B39655B99BAE768C7BFB2AE6A778B655BD740FFF82FBC23040715455EDC827EC6958A74F40F30FFA7A9DA62C676A8D5D21BA734C3AFC3A5E8E134D5D0B968F1283CC5AA3AA317F2FDDCA1A1354D46297288AAD266E81F2D3474A52567AF0BD2DB8E85969F0FE9F8C77A',deflate('"access":{"email":"admin@cloud.example.com","password":"not-a-real-password","tenant":"admin","user":"admin"}
"amqp_hosts":"192.168.0.11:5673"
"amqp_port":"5673"
"apache_ports":["192.168.0.12:80","192.168.0.12:5000","192.168.0.12:35357"]
"base_mac":"fa:16:3e:00:00:00"
"cinder":{"db_password":"not-real-cinder-db","user_password":"not-real-cinder","cinder_report_interval":"10"}
"cinder_rate_limits":{"POST":"100000","PUT":"100000","GET":"100000"}
"database_vip":"192.168.0.2"
"debug":false
"default_log_levels":{"amqp":"WARN","sqlalchemy":"WARN"}
"deployment_mode":"ha_compact"
"dns_nameservers":[]
"idle_timeout":"3600"
"keystone":{"admin_token":"not-a-real-token","db_password":"not-real-keystone-db","service_token_off":false}
"kombu_compression":""
"manage_volumes":"iscsi"
"management_vip":"192.168.0.2"
"master_ip":"10.20.0.2"
"max_overflow":20
"max_pool_size":20
"max_retries":"-1"
"multi_host":true
"mysql":{"root_password":"not-real-mysql-root"}
"node":{"fqdn":"node-2.cloud.example.com","name":"node-2","network_roles":{"admin/pxe":"10.20.0.12","management":"192.168.0.12","neutron/private":null,"storage":"192.168.1.12"},"node_roles":["compute"],"nova_cpu_pinning_enabled":false,"nova_hugepages_enabled":false,"swift_zone":"2","uid":"2","user_node_name":"The compute node"}
"node_name":"node-2"
"nova":{"db_password":"not-real-nova-db","state_path":"/var/lib/nova","user_password":"not-real-nova","vncproxy_protocol":"http","nova_report_interval":"60","nova_service_down_time":"180","network_manager":":undef"}
"nova::logging::default_log_levels":{"amqp":"WARN","sqlalchemy":"WARN"}
"nova_db_password":"not-real-nova-db"
"openstack_version":"mitaka-9.0"
"primary_controller":false
"public_vip":"172.16.0.2"
"rabbit":{"password":"not-real-rabbit","user":"nova"}
"roles":["compute"]
"sql_connection":"mysql://nova:not-real-nova-db@192.168.0.2/nova"
"storage":{"images_ceph":false,"objects_ceph":false,"osd_pool_size":"3","volumes_lvm":true}
"syslog":{"syslog_port":"514","syslog_server":"","syslog_transport":"tcp","metadata":{"enabled":false}}
"use_neutron":true
"use_syslog":true
"verbose":true
'));
INSERT INTO "versions" VALUES(8,8,'values',1,1798660139094125,'olga','req-4fa009cb-4909-45dd-a0f4-ec66fce22563',NULL,'9400a79159f8a66242ad4b221d9096bc77a68f0e59be3310bb9a23746a0a3c56',X'000000228CEC5564D3A1AE5FB53C0545170CCE822E013340B45F17C6D9E5DA3632A9F831FCBCF165908DD18A9E49F7FF27810176DB8E9F63B4352213741664245224F8AAF2FD6D67DCD1941011F6315119DBAC5481556545DFE5063BBBB5FE626CC80B8D181FAE7C23FEDD759686A7CFD5CEFCE96AE7931ED21597B5D196A57DFF46400444136FA355B3678A1146AD16F7E8649E94FB4FC21FE77E8310C060F61CAAFF8AFCBCF165908DD18A9E49F7FF27810176DB8E9F63B4352213741664245224F8AA6B86B273FF34FCE19D6B804EFF5A3F5747ADA4EAA22F1D49C01E52DDB7875B4BD8EBAE56E44005D8DC28F0D073E74ADC9AC21C8BE1B49C6E3D5101BED1A0BFDFB97E996B34AA5BCF5114B4411DE17A6BDEA8636BA6F8EFCFA1A10F8BA7DE3C891D93A77740941EDFDA078B2C7E8D1D25AC6F9A2ED3445A273514D631EEACA68BED6CCA0A64012053F167C68379C763281AD76B98B00398321FCC47A0F4F93C02DBB6A6DCE905323107FBD81C1E91BD510A8E5E2C67C46773708A977DD33296B557780D9F5CD9F9078896181631DFB52AF015A608E20B50C3176BDE354841F5A8D9DCA3289ADAD9675CC7804E17CEB3D6D84016471D01D4C96F9590651C6F0D9BF4C30750B570CF66C92E5BF479C88DD0BFBD18B4959ADDF543E166AF27107FE619835CE8C6303AC2A302812BF94D1FCEC62F65C29DCF8C673F398975A729A003739487C23C03D672ACF6AE8EABAFBDC0587BA52D6CCB3F5EB9068F7C9243E44BFD0A4BD9E09EE82AC22040FDDC7A83920470ADD10215EBC718EE7E813D02C5E4B5BEA41B6C623F7C09F1BF24DCAE58EBAB3C0CDD90AD966BC43A45B44867E12B24A8DA4D8365D9B6F7FA43848A418276414B6F09CF6DAE0A6AFF7EBDCCFC60D3EACED0AE94F52C2024930FF13AA2D25F1AE81A00F37B48AFFC0B08CA2186988668A45709FB7085A0FDEDDC28FEDEEC305E3CCB9BC62E0D2F3C42546546C7DC8CB5BEA41B6C623F7C09F1BF24DCAE58EBAB3C0CDD90AD966BC43A45B44867E12BB5BEA41B6C623F7C09F1BF24DCAE58EBAB3C0CDD90AD966BC43A45B44867E12B4439E74A6D9100BFAD50BB209C82124688A68CDD40C7BC21577320C314EDD3113FCFCCE37D8D85945B27217C2A4CE73662FF2D3073197E38E6F1A0932A78CCD340EC7F71EA684C8B976E79E8E425F87779E6DE57F4821DCFC8066DBCAD2DEFE099C4F1C14C5A9A98C5B83E00D266B53BB240F78F6315E1B8D2281E91523FF4D14F17B48B06B0BE77594465A71EF4D83160657BA8F101A69DDEC10E11D9D48EECCC11310C456C3690D5A74C23AA31CC25B4E74CDAE146C71E54AD9DBC1D109FDEB5BEA41B6C623F7C09F1BF24DCAE58EBAB3C0CDD90AD966BC43A45B44867E12B6D253415E54435E250F903169A6B22F6F7B524BB3592CAAAA947F3DAB138ADB04F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9456F87B9E6A68186E3455DA464254B06B60D956C17AA726420B28FEF1B88E8416778015550416EC43008FC4BCEFD515521E290C85A0C5E83B3CDEF0B59556A4FC0300C039F0B964266CBC782D315D0AC1E023B2B7A95036A8F4EA9B2D1C884A7F93B53D9EB3147B054A2B3D13A8F3B76D6AB9138D4ED7FDD74A340E83B140419C4537B7F6E39BF4F623869D85BEE4197B94AF2B9AE671D0E7EF52C1BA683B7AF76D9930313F2978E073472DCD031A1589647899E59AA70BDD5B493986379FC59D6791E5592DDE7CAB58059AAF6D93B39FC5EF69C283E5B3406AE6BF54C94EF2521E833E7C3F3C0236DDA65ACF99079BF611A41D117D416ED640630204D8260CB81B35930648F346F89FF6F09305309D1E5EB07B5EA96CA',deflate('"access":{"email":"admin@cloud.example.com","password":"not-a-real-password","tenant":"admin","user":"admin"}
"auto_assign_floating_ip":false
"cinder":{"db_password":"not-real-cinder-db","user_password":"not-real-cinder"}
"cluster":{"id":1,"mode":"ha_compact","name":"small-cloud","net_provider":"neutron","status":"operational"}
"configuration":{}
"debug":false
"deployment_id":1
"deployment_mode":"ha_compact"
"external_ntp":{"ntp_list":["ntp1.example.com","ntp2.example.com"]}
"fqdn":"node-2.cloud.example.com"
"fuel_version":"9.0"
"keystone":{"admin_token":"not-a-real-token","db_password":"not-real-keystone-db"}
"libvirt_type":"kvm"
"master_ip":"10.20.0.2"
"mysql":{"root_password":"not-real-mysql-root"}
"network_metadata":{"nodes":{"node-1":{"fqdn":"node-1.cloud.example.com","name":"node-1","network_roles":{"admin/pxe":"10.20.0.11","ex":"172.16.0.11","management":"192.168.0.11","neutron/private":null,"storage":"192.168.1.11"},"node_roles":["primary-controller","primary-database","primary-keystone","primary-neutron","primary-rabbitmq"],"nova_cpu_pinning_enabled":false,"nova_hugepages_enabled":false,"swift_zone":"1","uid":"1","user_node_name":"The controller node"},"node-2":{"fqdn":"node-2.cloud.example.com","name":"node-2","network_roles":{"admin/pxe":"10.20.0.12","management":"192.168.0.12","neutron/private":null,"storage":"192.168.1.12"},"node_roles":["compute"],"nova_cpu_pinning_enabled":false,"nova_hugepages_enabled":false,"swift_zone":"2","uid":"2","user_node_name":"The compute node"},"node-3":{"fqdn":"node-3.cloud.example.com","name":"node-3","network_roles":{"admin/pxe":"10.20.0.13","management":"192.168.0.13","neutron/private":null,"storage":"192.168.1.13"},"node_roles":["compute"],"nova_cpu_pinning_enabled":false,"nova_hugepages_enabled":false,"swift_zone":"3","uid":"3","user_node_name":"The second compute node"}},"vips":{"management":{"ipaddr":"192.168.0.2","is_user_defined":false,"namespace":"haproxy","network_role":"mgmt/vip","node_roles":["controller","primary-controller"],"vendor_specific":null},"public":{"ipaddr":"172.16.0.2","is_user_defined":false,"namespace":"haproxy","network_role":"public/vip","node_roles":["controller","primary-controller"],"vendor_specific":null}}}
"nodes":[{"fqdn":"node-1.cloud.example.com","internal_address":"192.168.0.11","internal_netmask":"255.255.255.0","name":"node-1","public_address":"172.16.0.11","public_netmask":"255.255.255.0","role":"primary-controller","storage_address":"192.168.1.11","storage_netmask":"255.255.255.0","swift_zone":"1","uid":"1","user_node_name":"The controller node"},{"fqdn":"node-1.cloud.example.com","internal_address":"192.168.0.11","internal_netmask":"255.255.255.0","name":"node-1","public_address":"172.16.0.11","public_netmask":"255.255.255.0","role":"primary-database","storage_address":"192.168.1.11","storage_netmask":"255.255.255.0","swift_zone":"1","uid":"1","user_node_name":"The controller node"},{"fqdn":"node-1.cloud.example.com","internal_address":"192.168.0.11","internal_netmask":"255.255.255.0","name":"node-1","public_address":"172.16.0.11","public_netmask":"255.255.255.0","role":"primary-keystone","storage_address":"192.168.1.11","storage_netmask":"255.255.255.0","swift_zone":"1","uid":"1","user_node_name":"The controller node"},{"fqdn":"node-1.cloud.example.com","internal_address":"192.168.0.11","internal_netmask":"255.255.255.0","name":"node-1","public_address":"172.16.0.11","public_netmask":"255.255.255.0","role":"primary-neutron","storage_address":"192.168.1.11","storage_netmask":"255.255.255.0","swift_zone":"1","uid":"1","user_node_name":"The controller node"},{"fqdn":"node-1.cloud.example.com","internal_address":"192.168.0.11","internal_netmask":"255.255.255.0","name":"node-1","public_address":"172.16.0.11","public_netmask":"255.255.255.0","role":"primary-rabbitmq","storage_address":"192.168.1.11","storage_netmask":"255.255.255.0","swift_zone":"1","uid":"1","user_node_name":"The controller node"},{"fqdn":"node-2.cloud.example.com","internal_address":"192.168.0.12","internal_netmask":"255.255.255.0","name":"node-2","role":"compute","storage_address":"192.168.1.12","storage_netmask":"255.255.255.0","swift_zone":"2","uid":"2","user_node_name":"The compute node"},{"fqdn":"node-3.cloud.example.com","internal_address":"192.168.0.13","internal_netmask":"255.255.255.0","name":"node-3","role":"compute","storage_address":"192.168.1.13","storage_netmask":"255.255.255.0","swift_zone":"3","uid":"3","user_node_name":"The second compute node"}]
"nova":{"db_password":"not-real-nova-db","state_path":"/var/lib/nova","user_password":"not-real-nova"}
"online":true
"openstack_version":"mitaka-9.0"
"plugins":[{"name":"backup","repositories":[],"scripts":[{"local_path":"/etc/fuel/plugins/backup-1.0/","remote_url":"rsync://10.20.0.2:/plugins/backup-1.0/deployment_scripts/"}]}]
"public_ssl":{"horizon":false,"hostname":"cloud.example.com","services":false}
"puppet_debug":true
"quantum":true
"rabbit":{"password":"not-real-rabbit"}
"roles":["compute"]
"status":"ready"
"storage":{"images_ceph":false,"objects_ceph":false,"osd_pool_size":"3","volumes_lvm":true}
"syslog":{"metadata":{"enabled":false},"syslog_port":"514","syslog_server":"","syslog_transport":"tcp"}
"uid":"2"
"use_cow_images":true
"user_node_name":"The compute node"
"vms_conf":[]
"workloads_collector":{"enabled":false,"password":"not-real-collector","tenant":"services","username":"collector"}
'));
INSERT INTO "versions" VALUES(9,9,'values',1,1798660139101957,'olga','req-4fa009cb-4909-45dd-a0f4-ec66fce22563',NULL,'247a9cc58529d368a1fd6aad09dccfad5c9dcfa3270a00d4501f27bd42e66f56',X'00000002D4735E3A265E16EEE03F59718B9B5D03019C07D8B6C51F90DA3A666EEC13AB356F218A03CCCE4EB924B89ED2A850EEA773C4228E41EB04D951DFA02C4CB1AC8578018B56D22F4B2D2ACECCCF53D251D2CFC84C2D4A2C4ACEA8548A05006CD50890',deflate('"/version":2
"/hierarchy":{"levels":["plugins/backup%{disable_globals_yaml}","override/node/%{::fqdn}%{disable_globals_yaml}","override/class/%{calling_class}%{disable_globals_yaml}","override/module/%{calling_module}%{disable_globals_yaml}","override/plugins%{disable_globals_yaml}","override/common%{disable_globals_yaml}","override/configuration/%{::fqdn}%{disable_globals_yaml}","override/configuration/role%{disable_globals_yaml}","override/configuration/cluster%{disable_globals_yaml}","override/configuration/default_route%{disable_globals_yaml}","override/configuration/remove_ovs_usage%{disable_globals_yaml}","class/%{calling_class}%{disable_globals_yaml}","module/%{calling_module}%{disable_globals_yaml}","deleted_nodes%{disable_globals_yaml}","nodes%{disable_globals_yaml}","old_admin_user%{disable_globals_yaml}","globals%{disable_globals_yaml}","astute"]}
'));
INSERT INTO "versions" VALUES(10,1,'values',2,1798660139141074,'olga','req-4fa009cb-4909-45dd-a0f4-ec66fce22563',NULL,'737854e52add8f9ccec5e1f181c6babdd84ec86f5f1ada3c422d25c7bb9b3911',X'000000046B86B273FF34FCE19D6B804EFF5A3F5747ADA4EAA22F1D49C01E52DDB7875B4B3D9A13EA8E39A9669CC31F7C8D07D051012E87BBCA1E1D0DF1B6DFF28DD929DCC85470A02B4BA20B2F90AD475B2B2185389B551AB1FCD54E0F04A721F4FC2C8C7026A7EDFDF9D4B1820DEADCF7695C109565DBEC9169BD7044856BBCE9BC038F78018B562A4B2D2ACECCCF53D2512A49CD4BCC2B01327252CB52738A818CCCBCB2D4BC92FCA24AA5580029650E56',deflate('"version":1
"tenant":"admin"
"levels":[["nodes","%{uid}"]]
"inventory":{"nodes":[{"id":"1","levels":[["nodes","1"]],"fqdn":"node-1.cloud.example.com","name":"The controller node","roles":["primary-controller","primary-database","primary-keystone","primary-neutron","primary-rabbitmq"]},{"id":"2","levels":[["nodes","2"]],"fqdn":"node-2.cloud.example.com","name":"The compute node","roles":["compute"]}],"data_sources":[],"missing_ids":[]}
'));
INSERT INTO "versions" VALUES(11,1,'overrides',1,1798660142185209,'olga','req-669545d7-6aa3-4e36-9da0-ad7d96a09954',NULL,'922df3069e4a802f73b3932f5ac8a0dd70691de8cce9413d7c5b25e5439cab9e',X'00000007D4735E3A265E16EEE03F59718B9B5D03019C07D8B6C51F90DA3A666EEC13AB356B86B273FF34FCE19D6B804EFF5A3F5747ADA4EAA22F1D49C01E52DDB7875B4B10E6CAC082612091700FBA1D94C017FD5601A0B17B716B16B998963F7789BDDB3BF271BBC6679173C29C15F1B6FB4CCBAF11BABD6D68BE63DC6D4A17DA3B91C84F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B945D981692C0276C6F1A626361DFED48C398E44BB87382CC2E0621EC55043CCD3BA7801358A410A80300C04FF92B33F925204B7B8185A48DA407F6F15BC0D33B34BC09CADCA2686E08F43E14B5DF4DE6C2E7254676720DF986F2A0775D877D9BA7321F474490FB1D41D2D',deflate('"version":2
"revision":1
"rules":[{"scope":{"kind":"node","name":"2"},"key":["debug"],"value":true,"remove":false,"data_source":null,"reason":"ticket 4711","author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":false}]
"history":[{"revision":1,"action":"set","author":"olga","time":"2026-01-01T00:00:00Z","reason":"ticket 4711","removed":[],"added":[{"scope":{"kind":"node","name":"2"},"key":["debug"],"value":true,"remove":false,"data_source":null,"reason":"ticket 4711","author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":false}],"blocks":[]}]
"sensitive_keys":[]
"failures":[]
"rule_fields":["scope","key","value","remove","data_source","reason","author","created_at","expires_at","manager","sensitive"]
'));
INSERT INTO "versions" VALUES(12,9,'overrides',1,1798660142221382,'olga','req-669545d7-6aa3-4e36-9da0-ad7d96a09954','rendered from override rules','7fdbbff947720acefaa4ba8a0954e7eba8ff2195aad53660d5f3f67e6537a9ac',X'00000009D4735E3A265E16EEE03F59718B9B5D03019C07D8B6C51F90DA3A666EEC13AB356B86B273FF34FCE19D6B804EFF5A3F5747ADA4EAA22F1D49C01E52DDB7875B4B4F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B945EB285E36D3479231848437F938AE406F8A0D33B225F6477A6AB96DEDAEAF17654F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B94578013DCB410A80300C44D1BB64ED8D448A26A10D966969B4E0EDAD5DB8FBBC6156EADADC0A68A1A6DDFE846853195A156288A3FC014F4A9A251C3B9F03B9549BC869475409D9FCF2EF97EF68087377DA5E77412470',deflate('"version":2
"revision":1
"rendered":[]
"pending":[["astute","debug","b5bea41b6c623f7c09f1bf24"],["globals","debug","b5bea41b6c623f7c09f1bf24"]]
"synced":[]
"held_back":[]
"copied":[]
"changed_lists":[]
"plugin_copies":[]
'));
INSERT INTO "versions" VALUES(13,7,'overrides',1,1798660142225737,'olga','req-669545d7-6aa3-4e36-9da0-ad7d96a09954','rendered from override rules','73c3e576588c433dd3266c49bf9f7737e8917092b0a6b8c2362e9db1e9362cce',X'00000001B5BEA41B6C623F7C09F1BF24DCAE58EBAB3C0CDD90AD966BC43A45B44867E12B78018B564A494D2A4D578A05000EFA0304',deflate('"debug":true
'));
INSERT INTO "versions" VALUES(14,8,'overrides',1,1798660142234351,'olga','req-669545d7-6aa3-4e36-9da0-ad7d96a09954','rendered from override rules','73c3e576588c433dd3266c49bf9f7737e8917092b0a6b8c2362e9db1e9362cce',X'00000001B5BEA41B6C623F7C09F1BF24DCAE58EBAB3C0CDD90AD966BC43A45B44867E12B78018B564A494D2A4D578A05000EFA0304',deflate('"debug":true
'));
INSERT INTO "versions" VALUES(15,9,'overrides',2,1798660142238381,'olga','req-669545d7-6aa3-4e36-9da0-ad7d96a09954','rendered from override rules','d94ae65485c82bd3039fb1891f01923c3cd04a8626bc0e05738597c4a9c53724',X'00000009D4735E3A265E16EEE03F59718B9B5D03019C07D8B6C51F90DA3A666EEC13AB356B86B273FF34FCE19D6B804EFF5A3F5747ADA4EAA22F1D49C01E52DDB7875B4BEB285E36D3479231848437F938AE406F8A0D33B225F6477A6AB96DEDAEAF17654F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B94578013DCB410A80300C44D1BB64ED8D448A26A10D966969B4E0EDAD5DB8FBBC6156EADADC0A68A1A6DDFE846853195A156288A3FC014F4A9A251C3B9F03B9549BC869475409D9FCF2EF97EF68087377DA5E77412470',deflate('"version":2
"revision":1
"rendered":[["astute","debug","b5bea41b6c623f7c09f1bf24"],["globals","debug","b5bea41b6c623f7c09f1bf24"]]
"pending":[]
"synced":[]
"held_back":[]
"copied":[]
"changed_lists":[]
"plugin_copies":[]
'));
INSERT INTO "versions" VALUES(16,1,'overrides',2,1798660142475424,'olga','req-3e5c3102-4f76-47af-ba33-2b8052e4e266',NULL,'6b87a6537e15ce070c0f9df8ca98ab89859b39faeed62c35e6961970a2740182',X'00000007D4735E3A265E16EEE03F59718B9B5D03019C07D8B6C51F90DA3A666EEC13AB35D4735E3A265E16EEE03F59718B9B5D03019C07D8B6C51F90DA3A666EEC13AB35D1E5D2FFA8D765646D0794E189A9DAFA3E9114E67F3B295208CB267F6F30CAEE8DC35958143A43A5174BB2EE650098647B74AA8168E16BF18A9AE80DD13F1D364F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B945D981692C0276C6F1A626361DFED48C398E44BB87382CC2E0621EC55043CCD3BA7801358A410A80300C04FF92B33F925204B7B8185A48DA407F6F15BC0D33B34BC09CADCA2686E08F43E14B5DF4DE6C2E7254676720DF986F2A0775D877D9BA7321F474490FB1D41D2D',deflate('"version":2
"revision":2
"rules":[{"scope":{"kind":"all","name":""},"key":["public_ssl","horizon"],"value":true,"remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":"2099-01-02T00:00:00Z","manager":null,"sensitive":false},{"scope":{"kind":"node","name":"2"},"key":["debug"],"value":true,"remove":false,"data_source":null,"reason":"ticket 4711","author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":false}]
"history":[{"revision":1,"action":"set","author":"olga","time":"2026-01-01T00:00:00Z","reason":"ticket 4711","removed":[],"added":[{"scope":{"kind":"node","name":"2"},"key":["debug"],"value":true,"remove":false,"data_source":null,"reason":"ticket 4711","author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":false}],"blocks":[]},{"revision":2,"action":"set","author":"olga","time":"2026-01-01T00:00:00Z","reason":null,"removed":[],"added":[{"scope":{"kind":"all","name":""},"key":["public_ssl","horizon"],"value":true,"remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":"2099-01-02T00:00:00Z","manager":null,"sensitive":false}],"blocks":[]}]
"sensitive_keys":[]
"failures":[]
"rule_fields":["scope","key","value","remove","data_source","reason","author","created_at","expires_at","manager","sensitive"]
'));
INSERT INTO "versions" VALUES(17,5,'overrides',1,1798660142496168,'olga','req-3e5c3102-4f76-47af-ba33-2b8052e4e266','rendered from override rules','48a433649b4173d4cb2beb5785511623a444a5b36b21b804dae72579911f949c',X'00000009D4735E3A265E16EEE03F59718B9B5D03019C07D8B6C51F90DA3A666EEC13AB35D4735E3A265E16EEE03F59718B9B5D03019C07D8B6C51F90DA3A666EEC13AB354F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9457D501E146352E0F29084D49100C8E661EE66674670C7C5D071D017AB56844BDF4F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B94578013DCB410A80300C44D1BB64ED8D448A26A10D966969B4E0EDAD5DB8FBBC6156EADADC0A68A1A6DDFE846853195A156288A3FC014F4A9A251C3B9F03B9549BC869475409D9FCF2EF97EF68087377DA5E77412470',deflate('"version":2
"revision":2
"rendered":[]
"pending":[["astute","public_ssl","7394a5dae6cb982c3a98a98b"]]
"synced":[]
"held_back":[]
"copied":[]
"changed_lists":[]
"plugin_copies":[]
'));
INSERT INTO "versions" VALUES(18,4,'overrides',1,1798660142502859,'olga','req-3e5c3102-4f76-47af-ba33-2b8052e4e266','rendered from override rules','1b6575b4d681b54e899581fca4d64f24bb928969126b88b4cb974d87b4c4e31c',X'000000017394A5DAE6CB982C3A98A98B8E2185B2219190AA39FAFE2B60FEA0115F7DCA1A78018B562A284DCAC94C8E2F2ECE518A050026D0052D',deflate('"public_ssl":{"horizon":true,"hostname":"cloud.example.com","services":false}
'));
INSERT INTO "versions" VALUES(19,5,'overrides',2,1798660142507941,'olga','req-3e5c3102-4f76-47af-ba33-2b8052e4e266','rendered from override rules','4e970caf768c419df1d7adbd515b71567b93ff5971d8d6a6635e31d6ba45cd6a',X'00000009D4735E3A265E16EEE03F59718B9B5D03019C07D8B6C51F90DA3A666EEC13AB35D4735E3A265E16EEE03F59718B9B5D03019C07D8B6C51F90DA3A666EEC13AB357D501E146352E0F29084D49100C8E661EE66674670C7C5D071D017AB56844BDF4F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B94578013DCB410A80300C44D1BB64ED8D448A26A10D966969B4E0EDAD5DB8FBBC6156EADADC0A68A1A6DDFE846853195A156288A3FC014F4A9A251C3B9F03B9549BC869475409D9FCF2EF97EF68087377DA5E77412470',deflate('"version":2
"revision":2
"rendered":[["astute","public_ssl","7394a5dae6cb982c3a98a98b"]]
"pending":[]
"synced":[]
"held_back":[]
"copied":[]
"changed_lists":[]
"plugin_copies":[]
'));
INSERT INTO "versions" VALUES(20,9,'overrides',3,1798660142518671,'olga','req-3e5c3102-4f76-47af-ba33-2b8052e4e266','rendered from override rules','9c6c76b23478d13336d963bd77b6670068c5530e18b8f03be145bce89de6c7ee',X'00000009D4735E3A265E16EEE03F59718B9B5D03019C07D8B6C51F90DA3A666EEC13AB35D4735E3A265E16EEE03F59718B9B5D03019C07D8B6C51F90DA3A666EEC13AB35EB285E36D3479231848437F938AE406F8A0D33B225F6477A6AB96DEDAEAF17657D501E146352E0F29084D49100C8E661EE66674670C7C5D071D017AB56844BDF4F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B94578013DCB410A80300C44D1BB64ED8D448A26A10D966969B4E0EDAD5DB8FBBC6156EADADC0A68A1A6DDFE846853195A156288A3FC014F4A9A251C3B9F03B9549BC869475409D9FCF2EF97EF68087377DA5E77412470',deflate('"version":2
"revision":2
"rendered":[["astute","debug","b5bea41b6c623f7c09f1bf24"],["globals","debug","b5bea41b6c623f7c09f1bf24"]]
"pending":[["astute","public_ssl","7394a5dae6cb982c3a98a98b"]]
"synced":[]
"held_back":[]
"copied":[]
"changed_lists":[]
"plugin_copies":[]
'));
INSERT INTO "versions" VALUES(21,8,'overrides',2,1798660142526893,'olga','req-3e5c3102-4f76-47af-ba33-2b8052e4e266','rendered from override rules','bc909379f407ef4bce0f075b67e6bae377aebf59ea667a7ce950cb0bc6381256',X'00000002B5BEA41B6C623F7C09F1BF24DCAE58EBAB3C0CDD90AD966BC43A45B44867E12B7394A5DAE6CB982C3A98A98B8E2185B2219190AA39FAFE2B60FEA0115F7DCA1A78018B564A494D2A4D57D2512A284DCAC94C8E2F2ECE518A0500554807A4',deflate('"debug":true
"public_ssl":{"horizon":true,"hostname":"cloud.example.com","services":false}
'));
INSERT INTO "versions" VALUES(22,9,'overrides',4,1798660142531169,'olga','req-3e5c3102-4f76-47af-ba33-2b8052e4e266','rendered from override rules','52083db609a0e773451c48601440b0058de2d71c2eeb8eb493d6ed237dc11a75',X'00000009D4735E3A265E16EEE03F59718B9B5D03019C07D8B6C51F90DA3A666EEC13AB35D4735E3A265E16EEE03F59718B9B5D03019C07D8B6C51F90DA3A666EEC13AB359EF2152CBBA32A842FDDFB89AAE094B064611AD54041E88BEF42C4D780EB98AB4F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B94578013DCB410A80300C44D1BB64ED8D448A26A10D966969B4E0EDAD5DB8FBBC6156EADADC0A68A1A6DDFE846853195A156288A3FC014F4A9A251C3B9F03B9549BC869475409D9FCF2EF97EF68087377DA5E77412470',deflate('"version":2
"revision":2
"rendered":[["astute","debug","b5bea41b6c623f7c09f1bf24"],["astute","public_ssl","7394a5dae6cb982c3a98a98b"],["globals","debug","b5bea41b6c623f7c09f1bf24"]]
"pending":[]
"synced":[]
"held_back":[]
"copied":[]
"changed_lists":[]
"plugin_copies":[]
'));
INSERT INTO "versions" VALUES(23,1,'overrides',3,1798660142794837,'olga','req-99d467a1-c02f-421f-a363-7bf50c72dc80',NULL,'aee2c7981f4752e441d75dd5666211de8fda87b5196e9a67e743dccce1333d41',X'00000007D4735E3A265E16EEE03F59718B9B5D03019C07D8B6C51F90DA3A666EEC13AB354E07408562BEDB8B60CE05C1DECFE3AD16B72230967DE01F640B7E4729B49FCE943E093EE780FA67D49CB8F0B06DE5D536F382990ACBCDF63B6348422EA76056AD248BD1521D98807B4400B18C51443D145E59CA23BE68F0DC89050B9D9965464F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B945D981692C0276C6F1A626361DFED48C398E44BB87382CC2E0621EC55043CCD3BA7801358A410A80300C04FF92B33F925204B7B8185A48DA407F6F15BC0D33B34BC09CADCA2686E08F43E14B5DF4DE6C2E7254676720DF986F2A0775D877D9BA7321F474490FB1D41D2D',deflate('"version":2
"revision":3
"rules":[{"scope":{"kind":"all","name":""},"key":["public_ssl","horizon"],"value":true,"remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":"2099-01-02T00:00:00Z","manager":null,"sensitive":false},{"scope":{"kind":"role","name":"compute"},"key":["libvirt_type"],"value":"qemu","remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":"2026-01-01T01:00:00Z","manager":null,"sensitive":false},{"scope":{"kind":"node","name":"2"},"key":["debug"],"value":true,"remove":false,"data_source":null,"reason":"ticket 4711","author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":false}]
"history":[{"revision":1,"action":"set","author":"olga","time":"2026-01-01T00:00:00Z","reason":"ticket 4711","removed":[],"added":[{"scope":{"kind":"node","name":"2"},"key":["debug"],"value":true,"remove":false,"data_source":null,"reason":"ticket 4711","author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":false}],"blocks":[]},{"revision":2,"action":"set","author":"olga","time":"2026-01-01T00:00:00Z","reason":null,"removed":[],"added":[{"scope":{"kind":"all","name":""},"key":["public_ssl","horizon"],"value":true,"remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":"2099-01-02T00:00:00Z","manager":null,"sensitive":false}],"blocks":[]},{"revision":3,"action":"set","author":"olga","time":"2026-01-01T00:00:00Z","reason":null,"removed":[],"added":[{"scope":{"kind":"role","name":"compute"},"key":["libvirt_type"],"value":"qemu","remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":"2026-01-01T01:00:00Z","manager":null,"sensitive":false}],"blocks":[]}]
"sensitive_keys":[]
"failures":[]
"rule_fields":["scope","key","value","remove","data_source","reason","author","created_at","expires_at","manager","sensitive"]
'));
INSERT INTO "versions" VALUES(24,9,'overrides',5,1798660142818918,'olga','req-99d467a1-c02f-421f-a363-7bf50c72dc80','rendered from override rules','2debe2343d9f3ac0f227455da765d463f0577f34cc2d3f9a37298955d2d31b7a',X'00000009D4735E3A265E16EEE03F59718B9B5D03019C07D8B6C51F90DA3A666EEC13AB354E07408562BEDB8B60CE05C1DECFE3AD16B72230967DE01F640B7E4729B49FCE9EF2152CBBA32A842FDDFB89AAE094B064611AD54041E88BEF42C4D780EB98AB9E0BBE295BD8E9CBAC68C346CF8641532B87838BDD84568A75680B55D2A9E61C4F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B94578013DCB410A80300C44D1BB64ED8D448A26A10D966969B4E0EDAD5DB8FBBC6156EADADC0A68A1A6DDFE846853195A156288A3FC014F4A9A251C3B9F03B9549BC869475409D9FCF2EF97EF68087377DA5E77412470',deflate('"version":2
"revision":3
"rendered":[["astute","debug","b5bea41b6c623f7c09f1bf24"],["astute","public_ssl","7394a5dae6cb982c3a98a98b"],["globals","debug","b5bea41b6c623f7c09f1bf24"]]
"pending":[["astute","libvirt_type","ae8b28e42154797d7da35e6f"]]
"synced":[]
"held_back":[]
"copied":[]
"changed_lists":[]
"plugin_copies":[]
'));
INSERT INTO "versions" VALUES(25,8,'overrides',3,1798660142835232,'olga','req-99d467a1-c02f-421f-a363-7bf50c72dc80','rendered from override rules','0373fd8f082aae75b3edcb5bc64afec95a4823b8af3185ef26536e5b8ea5e1df',X'00000003B5BEA41B6C623F7C09F1BF24DCAE58EBAB3C0CDD90AD966BC43A45B44867E12B7394A5DAE6CB982C3A98A98B8E2185B2219190AA39FAFE2B60FEA0115F7DCA1AAE8B28E42154797D7DA35E6F37CC3127989A53047F50D9F6C29E4D461EF045BF78018B564A494D2A4D57D2512A284DCAC94C8E2F2ECE0172723293CA328B4AE24B2A0B52956201F2B30D31',deflate('"debug":true
"public_ssl":{"horizon":true,"hostname":"cloud.example.com","services":false}
"libvirt_type":"qemu"
'));
INSERT INTO "versions" VALUES(26,9,'overrides',6,1798660142843261,'olga','req-99d467a1-c02f-421f-a363-7bf50c72dc80','rendered from override rules','69ab31ab0659bc54bbe05447ef4b7f5b6ee4b3b2f137f23f457ef9665a286d22',X'00000009D4735E3A265E16EEE03F59718B9B5D03019C07D8B6C51F90DA3A666EEC13AB354E07408562BEDB8B60CE05C1DECFE3AD16B72230967DE01F640B7E4729B49FCE91C232D1F6966583CA3B21C0A6A4BB9BB37ECF058115997B3C400D210652FAF34F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B94578013DCB410A80300C44D1BB64ED8D448A26A10D966969B4E0EDAD5DB8FBBC6156EADADC0A68A1A6DDFE846853195A156288A3FC014F4A9A251C3B9F03B9549BC869475409D9FCF2EF97EF68087377DA5E77412470',deflate('"version":2
"revision":3
"rendered":[["astute","debug","b5bea41b6c623f7c09f1bf24"],["astute","libvirt_type","ae8b28e42154797d7da35e6f"],["astute","public_ssl","7394a5dae6cb982c3a98a98b"],["globals","debug","b5bea41b6c623f7c09f1bf24"]]
"pending":[]
"synced":[]
"held_back":[]
"copied":[]
"changed_lists":[]
"plugin_copies":[]
'));
INSERT INTO "versions" VALUES(27,1,'overrides',4,1798660143106655,'olga','req-4d02623e-d9d2-4909-b6dd-177f4cebaa9d',NULL,'c434b69704fe6ac1f5a77dea4ea8feb6864ffef71d4cdd16e5af295860efca63',X'00000007D4735E3A265E16EEE03F59718B9B5D03019C07D8B6C51F90DA3A666EEC13AB354B227777D4DD1FC61C6F884F48641D02B4D121D3FD328CB08B5531FCACDABF8A242CF4B493557C6688C866A2788ED4CFFB04A8E808C092DB5038FCFD86C4901039B14234A3A19FC158368BD889FD23C3C93371F99CEB275BEC27F5717560CFBC8151EDA2A4BAC3FA0FFD32CFC4B0E1E67DCBEBB521B9DB50A235E84C02BBC43B4F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B945D981692C0276C6F1A626361DFED48C398E44BB87382CC2E0621EC55043CCD3BA7801358A410A80300C04FF92B33F925204B7B8185A48DA407F6F15BC0D33B34BC09CADCA2686E08F43E14B5DF4DE6C2E7254676720DF986F2A0775D877D9BA7321F474490FB1D41D2D',deflate('"version":2
"revision":4
"rules":[{"scope":{"kind":"all","name":""},"key":["public_ssl","horizon"],"value":true,"remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":"2099-01-02T00:00:00Z","manager":null,"sensitive":false},{"scope":{"kind":"role","name":"compute"},"key":["libvirt_type"],"value":"qemu","remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":"2026-01-01T01:00:00Z","manager":null,"sensitive":false},{"scope":{"kind":"node","name":"2"},"key":["debug"],"value":true,"remove":false,"data_source":null,"reason":"ticket 4711","author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":false},{"scope":{"kind":"node","name":"1"},"key":["mysql","root_password"],"value":"not-a-real-override","remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":true}]
"history":[{"revision":1,"action":"set","author":"olga","time":"2026-01-01T00:00:00Z","reason":"ticket 4711","removed":[],"added":[{"scope":{"kind":"node","name":"2"},"key":["debug"],"value":true,"remove":false,"data_source":null,"reason":"ticket 4711","author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":false}],"blocks":[]},{"revision":2,"action":"set","author":"olga","time":"2026-01-01T00:00:00Z","reason":null,"removed":[],"added":[{"scope":{"kind":"all","name":""},"key":["public_ssl","horizon"],"value":true,"remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":"2099-01-02T00:00:00Z","manager":null,"sensitive":false}],"blocks":[]},{"revision":3,"action":"set","author":"olga","time":"2026-01-01T00:00:00Z","reason":null,"removed":[],"added":[{"scope":{"kind":"role","name":"compute"},"key":["libvirt_type"],"value":"qemu","remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":"2026-01-01T01:00:00Z","manager":null,"sensitive":false}],"blocks":[]},{"revision":4,"action":"set","author":"olga","time":"2026-01-01T00:00:00Z","reason":null,"removed":[],"added":[{"scope":{"kind":"node","name":"1"},"key":["mysql","root_password"],"value":"not-a-real-override","remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":true}],"blocks":[]}]
"sensitive_keys":[["mysql","root_password"]]
"failures":[]
"rule_fields":["scope","key","value","remove","data_source","reason","author","created_at","expires_at","manager","sensitive"]
'));
INSERT INTO "versions" VALUES(28,5,'overrides',3,1798660143133518,'olga','req-4d02623e-d9d2-4909-b6dd-177f4cebaa9d','rendered from override rules','b3d9948364c943a258f2f28530b93fad418e0c6b5cf141daf5bb993bb54d198b',X'00000009D4735E3A265E16EEE03F59718B9B5D03019C07D8B6C51F90DA3A666EEC13AB354B227777D4DD1FC61C6F884F48641D02B4D121D3FD328CB08B5531FCACDABF8A7D501E146352E0F29084D49100C8E661EE66674670C7C5D071D017AB56844BDF2A7CFD13F6982E09B76CBB139A4295BC3292C2334F37D36C2ACF74FAEE7540014F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B94578013DCB410A80300C44D1BB64ED8D448A26A10D966969B4E0EDAD5DB8FBBC6156EADADC0A68A1A6DDFE846853195A156288A3FC014F4A9A251C3B9F03B9549BC869475409D9FCF2EF97EF68087377DA5E77412470',deflate('"version":2
"revision":4
"rendered":[["astute","public_ssl","7394a5dae6cb982c3a98a98b"]]
"pending":[["astute","mysql","95e3b5ead655f4d4d37fd71c"],["globals","mysql","95e3b5ead655f4d4d37fd71c"]]
"synced":[]
"held_back":[]
"copied":[]
"changed_lists":[]
"plugin_copies":[]
'));
INSERT INTO "versions" VALUES(29,3,'overrides',1,1798660143138977,'olga','req-4d02623e-d9d2-4909-b6dd-177f4cebaa9d','rendered from override rules','c67bca9ae6a2cbc7b9f4331fa5206fe7b791e5110d4dc6cbc483245df775601a',X'0000000195E3B5EAD655F4D4D37FD71C8233078E1076349C6023C74C89E429D80FC0AF8A78018B56CAAD2C2ECC518A050010050333',deflate('"mysql":{"root_password":"not-a-real-override"}
'));
INSERT INTO "versions" VALUES(30,4,'overrides',2,1798660143147066,'olga','req-4d02623e-d9d2-4909-b6dd-177f4cebaa9d','rendered from override rules','b5bfd44af615b239f07c61552bc2902e3d3b8469951675a11a61f32d01bb9a68',X'000000027394A5DAE6CB982C3A98A98B8E2185B2219190AA39FAFE2B60FEA0115F7DCA1A95E3B5EAD655F4D4D37FD71C8233078E1076349C6023C74C89E429D80FC0AF8A78018B562A284DCAC94C8E2F2ECE51D251CAAD2C2ECC518A05005B4807D3',deflate('"public_ssl":{"horizon":true,"hostname":"cloud.example.com","services":false}
"mysql":{"root_password":"not-a-real-override"}
'));
INSERT INTO "versions" VALUES(31,5,'overrides',4,1798660143155224,'olga','req-4d02623e-d9d2-4909-b6dd-177f4cebaa9d','rendered from override rules','e6f005415d503eca25256f01360f5c8f0de457b7fff2edad0fcf51a276adaffc',X'00000009D4735E3A265E16EEE03F59718B9B5D03019C07D8B6C51F90DA3A666EEC13AB354B227777D4DD1FC61C6F884F48641D02B4D121D3FD328CB08B5531FCACDABF8ACB48AA2E92DAE6ADA58AFA055D643F6192611A50F1DC552F335E3E366990A7804F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B94578013DCB410A80300C44D1BB64ED8D448A26A10D966969B4E0EDAD5DB8FBBC6156EADADC0A68A1A6DDFE846853195A156288A3FC014F4A9A251C3B9F03B9549BC869475409D9FCF2EF97EF68087377DA5E77412470',deflate('"version":2
"revision":4
"rendered":[["astute","mysql","95e3b5ead655f4d4d37fd71c"],["astute","public_ssl","7394a5dae6cb982c3a98a98b"],["globals","mysql","95e3b5ead655f4d4d37fd71c"]]
"pending":[]
"synced":[]
"held_back":[]
"copied":[]
"changed_lists":[]
"plugin_copies":[]
'));
INSERT INTO "versions" VALUES(32,1,'overrides',5,1798660143432799,'olga','req-2c04cad3-48e7-4b42-8528-c3544b4e7d61',NULL,'f3b11cc2966e5f5738ecbb695c8d2ce78d1eec44f40c2069c71d690a1a5b0080',X'00000007D4735E3A265E16EEE03F59718B9B5D03019C07D8B6C51F90DA3A666EEC13AB35EF2D127DE37B942BAAD06145E54B0C619A1F22327B2EBBCFBEC78F5564AFE39DF9193DDB7BFC79C15E9626538320292100F3E9FBED8539D91D957D16675E6A8E75A3CAD0C6F418299399672ABA6F3D1E0D4990707EBF29F0A16C9CFA57C484D78151EDA2A4BAC3FA0FFD32CFC4B0E1E67DCBEBB521B9DB50A235E84C02BBC43B4F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B945D981692C0276C6F1A626361DFED48C398E44BB87382CC2E0621EC55043CCD3BA7801358A410A80300C04FF92B33F925204B7B8185A48DA407F6F15BC0D33B34BC09CADCA2686E08F43E14B5DF4DE6C2E7254676720DF986F2A0775D877D9BA7321F474490FB1D41D2D',deflate('"version":2
"revision":5
"rules":[{"scope":{"kind":"all","name":""},"key":["public_ssl","horizon"],"value":true,"remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":"2099-01-02T00:00:00Z","manager":null,"sensitive":false},{"scope":{"kind":"role","name":"compute"},"key":["libvirt_type"],"value":"qemu","remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":"2026-01-01T01:00:00Z","manager":null,"sensitive":false},{"scope":{"kind":"node","name":"2"},"key":["debug"],"value":true,"remove":false,"data_source":null,"reason":"ticket 4711","author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":false},{"scope":{"kind":"node","name":"1"},"key":["in_a_new_file"],"value":1,"remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":false},{"scope":{"kind":"node","name":"1"},"key":["mysql","root_password"],"value":"not-a-real-override","remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":true}]
"history":[{"revision":1,"action":"set","author":"olga","time":"2026-01-01T00:00:00Z","reason":"ticket 4711","removed":[],"added":[{"scope":{"kind":"node","name":"2"},"key":["debug"],"value":true,"remove":false,"data_source":null,"reason":"ticket 4711","author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":false}],"blocks":[]},{"revision":2,"action":"set","author":"olga","time":"2026-01-01T00:00:00Z","reason":null,"removed":[],"added":[{"scope":{"kind":"all","name":""},"key":["public_ssl","horizon"],"value":true,"remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":"2099-01-02T00:00:00Z","manager":null,"sensitive":false}],"blocks":[]},{"revision":3,"action":"set","author":"olga","time":"2026-01-01T00:00:00Z","reason":null,"removed":[],"added":[{"scope":{"kind":"role","name":"compute"},"key":["libvirt_type"],"value":"qemu","remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":"2026-01-01T01:00:00Z","manager":null,"sensitive":false}],"blocks":[]},{"revision":4,"action":"set","author":"olga","time":"2026-01-01T00:00:00Z","reason":null,"removed":[],"added":[{"scope":{"kind":"node","name":"1"},"key":["mysql","root_password"],"value":"not-a-real-override","remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":true}],"blocks":[]},{"revision":5,"action":"set","author":"olga","time":"2026-01-01T00:00:00Z","reason":null,"removed":[],"added":[{"scope":{"kind":"node","name":"1"},"key":["in_a_new_file"],"value":1,"remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":false}],"blocks":[]}]
"sensitive_keys":[["mysql","root_password"]]
"failures":[]
"rule_fields":["scope","key","value","remove","data_source","reason","author","created_at","expires_at","manager","sensitive"]
'));
INSERT INTO "versions" VALUES(33,5,'overrides',5,1798660143449818,'olga','req-2c04cad3-48e7-4b42-8528-c3544b4e7d61','rendered from override rules','95d75268caa10597410f4b305e48fb27673fb306653d45a04347651cd8c7e0a7',X'00000009D4735E3A265E16EEE03F59718B9B5D03019C07D8B6C51F90DA3A666EEC13AB35EF2D127DE37B942BAAD06145E54B0C619A1F22327B2EBBCFBEC78F5564AFE39DCB48AA2E92DAE6ADA58AFA055D643F6192611A50F1DC552F335E3E366990A78097464486E11791685F4CE86CE3D7B63CA8EE0819C71D490C86E8E2A643AE63C34F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B94578013DCB410A80300C44D1BB64ED8D448A26A10D966969B4E0EDAD5DB8FBBC6156EADADC0A68A1A6DDFE846853195A156288A3FC014F4A9A251C3B9F03B9549BC869475409D9FCF2EF97EF68087377DA5E77412470',deflate('"version":2
"revision":5
"rendered":[["astute","mysql","95e3b5ead655f4d4d37fd71c"],["astute","public_ssl","7394a5dae6cb982c3a98a98b"],["globals","mysql","95e3b5ead655f4d4d37fd71c"]]
"pending":[["override/node","in_a_new_file","6b86b273ff34fce19d6b804e"]]
"synced":[]
"held_back":[]
"copied":[]
"changed_lists":[]
"plugin_copies":[]
'));
INSERT INTO "versions" VALUES(34,10,'overrides',1,1798660143459390,'olga','req-2c04cad3-48e7-4b42-8528-c3544b4e7d61','rendered from override rules','e704dc5bffd70f6412b008ea0348752d5332ff7e71261acf5aad607451db95f2',X'000000016B86B273FF34FCE19D6B804EFF5A3F5747ADA4EAA22F1D49C01E52DDB7875B4B78018B56CACC8B4F8CCF4B2D8F4FCBCC49558A050037F6063C',deflate('"in_a_new_file":1
'));
INSERT INTO "versions" VALUES(35,5,'overrides',6,1798660143470181,'olga','req-2c04cad3-48e7-4b42-8528-c3544b4e7d61','rendered from override rules','1a67a1316c53a17cd00bb26bfb560d3f23a6559da942add2505b7c04e04aa429',X'00000009D4735E3A265E16EEE03F59718B9B5D03019C07D8B6C51F90DA3A666EEC13AB35EF2D127DE37B942BAAD06145E54B0C619A1F22327B2EBBCFBEC78F5564AFE39D7E6D31296B2E428416B9E19AC7E19C539B56BB5DF9EC9E39F838B6E83DF24CFB4F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B94578013DCB410A80300C44D1BB64ED8D448A26A10D966969B4E0EDAD5DB8FBBC6156EADADC0A68A1A6DDFE846853195A156288A3FC014F4A9A251C3B9F03B9549BC869475409D9FCF2EF97EF68087377DA5E77412470',deflate('"version":2
"revision":5
"rendered":[["astute","mysql","95e3b5ead655f4d4d37fd71c"],["astute","public_ssl","7394a5dae6cb982c3a98a98b"],["globals","mysql","95e3b5ead655f4d4d37fd71c"],["override/node","in_a_new_file","6b86b273ff34fce19d6b804e"]]
"pending":[]
"synced":[]
"held_back":[]
"copied":[]
"changed_lists":[]
"plugin_copies":[]
'));
INSERT INTO "versions" VALUES(36,1,'overrides',6,1798660143865355,'olga','req-6c52c980-27a9-4dc0-b46c-ab4a47887bf9',NULL,'91ceabe012f996282906a49216dd504e7e7908cd05aa02a139d7d95d29ce3816',X'00000007D4735E3A265E16EEE03F59718B9B5D03019C07D8B6C51F90DA3A666EEC13AB35E7F6C011776E8DB7CD330B54174FD76F7D0216B612387A5FFCFB81E6F0919683DBC1B2D6FA118D130C11CC530A7397268A5D2CBD4B11256745663ECF60B9B683E15F7D9B35ECF89FA541D58EB6BB9E6ACBBF320509FA4D405DDE4B6C525DA0A28151EDA2A4BAC3FA0FFD32CFC4B0E1E67DCBEBB521B9DB50A235E84C02BBC43B4F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B945D981692C0276C6F1A626361DFED48C398E44BB87382CC2E0621EC55043CCD3BA7801358A410A80300C04FF92B33F925204B7B8185A48DA407F6F15BC0D33B34BC09CADCA2686E08F43E14B5DF4DE6C2E7254676720DF986F2A0775D877D9BA7321F474490FB1D41D2D',deflate('"version":2
"revision":6
"rules":[{"scope":{"kind":"all","name":""},"key":["public_ssl","horizon"],"value":true,"remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":"2099-01-02T00:00:00Z","manager":null,"sensitive":false},{"scope":{"kind":"role","name":"compute"},"key":["libvirt_type"],"value":"qemu","remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":"2026-01-01T01:00:00Z","manager":null,"sensitive":false},{"scope":{"kind":"node","name":"2"},"key":["debug"],"value":true,"remove":false,"data_source":null,"reason":"ticket 4711","author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":false},{"scope":{"kind":"node","name":"1"},"key":["in_a_new_file"],"value":1,"remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":false},{"scope":{"kind":"node","name":"1"},"key":["puppet_debug"],"value":false,"remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":false},{"scope":{"kind":"node","name":"1"},"key":["mysql","root_password"],"value":"not-a-real-override","remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":true}]
"history":[{"revision":1,"action":"set","author":"olga","time":"2026-01-01T00:00:00Z","reason":"ticket 4711","removed":[],"added":[{"scope":{"kind":"node","name":"2"},"key":["debug"],"value":true,"remove":false,"data_source":null,"reason":"ticket 4711","author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":false}],"blocks":[]},{"revision":2,"action":"set","author":"olga","time":"2026-01-01T00:00:00Z","reason":null,"removed":[],"added":[{"scope":{"kind":"all","name":""},"key":["public_ssl","horizon"],"value":true,"remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":"2099-01-02T00:00:00Z","manager":null,"sensitive":false}],"blocks":[]},{"revision":3,"action":"set","author":"olga","time":"2026-01-01T00:00:00Z","reason":null,"removed":[],"added":[{"scope":{"kind":"role","name":"compute"},"key":["libvirt_type"],"value":"qemu","remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":"2026-01-01T01:00:00Z","manager":null,"sensitive":false}],"blocks":[]},{"revision":4,"action":"set","author":"olga","time":"2026-01-01T00:00:00Z","reason":null,"removed":[],"added":[{"scope":{"kind":"node","name":"1"},"key":["mysql","root_password"],"value":"not-a-real-override","remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":true}],"blocks":[]},{"revision":5,"action":"set","author":"olga","time":"2026-01-01T00:00:00Z","reason":null,"removed":[],"added":[{"scope":{"kind":"node","name":"1"},"key":["in_a_new_file"],"value":1,"remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":false}],"blocks":[]},{"revision":6,"action":"set","author":"olga","time":"2026-01-01T00:00:00Z","reason":null,"removed":[],"added":[{"scope":{"kind":"node","name":"1"},"key":["puppet_debug"],"value":false,"remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":false}],"blocks":[]}]
"sensitive_keys":[["mysql","root_password"]]
"failures":[]
"rule_fields":["scope","key","value","remove","data_source","reason","author","created_at","expires_at","manager","sensitive"]
'));
INSERT INTO "versions" VALUES(37,5,'overrides',7,1798660143885162,'olga','req-6c52c980-27a9-4dc0-b46c-ab4a47887bf9','rendered from override rules','4760907c750a289ef75ff718f1612082cc821386b4c5574c5653d4abf69d8f1a',X'00000009D4735E3A265E16EEE03F59718B9B5D03019C07D8B6C51F90DA3A666EEC13AB35E7F6C011776E8DB7CD330B54174FD76F7D0216B612387A5FFCFB81E6F09196837E6D31296B2E428416B9E19AC7E19C539B56BB5DF9EC9E39F838B6E83DF24CFBF8FF97B47724F0A40ACDB58C76F8830E427DF7CA39F0C29D73CFD00D58D105C94F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B94578013DCB410A80300C44D1BB64ED8D448A26A10D966969B4E0EDAD5DB8FBBC6156EADADC0A68A1A6DDFE846853195A156288A3FC014F4A9A251C3B9F03B9549BC869475409D9FCF2EF97EF68087377DA5E77412470',deflate('"version":2
"revision":6
"rendered":[["astute","mysql","95e3b5ead655f4d4d37fd71c"],["astute","public_ssl","7394a5dae6cb982c3a98a98b"],["globals","mysql","95e3b5ead655f4d4d37fd71c"],["override/node","in_a_new_file","6b86b273ff34fce19d6b804e"]]
"pending":[["astute","puppet_debug","fcbcf165908dd18a9e49f7ff"]]
"synced":[]
"held_back":[]
"copied":[]
"changed_lists":[]
"plugin_copies":[]
'));
INSERT INTO "versions" VALUES(38,4,'overrides',3,1798660143891232,'olga','req-6c52c980-27a9-4dc0-b46c-ab4a47887bf9','rendered from override rules','a268c5b43095d198b35a342e2d5d3cfe6dcfe8d16861bd0b48940de0f6819140',X'000000037394A5DAE6CB982C3A98A98B8E2185B2219190AA39FAFE2B60FEA0115F7DCA1A95E3B5EAD655F4D4D37FD71C8233078E1076349C6023C74C89E429D80FC0AF8AFCBCF165908DD18A9E49F7FF27810176DB8E9F63B4352213741664245224F8AA78018B562A284DCAC94C8E2F2ECE51D251CAAD2C2E04D105A50505A925F129A949A5E94AB100FB600D47',deflate('"public_ssl":{"horizon":true,"hostname":"cloud.example.com","services":false}
"mysql":{"root_password":"not-a-real-override"}
"puppet_debug":false
'));
INSERT INTO "versions" VALUES(39,5,'overrides',8,1798660143895361,'olga','req-6c52c980-27a9-4dc0-b46c-ab4a47887bf9','rendered from override rules','3eb568cfaf846323d60c9a985ed88eae772c86280d4fc3359e46d8243e94144d',X'00000009D4735E3A265E16EEE03F59718B9B5D03019C07D8B6C51F90DA3A666EEC13AB35E7F6C011776E8DB7CD330B54174FD76F7D0216B612387A5FFCFB81E6F0919683E8E60E81EF564B912A0253406F735AA5B1988B7F4118AE250297D7184A2C92EA4F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B94578013DCB410A80300C44D1BB64ED8D448A26A10D966969B4E0EDAD5DB8FBBC6156EADADC0A68A1A6DDFE846853195A156288A3FC014F4A9A251C3B9F03B9549BC869475409D9FCF2EF97EF68087377DA5E77412470',deflate('"version":2
"revision":6
"rendered":[["astute","mysql","95e3b5ead655f4d4d37fd71c"],["astute","public_ssl","7394a5dae6cb982c3a98a98b"],["astute","puppet_debug","fcbcf165908dd18a9e49f7ff"],["globals","mysql","95e3b5ead655f4d4d37fd71c"],["override/node","in_a_new_file","6b86b273ff34fce19d6b804e"]]
"pending":[]
"synced":[]
"held_back":[]
"copied":[]
"changed_lists":[]
"plugin_copies":[]
'));
INSERT INTO "versions" VALUES(40,1,'overrides',7,1798660144133673,'olga','req-ee295add-25a4-4a5c-9b6a-c96ed1cf018d',NULL,'ef39547d652bad98928054ccb1d1e98810eddd746cd027cec7f06fbd27a3df91',X'00000007D4735E3A265E16EEE03F59718B9B5D03019C07D8B6C51F90DA3A666EEC13AB357902699BE42C8A8E46FBBB4501726517E86B22C56A189F7625A6DA49081B2451F9193DDB7BFC79C15E9626538320292100F3E9FBED8539D91D957D16675E6A8E0D19A36F9C6C3C74F431FCB1973A756CD62F44B5B750D42D66DA1404A04669498151EDA2A4BAC3FA0FFD32CFC4B0E1E67DCBEBB521B9DB50A235E84C02BBC43B4F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B945D981692C0276C6F1A626361DFED48C398E44BB87382CC2E0621EC55043CCD3BA7801358A410A80300C04FF92B33F925204B7B8185A48DA407F6F15BC0D33B34BC09CADCA2686E08F43E14B5DF4DE6C2E7254676720DF986F2A0775D877D9BA7321F474490FB1D41D2D',deflate('"version":2
"revision":7
"rules":[{"scope":{"kind":"all","name":""},"key":["public_ssl","horizon"],"value":true,"remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":"2099-01-02T00:00:00Z","manager":null,"sensitive":false},{"scope":{"kind":"role","name":"compute"},"key":["libvirt_type"],"value":"qemu","remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":"2026-01-01T01:00:00Z","manager":null,"sensitive":false},{"scope":{"kind":"node","name":"2"},"key":["debug"],"value":true,"remove":false,"data_source":null,"reason":"ticket 4711","author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":false},{"scope":{"kind":"node","name":"1"},"key":["in_a_new_file"],"value":1,"remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":false},{"scope":{"kind":"node","name":"1"},"key":["mysql","root_password"],"value":"not-a-real-override","remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":true}]
"history":[{"revision":1,"action":"set","author":"olga","time":"2026-01-01T00:00:00Z","reason":"ticket 4711","removed":[],"added":[{"scope":{"kind":"node","name":"2"},"key":["debug"],"value":true,"remove":false,"data_source":null,"reason":"ticket 4711","author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":false}],"blocks":[]},{"revision":2,"action":"set","author":"olga","time":"2026-01-01T00:00:00Z","reason":null,"removed":[],"added":[{"scope":{"kind":"all","name":""},"key":["public_ssl","horizon"],"value":true,"remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":"2099-01-02T00:00:00Z","manager":null,"sensitive":false}],"blocks":[]},{"revision":3,"action":"set","author":"olga","time":"2026-01-01T00:00:00Z","reason":null,"removed":[],"added":[{"scope":{"kind":"role","name":"compute"},"key":["libvirt_type"],"value":"qemu","remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":"2026-01-01T01:00:00Z","manager":null,"sensitive":false}],"blocks":[]},{"revision":4,"action":"set","author":"olga","time":"2026-01-01T00:00:00Z","reason":null,"removed":[],"added":[{"scope":{"kind":"node","name":"1"},"key":["mysql","root_password"],"value":"not-a-real-override","remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":true}],"blocks":[]},{"revision":5,"action":"set","author":"olga","time":"2026-01-01T00:00:00Z","reason":null,"removed":[],"added":[{"scope":{"kind":"node","name":"1"},"key":["in_a_new_file"],"value":1,"remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":false}],"blocks":[]},{"revision":6,"action":"set","author":"olga","time":"2026-01-01T00:00:00Z","reason":null,"removed":[],"added":[{"scope":{"kind":"node","name":"1"},"key":["puppet_debug"],"value":false,"remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":false}],"blocks":[]},{"revision":7,"action":"undo 6","author":"olga","time":"2026-01-01T00:00:00Z","reason":null,"removed":[{"scope":{"kind":"node","name":"1"},"key":["puppet_debug"],"value":false,"remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":false}],"added":[],"blocks":[]}]
"sensitive_keys":[["mysql","root_password"]]
"failures":[]
"rule_fields":["scope","key","value","remove","data_source","reason","author","created_at","expires_at","manager","sensitive"]
'));
INSERT INTO "versions" VALUES(41,4,'overrides',4,1798660144162702,'olga','req-ee295add-25a4-4a5c-9b6a-c96ed1cf018d','rendered from override rules','b5bfd44af615b239f07c61552bc2902e3d3b8469951675a11a61f32d01bb9a68',X'000000027394A5DAE6CB982C3A98A98B8E2185B2219190AA39FAFE2B60FEA0115F7DCA1A95E3B5EAD655F4D4D37FD71C8233078E1076349C6023C74C89E429D80FC0AF8A78018B562A284DCAC94C8E2F2ECE51D251CAAD2C2ECC518A05005B4807D3',deflate('"public_ssl":{"horizon":true,"hostname":"cloud.example.com","services":false}
"mysql":{"root_password":"not-a-real-override"}
'));
INSERT INTO "versions" VALUES(42,5,'overrides',9,1798660144171597,'olga','req-ee295add-25a4-4a5c-9b6a-c96ed1cf018d','rendered from override rules','1e41fc2e59814a359db035a201cc2c220e749b8aa2b3e8fcfd6aa6db2c61fe02',X'00000009D4735E3A265E16EEE03F59718B9B5D03019C07D8B6C51F90DA3A666EEC13AB357902699BE42C8A8E46FBBB4501726517E86B22C56A189F7625A6DA49081B24517E6D31296B2E428416B9E19AC7E19C539B56BB5DF9EC9E39F838B6E83DF24CFB4F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B94578013DCB410A80300C44D1BB64ED8D448A26A10D966969B4E0EDAD5DB8FBBC6156EADADC0A68A1A6DDFE846853195A156288A3FC014F4A9A251C3B9F03B9549BC869475409D9FCF2EF97EF68087377DA5E77412470',deflate('"version":2
"revision":7
"rendered":[["astute","mysql","95e3b5ead655f4d4d37fd71c"],["astute","public_ssl","7394a5dae6cb982c3a98a98b"],["globals","mysql","95e3b5ead655f4d4d37fd71c"],["override/node","in_a_new_file","6b86b273ff34fce19d6b804e"]]
"pending":[]
"synced":[]
"held_back":[]
"copied":[]
"changed_lists":[]
"plugin_copies":[]
'));
INSERT INTO "versions" VALUES(43,2,'overrides',1,1798660144484371,'olga','req-468ff47a-d713-4dfd-a5ec-3b9508487351',NULL,'5fc7ff08fcea05e6462ffa2bc2657141a22733830108607ecd533aa1964cc169',X'000000017285932194089F8AE0B150F59AECBE809C7D35C34339864981D0528808C54D8F78018B564A4A4CCE2E2D508A050012AF0373',deflate('"backup":{"enabled":true,"hour":4,"keep_days":14,"target":"rsync://backup.example.com/small-cloud"}
'));
INSERT INTO "versions" VALUES(44,1,'overrides',8,1798660144516522,'olga','req-468ff47a-d713-4dfd-a5ec-3b9508487351',NULL,'3996615893b47685f1dd86375432d867e80e7026e7aec3f66547bf3cc28722ff',X'00000007D4735E3A265E16EEE03F59718B9B5D03019C07D8B6C51F90DA3A666EEC13AB352C624232CDD221771294DFBB310ACA000A0DF6AC8B66B696D90EF06FDEFB64A3F9193DDB7BFC79C15E9626538320292100F3E9FBED8539D91D957D16675E6A8E09E3BFDB7307DAF03EA94C2DF7F70B56230F318A7173D0427C592CA780D1CC7B8151EDA2A4BAC3FA0FFD32CFC4B0E1E67DCBEBB521B9DB50A235E84C02BBC43B4F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B945D981692C0276C6F1A626361DFED48C398E44BB87382CC2E0621EC55043CCD3BA7801358A410A80300C04FF92B33F925204B7B8185A48DA407F6F15BC0D33B34BC09CADCA2686E08F43E14B5DF4DE6C2E7254676720DF986F2A0775D877D9BA7321F474490FB1D41D2D',deflate('"version":2
"revision":8
"rules":[{"scope":{"kind":"all","name":""},"key":["public_ssl","horizon"],"value":true,"remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":"2099-01-02T00:00:00Z","manager":null,"sensitive":false},{"scope":{"kind":"role","name":"compute"},"key":["libvirt_type"],"value":"qemu","remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":"2026-01-01T01:00:00Z","manager":null,"sensitive":false},{"scope":{"kind":"node","name":"2"},"key":["debug"],"value":true,"remove":false,"data_source":null,"reason":"ticket 4711","author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":false},{"scope":{"kind":"node","name":"1"},"key":["in_a_new_file"],"value":1,"remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":false},{"scope":{"kind":"node","name":"1"},"key":["mysql","root_password"],"value":"not-a-real-override","remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":true}]
"history":[{"revision":1,"action":"set","author":"olga","time":"2026-01-01T00:00:00Z","reason":"ticket 4711","removed":[],"added":[{"scope":{"kind":"node","name":"2"},"key":["debug"],"value":true,"remove":false,"data_source":null,"reason":"ticket 4711","author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":false}],"blocks":[]},{"revision":2,"action":"set","author":"olga","time":"2026-01-01T00:00:00Z","reason":null,"removed":[],"added":[{"scope":{"kind":"all","name":""},"key":["public_ssl","horizon"],"value":true,"remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":"2099-01-02T00:00:00Z","manager":null,"sensitive":false}],"blocks":[]},{"revision":3,"action":"set","author":"olga","time":"2026-01-01T00:00:00Z","reason":null,"removed":[],"added":[{"scope":{"kind":"role","name":"compute"},"key":["libvirt_type"],"value":"qemu","remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":"2026-01-01T01:00:00Z","manager":null,"sensitive":false}],"blocks":[]},{"revision":4,"action":"set","author":"olga","time":"2026-01-01T00:00:00Z","reason":null,"removed":[],"added":[{"scope":{"kind":"node","name":"1"},"key":["mysql","root_password"],"value":"not-a-real-override","remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":true}],"blocks":[]},{"revision":5,"action":"set","author":"olga","time":"2026-01-01T00:00:00Z","reason":null,"removed":[],"added":[{"scope":{"kind":"node","name":"1"},"key":["in_a_new_file"],"value":1,"remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":false}],"blocks":[]},{"revision":6,"action":"set","author":"olga","time":"2026-01-01T00:00:00Z","reason":null,"removed":[],"added":[{"scope":{"kind":"node","name":"1"},"key":["puppet_debug"],"value":false,"remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":false}],"blocks":[]},{"revision":7,"action":"undo 6","author":"olga","time":"2026-01-01T00:00:00Z","reason":null,"removed":[{"scope":{"kind":"node","name":"1"},"key":["puppet_debug"],"value":false,"remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":false}],"added":[],"blocks":[]},{"revision":8,"action":"config override","author":"olga","time":"2026-01-01T00:00:00Z","reason":null,"removed":[],"added":[],"blocks":[{"data_source":"plugins/backup","levels":[["nodes","1"]],"kind":"overrides","key":"backup","before":"","after":"7285932194089f8ae0b150f5"}]}]
"sensitive_keys":[["mysql","root_password"]]
"failures":[]
"rule_fields":["scope","key","value","remove","data_source","reason","author","created_at","expires_at","manager","sensitive"]
'));
INSERT INTO "versions" VALUES(45,5,'overrides',10,1798660144798021,'olga','req-45eab714-08f4-4cbf-9d21-a4e593906fa4','rendered from override rules','989d888059168670920e848bed976eebf341d7ff66efd165b5ac22068042e694',X'00000009D4735E3A265E16EEE03F59718B9B5D03019C07D8B6C51F90DA3A666EEC13AB357902699BE42C8A8E46FBBB4501726517E86B22C56A189F7625A6DA49081B24517E6D31296B2E428416B9E19AC7E19C539B56BB5DF9EC9E39F838B6E83DF24CFB4F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9453B483C2213CC971FA63031444BAD2F1A95B771975A3856EB048145AD5E1F67464F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B94578013DCB410A80300C44D1BB64ED8D448A26A10D966969B4E0EDAD5DB8FBBC6156EADADC0A68A1A6DDFE846853195A156288A3FC014F4A9A251C3B9F03B9549BC869475409D9FCF2EF97EF68087377DA5E77412470',deflate('"version":2
"revision":7
"rendered":[["astute","mysql","95e3b5ead655f4d4d37fd71c"],["astute","public_ssl","7394a5dae6cb982c3a98a98b"],["globals","mysql","95e3b5ead655f4d4d37fd71c"],["override/node","in_a_new_file","6b86b273ff34fce19d6b804e"]]
"pending":[]
"synced":[[["backup"],"plugins/backup","7285932194089f8ae0b150f5"],[["in_a_new_file"],"override/node","6b86b273ff34fce19d6b804e"],[["mysql","root_password"],"astute","0a73466fafdbe886d7c5b930"],[["mysql","root_password"],"globals","0a73466fafdbe886d7c5b930"],[["public_ssl","horizon"],"astute","b5bea41b6c623f7c09f1bf24"]]
"held_back":[]
"copied":[]
"changed_lists":[]
"plugin_copies":[]
'));
INSERT INTO "versions" VALUES(46,9,'overrides',7,1798660144846893,'olga','req-45eab714-08f4-4cbf-9d21-a4e593906fa4','rendered from override rules','9358df68b6521e6c92170062bf43b0d7a76817eb0332dcbbae1a1fff0dc4ddd4',X'00000009D4735E3A265E16EEE03F59718B9B5D03019C07D8B6C51F90DA3A666EEC13AB354E07408562BEDB8B60CE05C1DECFE3AD16B72230967DE01F640B7E4729B49FCE91C232D1F6966583CA3B21C0A6A4BB9BB37ECF058115997B3C400D210652FAF34F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9459D8A15466FDB6729388ECCE2261B732E3FE10EE8F7A0937BA4A3FC8684839F644F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B94578013DCB410A80300C44D1BB64ED8D448A26A10D966969B4E0EDAD5DB8FBBC6156EADADC0A68A1A6DDFE846853195A156288A3FC014F4A9A251C3B9F03B9549BC869475409D9FCF2EF97EF68087377DA5E77412470',deflate('"version":2
"revision":3
"rendered":[["astute","debug","b5bea41b6c623f7c09f1bf24"],["astute","libvirt_type","ae8b28e42154797d7da35e6f"],["astute","public_ssl","7394a5dae6cb982c3a98a98b"],["globals","debug","b5bea41b6c623f7c09f1bf24"]]
"pending":[]
"synced":[[["debug"],"astute","b5bea41b6c623f7c09f1bf24"],[["debug"],"globals","b5bea41b6c623f7c09f1bf24"],[["libvirt_type"],"astute","ae8b28e42154797d7da35e6f"],[["public_ssl","horizon"],"astute","b5bea41b6c623f7c09f1bf24"]]
"held_back":[]
"copied":[]
"changed_lists":[]
"plugin_copies":[]
'));
INSERT INTO "versions" VALUES(47,8,'overrides',4,1798660145641501,'olga','req-d36c52b7-5cec-4618-979d-da65c8b8dd15','rendered from override rules','bc909379f407ef4bce0f075b67e6bae377aebf59ea667a7ce950cb0bc6381256',X'00000002B5BEA41B6C623F7C09F1BF24DCAE58EBAB3C0CDD90AD966BC43A45B44867E12B7394A5DAE6CB982C3A98A98B8E2185B2219190AA39FAFE2B60FEA0115F7DCA1A78018B564A494D2A4D57D2512A284DCAC94C8E2F2ECE518A0500554807A4',deflate('"debug":true
"public_ssl":{"horizon":true,"hostname":"cloud.example.com","services":false}
'));
INSERT INTO "versions" VALUES(48,9,'overrides',8,1798660145654950,'olga','req-d36c52b7-5cec-4618-979d-da65c8b8dd15','rendered from override rules','8bdf3d12441d0632ac867a0c5f09b9a42405513c13d81593479f327a6cd57956',X'00000009D4735E3A265E16EEE03F59718B9B5D03019C07D8B6C51F90DA3A666EEC13AB352C624232CDD221771294DFBB310ACA000A0DF6AC8B66B696D90EF06FDEFB64A39EF2152CBBA32A842FDDFB89AAE094B064611AD54041E88BEF42C4D780EB98AB4F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9459D8A15466FDB6729388ECCE2261B732E3FE10EE8F7A0937BA4A3FC8684839F644F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B94578013DCB410A80300C44D1BB64ED8D448A26A10D966969B4E0EDAD5DB8FBBC6156EADADC0A68A1A6DDFE846853195A156288A3FC014F4A9A251C3B9F03B9549BC869475409D9FCF2EF97EF68087377DA5E77412470',deflate('"version":2
"revision":8
"rendered":[["astute","debug","b5bea41b6c623f7c09f1bf24"],["astute","public_ssl","7394a5dae6cb982c3a98a98b"],["globals","debug","b5bea41b6c623f7c09f1bf24"]]
"pending":[]
"synced":[[["debug"],"astute","b5bea41b6c623f7c09f1bf24"],[["debug"],"globals","b5bea41b6c623f7c09f1bf24"],[["libvirt_type"],"astute","ae8b28e42154797d7da35e6f"],[["public_ssl","horizon"],"astute","b5bea41b6c623f7c09f1bf24"]]
"held_back":[]
"copied":[]
"changed_lists":[]
"plugin_copies":[]
'));
INSERT INTO "versions" VALUES(49,9,'overrides',9,1798660145682475,'olga','req-d36c52b7-5cec-4618-979d-da65c8b8dd15','rendered from override rules','bdabc2c73bd0029c3496184cae3e8900c7c7c61efa652758d5510300cca09f40',X'00000009D4735E3A265E16EEE03F59718B9B5D03019C07D8B6C51F90DA3A666EEC13AB352C624232CDD221771294DFBB310ACA000A0DF6AC8B66B696D90EF06FDEFB64A39EF2152CBBA32A842FDDFB89AAE094B064611AD54041E88BEF42C4D780EB98AB4F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B94559A653DDA0E1A330F7A069BD1F41E72188DBA09630F2FDDCB45EE7F7982E33AB4F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B9454F53CDA18C2BAA0C0354BB5F9A3ECBE5ED12AB4D8E11BA873C2F11161202B94578013DCB410A80300C44D1BB64ED8D448A26A10D966969B4E0EDAD5DB8FBBC6156EADADC0A68A1A6DDFE846853195A156288A3FC014F4A9A251C3B9F03B9549BC869475409D9FCF2EF97EF68087377DA5E77412470',deflate('"version":2
"revision":8
"rendered":[["astute","debug","b5bea41b6c623f7c09f1bf24"],["astute","public_ssl","7394a5dae6cb982c3a98a98b"],["globals","debug","b5bea41b6c623f7c09f1bf24"]]
"pending":[]
"synced":[[["debug"],"astute","b5bea41b6c623f7c09f1bf24"],[["debug"],"globals","b5bea41b6c623f7c09f1bf24"],[["public_ssl","horizon"],"astute","b5bea41b6c623f7c09f1bf24"]]
"held_back":[]
"copied":[]
"changed_lists":[]
"plugin_copies":[]
'));
INSERT INTO "versions" VALUES(50,1,'overrides',9,1798660146349660,'olga','req-6cd1488b-8e72-412c-a22a-a3ba1ffa038b',NULL,'5bbfe89dd9924b533bafe3688b5a8eaeca5c43f980ce98828e9c3d1a62491982',X'00000007D4735E3A265E16EEE03F59718B9B5D03019C07D8B6C51F90DA3A666EEC13AB3519581E27DE7CED00FF1CE50B2047E7A567C76B1CBAEBABE5EF03F7C3017BB5B7F9193DDB7BFC79C15E9626538320292100F3E9FBED8539D91D957D16675E6A8EB33D82E57118A1A92FE72BB034C20F398E7533C5CFA09D63D3378098910A78378151EDA2A4BAC3FA0FFD32CFC4B0E1E67DCBEBB521B9DB50A235E84C02BBC43BE6418C45FD88DEFD38EA66F1CDEE85A61731BAD0FC4FDEF97537D3D2DD001C22D981692C0276C6F1A626361DFED48C398E44BB87382CC2E0621EC55043CCD3BA7801358A410A80300C04FF92B33F925204B7B8185A48DA407F6F15BC0D33B34BC09CADCA2686E08F43E14B5DF4DE6C2E7254676720DF986F2A0775D877D9BA7321F474490FB1D41D2D',deflate('"version":2
"revision":9
"rules":[{"scope":{"kind":"all","name":""},"key":["public_ssl","horizon"],"value":true,"remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":"2099-01-02T00:00:00Z","manager":null,"sensitive":false},{"scope":{"kind":"role","name":"compute"},"key":["libvirt_type"],"value":"qemu","remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":"2026-01-01T01:00:00Z","manager":null,"sensitive":false},{"scope":{"kind":"node","name":"2"},"key":["debug"],"value":true,"remove":false,"data_source":null,"reason":"ticket 4711","author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":false},{"scope":{"kind":"node","name":"1"},"key":["in_a_new_file"],"value":1,"remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":false},{"scope":{"kind":"node","name":"1"},"key":["mysql","root_password"],"value":"not-a-real-override","remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":true}]
"history":[{"revision":1,"action":"set","author":"olga","time":"2026-01-01T00:00:00Z","reason":"ticket 4711","removed":[],"added":[{"scope":{"kind":"node","name":"2"},"key":["debug"],"value":true,"remove":false,"data_source":null,"reason":"ticket 4711","author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":false}],"blocks":[]},{"revision":2,"action":"set","author":"olga","time":"2026-01-01T00:00:00Z","reason":null,"removed":[],"added":[{"scope":{"kind":"all","name":""},"key":["public_ssl","horizon"],"value":true,"remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":"2099-01-02T00:00:00Z","manager":null,"sensitive":false}],"blocks":[]},{"revision":3,"action":"set","author":"olga","time":"2026-01-01T00:00:00Z","reason":null,"removed":[],"added":[{"scope":{"kind":"role","name":"compute"},"key":["libvirt_type"],"value":"qemu","remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":"2026-01-01T01:00:00Z","manager":null,"sensitive":false}],"blocks":[]},{"revision":4,"action":"set","author":"olga","time":"2026-01-01T00:00:00Z","reason":null,"removed":[],"added":[{"scope":{"kind":"node","name":"1"},"key":["mysql","root_password"],"value":"not-a-real-override","remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":true}],"blocks":[]},{"revision":5,"action":"set","author":"olga","time":"2026-01-01T00:00:00Z","reason":null,"removed":[],"added":[{"scope":{"kind":"node","name":"1"},"key":["in_a_new_file"],"value":1,"remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":false}],"blocks":[]},{"revision":6,"action":"set","author":"olga","time":"2026-01-01T00:00:00Z","reason":null,"removed":[],"added":[{"scope":{"kind":"node","name":"1"},"key":["puppet_debug"],"value":false,"remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":false}],"blocks":[]},{"revision":7,"action":"undo 6","author":"olga","time":"2026-01-01T00:00:00Z","reason":null,"removed":[{"scope":{"kind":"node","name":"1"},"key":["puppet_debug"],"value":false,"remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-01T00:00:00Z","expires_at":null,"manager":null,"sensitive":false}],"added":[],"blocks":[]},{"revision":8,"action":"config override","author":"olga","time":"2026-01-01T00:00:00Z","reason":null,"removed":[],"added":[],"blocks":[{"data_source":"plugins/backup","levels":[["nodes","1"]],"kind":"overrides","key":"backup","before":"","after":"7285932194089f8ae0b150f5"}]},{"revision":9,"action":"failure","author":"olga","time":"2026-01-02T00:00:00Z","reason":null,"removed":[],"added":[],"blocks":[]}]
"sensitive_keys":[["mysql","root_password"]]
"failures":[{"key":["workers_max"],"leaves":[[["workers_max"],"83cf8b609de60036a8277bd0"]],"label":"workers_max = 999","node_ids":["2"],"reason":"down: nova-compute","time":"2026-01-02T00:00:00Z","has_failed_command":false,"allowed_ids":["1"],"fallbacks":[{"scope":{"kind":"all","name":""},"key":["workers_max"],"value":4,"remove":false,"data_source":null,"reason":null,"author":"olga","created_at":"2026-01-02T00:00:00Z","expires_at":null,"manager":null,"sensitive":false}]}]
"rule_fields":["scope","key","value","remove","data_source","reason","author","created_at","expires_at","manager","sensitive"]
'));
CREATE INDEX ix_environment_components_component_id ON environment_components (component_id);
CREATE INDEX ix_documents_definition_id ON documents (definition_id);
CREATE INDEX ix_documents_place ON documents (environment_id, level, level_value);
CREATE INDEX ix_version_blocks_address ON version_blocks (address);
DELETE FROM "sqlite_sequence";
INSERT INTO "sqlite_sequence" VALUES('components',5);
INSERT INTO "sqlite_sequence" VALUES('resource_definitions',17);
INSERT INTO "sqlite_sequence" VALUES('hierarchy_levels',1);
INSERT INTO "sqlite_sequence" VALUES('documents',10);
COMMIT;
