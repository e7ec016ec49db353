PRAGMA application_id = 0;
PRAGMA user_version = 10;
PRAGMA journal_mode = WAL;
PRAGMA foreign_keys=OFF;
BEGIN TRANSACTION;
CREATE TABLE tokens (
    name TEXT PRIMARY KEY,
    role TEXT NOT NULL,
    hash BLOB NOT NULL,
    -- Milliseconds since 1970.
    created_at INTEGER NOT NULL,
    -- Null if the token doesn't expire.
    expires_at INTEGER,
    -- Whether the tenant is in `signups`.
    is_on_plan INTEGER NOT NULL DEFAULT 0
) STRICT;
INSERT INTO tokens VALUES('acme/ci','read',X'c918db2d9fc317d7d9eba1968c6d6cc191f38bdb7359c0422f6521984e8aa335',1799394375117,NULL,0);
CREATE TABLE histories (
    -- `tenant/name`
    handler TEXT PRIMARY KEY,
    -- For compare-and-set.
    revision INTEGER NOT NULL,
    -- JSON. The host reads `desired` once a second, so it is a copy of that part of `history`.
    desired TEXT NOT NULL,
    history TEXT NOT NULL,
    -- Whether the tenant is in `signups`.
    is_on_plan INTEGER NOT NULL DEFAULT 0
) STRICT;
INSERT INTO histories VALUES('acme/deployed',8,'{"active":"63b8870e616257e6439823fa6004ee3d2329c14ba51c5201c8cab976214d9111","canary":null,"change_count":8,"number":5,"settings_digest":"0a30a34c26f79f4ce606f46cc51aed2fb5bbaa906f1ae7f413102f9c87934177"}','{"desired":{"active":"63b8870e616257e6439823fa6004ee3d2329c14ba51c5201c8cab976214d9111","canary":null,"change_count":8,"number":5,"settings_digest":"0a30a34c26f79f4ce606f46cc51aed2fb5bbaa906f1ae7f413102f9c87934177"},"entries":[{"at":"2027-01-08T07:46:10.996Z","author":"operator","digest":"391ef68770e5e295f374960e792e731ed9cc906e8defc8ad0188b273efc27d38","is_rolled_back":false,"kind":"deploy","number":1},{"at":"2027-01-08T07:46:11.324Z","author":"operator","digest":"9a959ec96bf12d5574a86e3ef89d5120687c6d08a420dfa0d28bd95dd6c4cb17","is_rolled_back":true,"kind":"deploy","number":2},{"at":"2027-01-08T07:46:11.664Z","author":"operator","digest":"391ef68770e5e295f374960e792e731ed9cc906e8defc8ad0188b273efc27d38","is_rolled_back":false,"kind":"rollback","number":3,"restored_settings":["COLOR"]},{"at":"2027-01-08T07:46:12.012Z","author":"operator","digest":"63b8870e616257e6439823fa6004ee3d2329c14ba51c5201c8cab976214d9111","is_rolled_back":false,"kind":"canary-started","number":4},{"at":"2027-01-08T07:46:14.372Z","author":"automatic","digest":"63b8870e616257e6439823fa6004ee3d2329c14ba51c5201c8cab976214d9111","is_rolled_back":false,"kind":"canary-promoted","number":5}],"last_runs":{"391ef68770e5e295f374960e792e731ed9cc906e8defc8ad0188b273efc27d38":{"permissions":{"grants":[],"limits":{"concurrency":null,"cpu":null,"deadline":{"nanos":0,"secs":30},"memory":67108864},"secrets":[]},"settings":{"COLOR":{"updated_at":"2027-01-08T07:46:10.840Z","updated_by":"operator","value":"red"}}},"9a959ec96bf12d5574a86e3ef89d5120687c6d08a420dfa0d28bd95dd6c4cb17":{"permissions":{"grants":[],"limits":{"concurrency":null,"cpu":null,"deadline":{"nanos":0,"secs":30},"memory":67108864},"secrets":[]},"settings":{}}},"setting_changes":[{"after_entry":0,"at":"2027-01-08T07:46:10.840Z","author":"operator","is_set":true,"name":"COLOR"},{"after_entry":2,"at":"2027-01-08T07:46:11.580Z","author":"operator","is_set":false,"name":"COLOR"},{"after_entry":5,"at":"2027-01-08T07:46:15.048Z","author":"operator","is_set":true,"name":"COLOR"}],"settings":{"COLOR":{"updated_at":"2027-01-08T07:46:15.048Z","updated_by":"operator","value":"blue"}}}',0);
INSERT INTO histories VALUES('ann/deployed',1,'{"active":"391ef68770e5e295f374960e792e731ed9cc906e8defc8ad0188b273efc27d38","canary":null,"change_count":1,"number":1}','{"desired":{"active":"391ef68770e5e295f374960e792e731ed9cc906e8defc8ad0188b273efc27d38","canary":null,"change_count":1,"number":1},"entries":[{"at":"2027-01-08T07:46:16.256Z","author":"operator","digest":"391ef68770e5e295f374960e792e731ed9cc906e8defc8ad0188b273efc27d38","is_rolled_back":false,"kind":"deploy","number":1}],"setting_changes":[],"settings":{}}',1);
CREATE TABLE component_chunks (
    handler TEXT,
    digest TEXT,
    -- Starts at 0.
    position INTEGER,
    -- The row in `chunk_bytes`.
    id INTEGER NOT NULL,
    PRIMARY KEY (handler, digest, position)
) STRICT;
INSERT INTO component_chunks VALUES('acme/deployed','391ef68770e5e295f374960e792e731ed9cc906e8defc8ad0188b273efc27d38',0,1);
INSERT INTO component_chunks VALUES('acme/deployed','9a959ec96bf12d5574a86e3ef89d5120687c6d08a420dfa0d28bd95dd6c4cb17',0,2);
INSERT INTO component_chunks VALUES('acme/deployed','63b8870e616257e6439823fa6004ee3d2329c14ba51c5201c8cab976214d9111',0,3);
INSERT INTO component_chunks VALUES('ann/deployed','391ef68770e5e295f374960e792e731ed9cc906e8defc8ad0188b273efc27d38',0,4);
CREATE TABLE chunk_bytes (
    id INTEGER PRIMARY KEY,
    bytes BLOB NOT NULL
) STRICT;
INSERT INTO chunk_bytes VALUES(1,X'28b52ffd601d03f5130026e7793c406b9b0e33e1ce316c8c3d03a282296ea6fabd5bf5db56b7dd7e8bbe55e946620e9cd980a562027638e2b22bd1b3c212c5b2f888f87e7c6a646f99526c0069006d0030c227a394bb9c8f6ad3d6b22ad899b8ec90dd66aa393793fc9ee78a1fcf6d1575ad66629c8f8e3651cf6ea80cc4e45e324e7435cf466d703718adc9a7dcab5a8de4d960275a94476e058cb3d7c45c4b76e28ce68569441e83760b9bcfcdad7d4e8d976070cd20f996c866e59b45cf8074df417abbe77c8fcf3f9fcfe779b8ca6d3f9b95afe1767a1119e2d8e0d850709909e4722e586916ecec448d9675b4017e8664b2db2c5a5b274a7e963cb2bbdc097b41f6c6aa9ca3f008bb08bfa961d29a7b4d9148e5253b1867b5928211dbac055949f1dbbb55990741f0349d62cbe575d862ca648a8710cce529c51657260711870e1f4060ac1a0f260a632eafe36122a8862d26e01a489ed30ae9be1da52a0971fb6ac5889e5e7fbdd06d6e270345deac82ef8027eb44c1f84d91108c214721516f336aef8e6c2b7238d54ac9ea91310b739351bbb0d2212b54b9aab3f825bfa0af05ab6d422c62add8e2d60a533e1d81a4ce16706a830ba396456be21bec4b2a03b12c5a10d3f03726ab73ee2f00bd437e764eed4f22ceff655e0fa200a4db1a2072e5f727cfa9cbd02bc68c848949ea301e3b2030428390ed0ded126532b966ca28515ad0c2b2342ef751b4cd8cdd209d6e9065b5726b774af25d783848f2253405d90cc9220aa4899e415ba0183c9aa1156d98db8282f78f300289e4c4395e38cc906b622c3fee0ed2e9c0221f26e6e02cc39cef83123863902a98858dae19e7b69795e6e0165fb0192c65b20c021a38545661a68e4578048e1653843c1c02c7a3a4db9202');
INSERT INTO chunk_bytes VALUES(2,X'28b52ffd6021030d140066a77a3c406b9b0e33e1ce316c8c3d03a282296ea6fabd5bf5db56b7dd7e8bbe55e946620e9cd980a562027638e2b22bd1b3c212c5b2f888f87e7c6a646f99526d006a006e000b237c324ab9cbf9a8366d2dab829d89cb0ed96da69a7333c9ef79aef8f1dc5651d76a26c6f9e86813f5ec86ca404cee25e34457f36cd4067783d19a7ccabdaad5489e0d76a24579e456c0387b4dccb56427ce685e9846e43168b7b0f9dcdcdae7d4780906d70c926f896c560e31db2c7a06a4fb0ed2db3de77b7cfef97c3ecfc3556efbd9ac7c0db7d38bc810c706c78682cb4c209773c14ab36067276ab4aca30df0332493dd66d1da3a51f2b3e491dde54ed80bb23756e51c8547d845f84d0d93d6dc6b8a442a2fd9c138ab95148cd8662dc84a8a5f0ee3bb55990741f0349d62cbe575d862ca648a8710cce529c51657260711870e1f4060ac1a0f260a632eafe36122a8862d26e01a489ed30ae9be1da52a0971fb6ac5889e5e7fbdd06d6e270345deac82ef8027eb44c1f84d91108c214721516f336aef8e6c2b7238d54ac9ea9101d5d5739351bbb0d2212b54b9aab3f825bfa0af05ab6d422c62add8e2d60a533e1d81a4ce16706a830ba396456be21bec4b2a03b12c5a10d3f03726ab73ee2f00bd437e764eed4f22ceff655e0fa200a4db1a2072e5f727cfa9cbd02bc68c8489491a3b2030428390ed0ded126532b966ca28515ad0c2b2342ef751b4cd8cdd209d6e9065b5726b774af25d783848f2253405d90cc9220aa4899e415ba0183c9aa1156d98db8282f78f300289e4c4395e38cc906b622c3fee0ed2e9c0221f26e6e02cc39cef83123863902a98858dae19e7b69795e6e0165fb0192c65b20c021a38545661a68e4578048e1653843c1c02c7a3a4db9202');
INSERT INTO chunk_bytes VALUES(3,X'28b52ffd6021030d140066a77a3c406b9b0e33e1ce316c8c3d03a282296ea6fabd5bf5db56b7dd7e0cba55e9366e1c9fd980a562027638e2b22bd1b3c212c5b2f888f87e7c6a646f99526d006a006e000b237c324ab9cbc9549bb69655c1cec46587ec5653cdb999e4f73c57cc3cb755d4b59b8971321d6da29e05a13410937bc938d1d53c1bb5c1dd60b4269f72af6a379267839d68511eb91530ce5e13732dd989339a17a611790cda2d807c82dcdae7d4780906d70c926f896c560e31db2c7a06a4fb0ed2db3de77b7cfef97c3ecfc3556efbd9ac7c0db7d38bc810c706c78682cb4c209773c16ab36067276eb4aca30df0332493dd66d1da3a51f2b3e491dde54ed80bb241acca390a8fb08bf09b1a26adb9d71489545eb28371562b2918b1cdda8f9514bf0ee3bb559a0741f0349d62cbe575d862ca648a8710cce529c51657260711870e1f4060ac1a0f260a632eafe36122a8862d26e01a489ed30ae9be1da52a0971fb6ac5889e5e7fbdd06d6e470345deac82ef8027eb44c1f84d91108c214721516f336aef8e6c2b7238d54ac9ea910199abe726a37661a54356a8725567f14b7e415f0b56db8458c45ab1c5ad15a67c3a02499d2de0d40617462d8bd6c437d89794066259b420a6e16f4c56e7dc5f007a87fcec9cda9f449cffcbbcfe430148b73540e4caef4f9e5397a1578c1a091393343b2030428390ed0ded126532b966ca28515ad0c2b2342ef751b4cd8cdd209d6e9065b5726b774af25d783848f2253405d90cc9220aa4899e415ba0183c9aa1156d98db8282f78f300289e4c4395e38cc906b622c3fee0ed2e9c0221f26e6e02cc39cef83123863902a98858dae19e7b69795e6e0165fb0192c65b20c021a38545661a68e4578048e1653843c1c02c7a3a4db9202');
INSERT INTO chunk_bytes VALUES(4,X'28b52ffd601d03f5130026e7793c406b9b0e33e1ce316c8c3d03a282296ea6fabd5bf5db56b7dd7e8bbe55e946620e9cd980a562027638e2b22bd1b3c212c5b2f888f87e7c6a646f99526c0069006d0030c227a394bb9c8f6ad3d6b22ad899b8ec90dd66aa393793fc9ee78a1fcf6d1575ad66629c8f8e3651cf6ea80cc4e45e324e7435cf466d703718adc9a7dcab5a8de4d960275a94476e058cb3d7c45c4b76e28ce68569441e83760b9bcfcdad7d4e8d976070cd20f996c866e59b45cf8074df417abbe77c8fcf3f9fcfe779b8ca6d3f9b95afe1767a1119e2d8e0d850709909e4722e586916ecec448d9675b4017e8664b2db2c5a5b274a7e963cb2bbdc097b41f6c6aa9ca3f008bb08bfa961d29a7b4d9148e5253b1867b5928211dbac055949f1dbbb55990741f0349d62cbe575d862ca648a8710cce529c51657260711870e1f4060ac1a0f260a632eafe36122a8862d26e01a489ed30ae9be1da52a0971fb6ac5889e5e7fbdd06d6e270345deac82ef8027eb44c1f84d91108c214721516f336aef8e6c2b7238d54ac9ea91310b739351bbb0d2212b54b9aab3f825bfa0af05ab6d422c62add8e2d60a533e1d81a4ce16706a830ba396456be21bec4b2a03b12c5a10d3f03726ab73ee2f00bd437e764eed4f22ceff655e0fa200a4db1a2072e5f727cfa9cbd02bc68c848949ea301e3b2030428390ed0ded126532b966ca28515ad0c2b2342ef751b4cd8cdd209d6e9065b5726b774af25d783848f2253405d90cc9220aa4899e415ba0183c9aa1156d98db8282f78f300289e4c4395e38cc906b622c3fee0ed2e9c0221f26e6e02cc39cef83123863902a98858dae19e7b69795e6e0165fb0192c65b20c021a38545661a68e4578048e1653843c1c02c7a3a4db9202');
CREATE TABLE tenants (
    name TEXT PRIMARY KEY,
    -- `no-host` or `removed`. Null unless the tenant is suspended.
    suspension TEXT,
    -- Random, and new at each reset.
    reset_id INTEGER,
    -- Random, and new at each erasure.
    id INTEGER NOT NULL DEFAULT 0
) STRICT;
INSERT INTO tenants VALUES('acme',NULL,4783007929142896610,0);
CREATE TABLE secrets (
    handler TEXT PRIMARY KEY,
    -- Random, and new at each write.
    revision INTEGER NOT NULL,
    document TEXT NOT NULL,
    -- Whether the tenant is in `signups`.
    is_on_plan INTEGER NOT NULL DEFAULT 0
) STRICT;
INSERT INTO secrets VALUES('acme/deployed',-5102826564311792414,'{"PASSWORD":{"updated_at":"2027-01-08T07:46:15.087Z","updated_by":"operator","value":"4bf6b4f38eb299ac69d7381bfc44bdaafb28a981a1f18c0ebf96ffc761d9e7914a39d2ff36dab06c0d2b58"}}',0);
INSERT INTO secrets VALUES('ann/deployed',9024813053895744239,'{"PASSWORD":{"updated_at":"2027-01-08T07:46:16.524Z","updated_by":"operator","value":"adcfa2bcd19f7c433aa6a2fb6b58f2d25469fdd311d7990c145154fa0fa35a60b71c6f3adde6216762fcb9845411"}}',1);
CREATE TABLE log_lines (
    handler TEXT NOT NULL,
    number INTEGER NOT NULL,
    line TEXT NOT NULL,
    PRIMARY KEY (handler, number)
) STRICT;
INSERT INTO log_lines VALUES('acme/first',1,'{"at":"2027-01-08T07:46:15.881Z","host":"vm:19181","level":"info","text":"id=01a2f443362c5f13dbc7000000000005 count=0 source=both bytes=146","context":"call","version":"92a8492c30bda039b058d809e23d00618ea1702f0575729151e5e77d68a5b43e","message_id":"01a2f443362c5f13dbc7000000000005"}');
INSERT INTO log_lines VALUES('acme/first',2,'{"at":"2027-01-08T07:46:15.881Z","host":"vm:19181","level":"info","text":"repeated","version":"92a8492c30bda039b058d809e23d00618ea1702f0575729151e5e77d68a5b43e","message_id":"01a2f443362c5f13dbc7000000000005"}');
INSERT INTO log_lines VALUES('acme/first',3,'{"at":"2027-01-08T07:46:15.882Z","host":"vm:19181","level":"info","text":"id=01a2f44335e45f13dbc7000000000003 count=0 source=orders bytes=6","context":"call","version":"92a8492c30bda039b058d809e23d00618ea1702f0575729151e5e77d68a5b43e","message_id":"01a2f44335e45f13dbc7000000000003"}');
INSERT INTO log_lines VALUES('acme/first',4,'{"at":"2027-01-08T07:46:15.882Z","host":"vm:19181","level":"info","text":"id=01a2f44336085f13dbc7000000000004 count=0 source=orders bytes=50","context":"call","version":"92a8492c30bda039b058d809e23d00618ea1702f0575729151e5e77d68a5b43e","message_id":"01a2f44336085f13dbc7000000000004"}');
INSERT INTO log_lines VALUES('acme/first',5,'{"at":"2027-01-08T07:46:15.883Z","host":"vm:19181","level":"info","text":"id=01a2f44336495f13dbc7000000000006 count=0 source=both bytes=91","context":"call","version":"92a8492c30bda039b058d809e23d00618ea1702f0575729151e5e77d68a5b43e","message_id":"01a2f44336495f13dbc7000000000006"}');
INSERT INTO log_lines VALUES('acme/second',1,'{"at":"2027-01-08T07:46:15.919Z","host":"vm:19181","level":"info","text":"id=01a2f44336495f13dbc7000000000006 count=0 source=both bytes=91","context":"call","version":"92a8492c30bda039b058d809e23d00618ea1702f0575729151e5e77d68a5b43e","message_id":"01a2f44336495f13dbc7000000000006"}');
INSERT INTO log_lines VALUES('acme/second',2,'{"at":"2027-01-08T07:46:15.924Z","host":"vm:19181","level":"info","text":"id=01a2f443362c5f13dbc7000000000005 count=0 source=both bytes=146","context":"call","version":"92a8492c30bda039b058d809e23d00618ea1702f0575729151e5e77d68a5b43e","message_id":"01a2f443362c5f13dbc7000000000005"}');
INSERT INTO log_lines VALUES('ann/events',1,'{"at":"2027-01-08T07:46:16.566Z","host":"vm:19181","level":"info","text":"id=01a2f4433b635f13dbc7000000000008 count=0 source=customers bytes=12","context":"call","version":"92a8492c30bda039b058d809e23d00618ea1702f0575729151e5e77d68a5b43e","message_id":"01a2f4433b635f13dbc7000000000008"}');
CREATE TABLE timeline (
    minute INTEGER NOT NULL,
    series TEXT NOT NULL,
    host INTEGER NOT NULL,
    handled INTEGER NOT NULL,
    deferred INTEGER NOT NULL,
    failed INTEGER NOT NULL,
    rejected INTEGER NOT NULL,
    shared_depth INTEGER,
    embedded_depth INTEGER,
    in_flight INTEGER NOT NULL,
    PRIMARY KEY (minute, series, host)
) STRICT, WITHOUT ROWID;
INSERT INTO timeline VALUES(29989905,'',-6487461762225352186,0,0,0,0,NULL,0,0);
INSERT INTO timeline VALUES(29989906,'',-6487461762225352186,7,1,0,2,NULL,NULL,0);
INSERT INTO timeline VALUES(29989906,'*/',-6487461762225352186,3,0,0,0,NULL,NULL,0);
INSERT INTO timeline VALUES(29989906,'*/events',-6487461762225352186,3,0,0,0,NULL,NULL,0);
INSERT INTO timeline VALUES(29989906,'acme/',-6487461762225352186,6,1,0,2,NULL,NULL,0);
INSERT INTO timeline VALUES(29989906,'acme/both',-6487461762225352186,2,1,0,1,NULL,NULL,0);
INSERT INTO timeline VALUES(29989906,'acme/deployed',-6487461762225352186,3,0,0,0,NULL,NULL,0);
INSERT INTO timeline VALUES(29989906,'acme/orders',-6487461762225352186,1,0,0,1,NULL,NULL,0);
INSERT INTO timeline VALUES(29989906,'ann/',-6487461762225352186,1,0,0,0,NULL,NULL,0);
INSERT INTO timeline VALUES(29989906,'ann/events@ann',-6487461762225352186,1,0,0,0,NULL,NULL,0);
CREATE TABLE timeline_versions (
    handler TEXT PRIMARY KEY,
    digest TEXT NOT NULL
) STRICT;
INSERT INTO timeline_versions VALUES('acme/first','92a8492c30bda039b058d809e23d00618ea1702f0575729151e5e77d68a5b43e');
INSERT INTO timeline_versions VALUES('acme/second','92a8492c30bda039b058d809e23d00618ea1702f0575729151e5e77d68a5b43e');
INSERT INTO timeline_versions VALUES('acme/deployed','63b8870e616257e6439823fa6004ee3d2329c14ba51c5201c8cab976214d9111');
INSERT INTO timeline_versions VALUES('ann/deployed','391ef68770e5e295f374960e792e731ed9cc906e8defc8ad0188b273efc27d38');
INSERT INTO timeline_versions VALUES('ann/events','92a8492c30bda039b058d809e23d00618ea1702f0575729151e5e77d68a5b43e');
CREATE TABLE timeline_deployments (
    id INTEGER PRIMARY KEY,
    minute INTEGER NOT NULL,
    handler TEXT NOT NULL,
    digest TEXT NOT NULL
) STRICT;
INSERT INTO timeline_deployments VALUES(1,29989905,'acme/first','92a8492c30bda039b058d809e23d00618ea1702f0575729151e5e77d68a5b43e');
INSERT INTO timeline_deployments VALUES(2,29989905,'acme/second','92a8492c30bda039b058d809e23d00618ea1702f0575729151e5e77d68a5b43e');
INSERT INTO timeline_deployments VALUES(3,29989906,'acme/deployed','9a959ec96bf12d5574a86e3ef89d5120687c6d08a420dfa0d28bd95dd6c4cb17');
INSERT INTO timeline_deployments VALUES(4,29989906,'acme/deployed','391ef68770e5e295f374960e792e731ed9cc906e8defc8ad0188b273efc27d38');
INSERT INTO timeline_deployments VALUES(5,29989906,'acme/deployed','63b8870e616257e6439823fa6004ee3d2329c14ba51c5201c8cab976214d9111');
INSERT INTO timeline_deployments VALUES(6,29989906,'ann/deployed','391ef68770e5e295f374960e792e731ed9cc906e8defc8ad0188b273efc27d38');
INSERT INTO timeline_deployments VALUES(7,29989906,'ann/events','92a8492c30bda039b058d809e23d00618ea1702f0575729151e5e77d68a5b43e');
CREATE TABLE scopes (
    handler TEXT NOT NULL,
    first_name TEXT NOT NULL,
    subscription TEXT NOT NULL,
    source TEXT NOT NULL,
    PRIMARY KEY (handler, first_name)
) STRICT;
INSERT INTO scopes VALUES('*/','events','events','embedded customers');
INSERT INTO scopes VALUES('acme/*','both','both','embedded both');
INSERT INTO scopes VALUES('acme/first','orders','orders','embedded orders');
INSERT INTO scopes VALUES('uses','* subscription events','','');
INSERT INTO scopes VALUES('uses','* queue customers','','');
INSERT INTO scopes VALUES('uses','acme subscription both','','');
INSERT INTO scopes VALUES('uses','acme subscription deployed','','');
INSERT INTO scopes VALUES('uses','acme subscription orders','','');
INSERT INTO scopes VALUES('uses','acme queue both','','');
INSERT INTO scopes VALUES('uses','acme queue dead','','');
INSERT INTO scopes VALUES('uses','acme queue deployed','','');
INSERT INTO scopes VALUES('uses','acme queue orders','','');
CREATE TABLE bookmarks (name TEXT PRIMARY KEY, position TEXT NOT NULL) STRICT;
CREATE TABLE usage (
    tenant TEXT NOT NULL,
    tenant_id INTEGER NOT NULL,
    day TEXT NOT NULL,
    calls INTEGER NOT NULL,
    cpu_micros INTEGER NOT NULL,
    requests INTEGER NOT NULL,
    sent_bytes INTEGER NOT NULL,
    published_bytes INTEGER NOT NULL,
    PRIMARY KEY (tenant, tenant_id, day)
) STRICT, WITHOUT ROWID;
INSERT INTO usage VALUES('acme',0,'2027-01-08',9,80454,0,0,0);
INSERT INTO usage VALUES('ann',6216679122260659401,'2027-01-08',1,26546,0,0,0);
CREATE TABLE usage_writers (writer INTEGER PRIMARY KEY, last_batch INTEGER NOT NULL) STRICT;
INSERT INTO usage_writers VALUES(9037234498867640264,6);
CREATE TABLE signups (
    name TEXT PRIMARY KEY,
    id INTEGER NOT NULL,
    plan TEXT NOT NULL,
    -- `active`, `suspended` or `erasing`.
    state TEXT NOT NULL,
    reset_id INTEGER NOT NULL,
    revision INTEGER NOT NULL,
    -- A JSON object, with true for the operator's pauses and false for the tenant's.
    pauses TEXT NOT NULL,
    backlog INTEGER NOT NULL DEFAULT 0,
    backlog_bytes INTEGER NOT NULL DEFAULT 0,
    -- The host that has leased the tenant, and hasn't released it.
    host INTEGER,
    -- When a host must lease the tenant. If it has a host, that is the end of the lease.
    wake_at INTEGER,
    -- From the last release: a JSON list of the queues that aren't blocked, when to try the others
    -- again, and the host's configuration. Null if no queue is blocked.
    open_queues TEXT,
    retry_at INTEGER,
    configuration TEXT,
    -- The last position that was imported from another store.
    imported_position INTEGER NOT NULL DEFAULT 0
) STRICT, WITHOUT ROWID;
INSERT INTO signups VALUES('ann',6216679122260659401,'free','active',8285941593343692102,1679523780265103088,'{"events":true}',2,6416,NULL,1799394407991359,'[]',1799394407991359,'e20ea79bd57bf325b63b876287472bcc0e463b204b0b0905e6cc6005e574d782 ',0);
INSERT INTO signups VALUES('cy',-3569289064484684723,'free','suspended',-2013090545296248254,-282584717054705689,'{}',0,0,NULL,NULL,NULL,NULL,NULL,0);
CREATE TABLE plans (name TEXT PRIMARY KEY, tenants INTEGER NOT NULL) STRICT, WITHOUT ROWID;
INSERT INTO plans VALUES('free',2);
CREATE TABLE erasures (name TEXT PRIMARY KEY, erased_at INTEGER NOT NULL) STRICT, WITHOUT ROWID;
INSERT INTO erasures VALUES('bob',1799394388299);
CREATE TABLE backlog_messages (
    position INTEGER PRIMARY KEY AUTOINCREMENT,
    tenant_id INTEGER NOT NULL,
    queue TEXT NOT NULL,
    -- A hash of the tenant, the queue and the ordering key. Null if the order doesn't matter.
    key BLOB,
    size INTEGER NOT NULL,
    -- Microseconds since 1970. Null while an older message has the same key.
    due_at INTEGER,
    deliveries INTEGER NOT NULL,
    -- Milliseconds since 1970.
    first_received_at INTEGER,
    -- Identifies the last delivery, and says whether `deliveries` includes it.
    token INTEGER,
    is_counted INTEGER NOT NULL DEFAULT 0
) STRICT;
INSERT INTO backlog_messages VALUES(2,6216679122260659401,'events',X'f6a057312639baf3746ee9d16d3ff590',3208,1799394386660857,0,NULL,NULL,0);
INSERT INTO backlog_messages VALUES(3,6216679122260659401,'events',X'f6a057312639baf3746ee9d16d3ff590',3208,NULL,0,NULL,NULL,0);
CREATE TABLE backlog_bodies (
    position INTEGER PRIMARY KEY,
    -- The message apart from its body, in JSON.
    envelope BLOB NOT NULL,
    body BLOB NOT NULL
) STRICT;
INSERT INTO backlog_bodies VALUES(2,X'5b223031613266343433363264623566313364626337303030303030303030303039222c5b5b22637573746f6d6572222c7b2254657874223a22616e6e227d5d5d2c6e756c6c2c313739393339343338363635312c226b225d',X'7b22646f223a226c6f67222c2274657874223a22776169746564227d');
INSERT INTO backlog_bodies VALUES(3,X'5b223031613266343433363330333566313364626337303030303030303030303061222c5b5b22637573746f6d6572222c7b2254657874223a22616e6e227d5d5d2c6e756c6c2c313739393339343338363639312c226b225d',X'7b22646f223a226c6f67222c2274657874223a22776169746564227d');
CREATE TABLE removed_chunks (id INTEGER PRIMARY KEY) STRICT;
DELETE FROM sqlite_sequence;
INSERT INTO sqlite_sequence VALUES('backlog_messages',3);
CREATE INDEX signups_by_wake_time ON signups (wake_at) WHERE state = 'active' AND wake_at IS NOT NULL;
CREATE INDEX erasures_by_time ON erasures (erased_at);
CREATE INDEX backlog_messages_by_due_time ON backlog_messages (tenant_id, queue, due_at);
CREATE INDEX backlog_messages_by_key ON backlog_messages (key) WHERE key IS NOT NULL;
CREATE INDEX histories_without_plan ON histories (handler) WHERE NOT is_on_plan;
CREATE INDEX secrets_without_plan ON secrets (handler) WHERE NOT is_on_plan;
CREATE INDEX tokens_without_plan ON tokens (name) WHERE NOT is_on_plan;
CREATE INDEX tokens_by_hash ON tokens (hash);
CREATE INDEX tokens_by_expiry ON tokens (expires_at) WHERE expires_at IS NOT NULL;
CREATE INDEX timeline_deployments_by_handler ON timeline_deployments (handler);
CREATE TRIGGER remove_chunk AFTER DELETE ON component_chunks BEGIN
    INSERT INTO removed_chunks VALUES (old.id);
END;
CREATE TRIGGER free_chunk AFTER DELETE ON removed_chunks BEGIN
    DELETE FROM chunk_bytes WHERE id = old.id;
END;
CREATE TRIGGER remove_body AFTER DELETE ON backlog_messages BEGIN
    DELETE FROM backlog_bodies WHERE position = old.position;
END;
CREATE TRIGGER add_signup AFTER INSERT ON signups BEGIN
    INSERT INTO plans VALUES (new.plan, 1) ON CONFLICT DO UPDATE SET tenants = tenants + 1;
    UPDATE histories SET is_on_plan = 1 WHERE handler >= new.name || '/' AND handler < new.name || '0';
    UPDATE secrets SET is_on_plan = 1 WHERE handler >= new.name || '/' AND handler < new.name || '0';
    UPDATE tokens SET is_on_plan = 1 WHERE name >= new.name || '/' AND name < new.name || '0';
END;
CREATE TRIGGER change_plan AFTER UPDATE OF plan ON signups BEGIN
    UPDATE plans SET tenants = tenants - 1 WHERE name = old.plan;
    INSERT INTO plans VALUES (new.plan, 1) ON CONFLICT DO UPDATE SET tenants = tenants + 1;
END;
CREATE TRIGGER remove_signup AFTER DELETE ON signups BEGIN
    UPDATE plans SET tenants = tenants - 1 WHERE name = old.plan;
END;
CREATE TRIGGER unblock_queues AFTER UPDATE OF revision ON signups BEGIN
    UPDATE signups SET open_queues = NULL, retry_at = NULL, configuration = NULL WHERE name = new.name;
    UPDATE signups SET wake_at = CAST(unixepoch('subsec') * 1000000 AS INTEGER)
    WHERE name = new.name AND host IS NULL AND backlog > 0
        AND (wake_at IS NULL OR wake_at > unixepoch('subsec') * 1000000);
END;
CREATE TRIGGER write_history AFTER INSERT ON histories BEGIN
    UPDATE signups SET revision = random() WHERE name = substr(new.handler, 1, instr(new.handler, '/') - 1);
END;
CREATE TRIGGER add_secrets AFTER INSERT ON secrets BEGIN
    UPDATE signups SET revision = random() WHERE name = substr(new.handler, 1, instr(new.handler, '/') - 1);
END;
CREATE TRIGGER change_secrets AFTER UPDATE OF revision ON secrets BEGIN
    UPDATE signups SET revision = random() WHERE name = substr(new.handler, 1, instr(new.handler, '/') - 1);
END;
COMMIT;
