PRAGMA application_id = 0;
PRAGMA user_version = 9;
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
    expires_at INTEGER
) STRICT;
INSERT INTO tokens VALUES('acme/ci','read',X'f9eae4027e576001143d11f9d9f9485041d492e420c7d4a81d9726e5215763b4',1799215317924,NULL);
CREATE TABLE histories (
    -- `tenant/name`
    handler TEXT PRIMARY KEY,
    -- For compare-and-set.
    revision INTEGER NOT NULL,
    -- JSON. The host reads `desired` once a second, so it is a copy of that part of `history`.
    desired TEXT NOT NULL,
    history TEXT NOT NULL
) STRICT;
INSERT INTO histories VALUES('acme/deployed',8,'{"active":"63b8870e616257e6439823fa6004ee3d2329c14ba51c5201c8cab976214d9111","canary":null,"change_count":8,"number":5,"settings_digest":"0a30a34c26f79f4ce606f46cc51aed2fb5bbaa906f1ae7f413102f9c87934177"}','{"desired":{"active":"63b8870e616257e6439823fa6004ee3d2329c14ba51c5201c8cab976214d9111","canary":null,"change_count":8,"number":5,"settings_digest":"0a30a34c26f79f4ce606f46cc51aed2fb5bbaa906f1ae7f413102f9c87934177"},"entries":[{"at":"2027-01-06T06:01:55.115Z","author":"operator","digest":"391ef68770e5e295f374960e792e731ed9cc906e8defc8ad0188b273efc27d38","is_rolled_back":false,"kind":"deploy","number":1},{"at":"2027-01-06T06:01:55.367Z","author":"operator","digest":"9a959ec96bf12d5574a86e3ef89d5120687c6d08a420dfa0d28bd95dd6c4cb17","is_rolled_back":true,"kind":"deploy","number":2},{"at":"2027-01-06T06:01:55.629Z","author":"operator","digest":"391ef68770e5e295f374960e792e731ed9cc906e8defc8ad0188b273efc27d38","is_rolled_back":false,"kind":"rollback","number":3,"restored_settings":["COLOR"]},{"at":"2027-01-06T06:01:55.889Z","author":"operator","digest":"63b8870e616257e6439823fa6004ee3d2329c14ba51c5201c8cab976214d9111","is_rolled_back":false,"kind":"canary-started","number":4},{"at":"2027-01-06T06:01:57.284Z","author":"automatic","digest":"63b8870e616257e6439823fa6004ee3d2329c14ba51c5201c8cab976214d9111","is_rolled_back":false,"kind":"canary-promoted","number":5}],"last_runs":{"391ef68770e5e295f374960e792e731ed9cc906e8defc8ad0188b273efc27d38":{"permissions":{"grants":[],"limits":{"concurrency":null,"cpu":null,"deadline":{"nanos":0,"secs":30},"memory":67108864},"secrets":[]},"settings":{"COLOR":{"updated_at":"2027-01-06T06:01:55.054Z","updated_by":"operator","value":"red"}}},"9a959ec96bf12d5574a86e3ef89d5120687c6d08a420dfa0d28bd95dd6c4cb17":{"permissions":{"grants":[],"limits":{"concurrency":null,"cpu":null,"deadline":{"nanos":0,"secs":30},"memory":67108864},"secrets":[]},"settings":{}}},"setting_changes":[{"after_entry":0,"at":"2027-01-06T06:01:55.054Z","author":"operator","is_set":true,"name":"COLOR"},{"after_entry":2,"at":"2027-01-06T06:01:55.599Z","author":"operator","is_set":false,"name":"COLOR"},{"after_entry":5,"at":"2027-01-06T06:01:57.894Z","author":"operator","is_set":true,"name":"COLOR"}],"settings":{"COLOR":{"updated_at":"2027-01-06T06:01:57.894Z","updated_by":"operator","value":"blue"}}}');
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
CREATE TABLE chunk_bytes (
    id INTEGER PRIMARY KEY,
    bytes BLOB NOT NULL
) STRICT;
INSERT INTO chunk_bytes VALUES(1,X'28b52ffd601d03f5130026e7793c406b9b0e33e1ce316c8c3d03a282296ea6fabd5bf5db56b7dd7e8bbe55e946620e9cd980a562027638e2b22bd1b3c212c5b2f888f87e7c6a646f99526c0069006d0030c227a394bb9c8f6ad3d6b22ad899b8ec90dd66aa393793fc9ee78a1fcf6d1575ad66629c8f8e3651cf6ea80cc4e45e324e7435cf466d703718adc9a7dcab5a8de4d960275a94476e058cb3d7c45c4b76e28ce68569441e83760b9bcfcdad7d4e8d976070cd20f996c866e59b45cf8074df417abbe77c8fcf3f9fcfe779b8ca6d3f9b95afe1767a1119e2d8e0d850709909e4722e586916ecec448d9675b4017e8664b2db2c5a5b274a7e963cb2bbdc097b41f6c6aa9ca3f008bb08bfa961d29a7b4d9148e5253b1867b5928211dbac055949f1dbbb55990741f0349d62cbe575d862ca648a8710cce529c51657260711870e1f4060ac1a0f260a632eafe36122a8862d26e01a489ed30ae9be1da52a0971fb6ac5889e5e7fbdd06d6e270345deac82ef8027eb44c1f84d91108c214721516f336aef8e6c2b7238d54ac9ea91310b739351bbb0d2212b54b9aab3f825bfa0af05ab6d422c62add8e2d60a533e1d81a4ce16706a830ba396456be21bec4b2a03b12c5a10d3f03726ab73ee2f00bd437e764eed4f22ceff655e0fa200a4db1a2072e5f727cfa9cbd02bc68c848949ea301e3b2030428390ed0ded126532b966ca28515ad0c2b2342ef751b4cd8cdd209d6e9065b5726b774af25d783848f2253405d90cc9220aa4899e415ba0183c9aa1156d98db8282f78f300289e4c4395e38cc906b622c3fee0ed2e9c0221f26e6e02cc39cef83123863902a98858dae19e7b69795e6e0165fb0192c65b20c021a38545661a68e4578048e1653843c1c02c7a3a4db9202');
INSERT INTO chunk_bytes VALUES(2,X'28b52ffd6021030d140066a77a3c406b9b0e33e1ce316c8c3d03a282296ea6fabd5bf5db56b7dd7e8bbe55e946620e9cd980a562027638e2b22bd1b3c212c5b2f888f87e7c6a646f99526d006a006e000b237c324ab9cbf9a8366d2dab829d89cb0ed96da69a7333c9ef79aef8f1dc5651d76a26c6f9e86813f5ec86ca404cee25e34457f36cd4067783d19a7ccabdaad5489e0d76a24579e456c0387b4dccb56427ce685e9846e43168b7b0f9dcdcdae7d4780906d70c926f896c560e31db2c7a06a4fb0ed2db3de77b7cfef97c3ecfc3556efbd9ac7c0db7d38bc810c706c78682cb4c209773c14ab36067276ab4aca30df0332493dd66d1da3a51f2b3e491dde54ed80bb23756e51c8547d845f84d0d93d6dc6b8a442a2fd9c138ab95148cd8662dc84a8a5f0ee3bb55990741f0349d62cbe575d862ca648a8710cce529c51657260711870e1f4060ac1a0f260a632eafe36122a8862d26e01a489ed30ae9be1da52a0971fb6ac5889e5e7fbdd06d6e270345deac82ef8027eb44c1f84d91108c214721516f336aef8e6c2b7238d54ac9ea9101d5d5739351bbb0d2212b54b9aab3f825bfa0af05ab6d422c62add8e2d60a533e1d81a4ce16706a830ba396456be21bec4b2a03b12c5a10d3f03726ab73ee2f00bd437e764eed4f22ceff655e0fa200a4db1a2072e5f727cfa9cbd02bc68c8489491a3b2030428390ed0ded126532b966ca28515ad0c2b2342ef751b4cd8cdd209d6e9065b5726b774af25d783848f2253405d90cc9220aa4899e415ba0183c9aa1156d98db8282f78f300289e4c4395e38cc906b622c3fee0ed2e9c0221f26e6e02cc39cef83123863902a98858dae19e7b69795e6e0165fb0192c65b20c021a38545661a68e4578048e1653843c1c02c7a3a4db9202');
INSERT INTO chunk_bytes VALUES(3,X'28b52ffd6021030d140066a77a3c406b9b0e33e1ce316c8c3d03a282296ea6fabd5bf5db56b7dd7e0cba55e9366e1c9fd980a562027638e2b22bd1b3c212c5b2f888f87e7c6a646f99526d006a006e000b237c324ab9cbc9549bb69655c1cec46587ec5653cdb999e4f73c57cc3cb755d4b59b8971321d6da29e05a13410937bc938d1d53c1bb5c1dd60b4269f72af6a379267839d68511eb91530ce5e13732dd989339a17a611790cda2d807c82dcdae7d4780906d70c926f896c560e31db2c7a06a4fb0ed2db3de77b7cfef97c3ecfc3556efbd9ac7c0db7d38bc810c706c78682cb4c209773c16ab36067276eb4aca30df0332493dd66d1da3a51f2b3e491dde54ed80bb241acca390a8fb08bf09b1a26adb9d71489545eb28371562b2918b1cdda8f9514bf0ee3bb559a0741f0349d62cbe575d862ca648a8710cce529c51657260711870e1f4060ac1a0f260a632eafe36122a8862d26e01a489ed30ae9be1da52a0971fb6ac5889e5e7fbdd06d6e470345deac82ef8027eb44c1f84d91108c214721516f336aef8e6c2b7238d54ac9ea910199abe726a37661a54356a8725567f14b7e415f0b56db8458c45ab1c5ad15a67c3a02499d2de0d40617462d8bd6c437d89794066259b420a6e16f4c56e7dc5f007a87fcec9cda9f449cffcbbcfe430148b73540e4caef4f9e5397a1578c1a091393343b2030428390ed0ded126532b966ca28515ad0c2b2342ef751b4cd8cdd209d6e9065b5726b774af25d783848f2253405d90cc9220aa4899e415ba0183c9aa1156d98db8282f78f300289e4c4395e38cc906b622c3fee0ed2e9c0221f26e6e02cc39cef83123863902a98858dae19e7b69795e6e0165fb0192c65b20c021a38545661a68e4578048e1653843c1c02c7a3a4db9202');
CREATE TABLE tenants (
    name TEXT PRIMARY KEY,
    -- `no-host` or `removed`. Null unless the tenant is suspended.
    suspension TEXT,
    -- Random, and new at each reset.
    reset_id INTEGER,
    -- Random, and new at each erasure.
    id INTEGER NOT NULL DEFAULT 0
) STRICT;
INSERT INTO tenants VALUES('acme',NULL,6535965207568370989,0);
CREATE TABLE secrets (
    handler TEXT PRIMARY KEY,
    -- Random, and new at each write.
    revision INTEGER NOT NULL,
    document TEXT NOT NULL
) STRICT;
INSERT INTO secrets VALUES('acme/deployed',4175191437625235241,'{"PASSWORD":{"updated_at":"2027-01-06T06:01:57.910Z","updated_by":"operator","value":"c015694c84ccf5897da33cf3199743c840ed68fff4976a8355f7430c7d3363285f1af7517c83998db43a1e"}}');
CREATE TABLE log_lines (
    handler TEXT NOT NULL,
    number INTEGER NOT NULL,
    line TEXT NOT NULL,
    PRIMARY KEY (handler, number)
) STRICT;
INSERT INTO log_lines VALUES('acme/first',1,'{"at":"2027-01-06T06:01:58.107Z","host":"vm:19181","level":"info","text":"id=01a2e99703b0397eb6cd000000000002 count=0 source=orders bytes=6","context":"call","version":"90d3e2de84ec895d89725dc3a8456fcacdd705d51fc7466f8a4d888960d504ca","message_id":"01a2e99703b0397eb6cd000000000002"}');
INSERT INTO log_lines VALUES('acme/first',2,'{"at":"2027-01-06T06:01:58.108Z","host":"vm:19181","level":"info","text":"id=01a2e99703be397eb6cd000000000003 count=0 source=orders bytes=50","context":"call","version":"90d3e2de84ec895d89725dc3a8456fcacdd705d51fc7466f8a4d888960d504ca","message_id":"01a2e99703be397eb6cd000000000003"}');
INSERT INTO log_lines VALUES('acme/first',3,'{"at":"2027-01-06T06:01:58.108Z","host":"vm:19181","level":"info","text":"id=01a2e99703e0397eb6cd000000000005 count=0 source=both bytes=91","context":"call","version":"90d3e2de84ec895d89725dc3a8456fcacdd705d51fc7466f8a4d888960d504ca","message_id":"01a2e99703e0397eb6cd000000000005"}');
INSERT INTO log_lines VALUES('acme/first',4,'{"at":"2027-01-06T06:01:58.110Z","host":"vm:19181","level":"info","text":"id=01a2e99703cc397eb6cd000000000004 count=0 source=both bytes=146","context":"call","version":"90d3e2de84ec895d89725dc3a8456fcacdd705d51fc7466f8a4d888960d504ca","message_id":"01a2e99703cc397eb6cd000000000004"}');
INSERT INTO log_lines VALUES('acme/first',5,'{"at":"2027-01-06T06:01:58.110Z","host":"vm:19181","level":"info","text":"repeated","version":"90d3e2de84ec895d89725dc3a8456fcacdd705d51fc7466f8a4d888960d504ca","message_id":"01a2e99703cc397eb6cd000000000004"}');
INSERT INTO log_lines VALUES('acme/second',1,'{"at":"2027-01-06T06:01:58.118Z","host":"vm:19181","level":"info","text":"id=01a2e99703e0397eb6cd000000000005 count=0 source=both bytes=91","context":"call","version":"90d3e2de84ec895d89725dc3a8456fcacdd705d51fc7466f8a4d888960d504ca","message_id":"01a2e99703e0397eb6cd000000000005"}');
INSERT INTO log_lines VALUES('acme/second',2,'{"at":"2027-01-06T06:01:58.118Z","host":"vm:19181","level":"info","text":"id=01a2e99703cc397eb6cd000000000004 count=0 source=both bytes=146","context":"call","version":"90d3e2de84ec895d89725dc3a8456fcacdd705d51fc7466f8a4d888960d504ca","message_id":"01a2e99703cc397eb6cd000000000004"}');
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
INSERT INTO timeline VALUES(29986921,'',-3931169521041504276,5,1,0,2,NULL,1,0);
INSERT INTO timeline VALUES(29986921,'acme/',-3931169521041504276,5,1,0,2,NULL,1,0);
INSERT INTO timeline VALUES(29986921,'acme/both',-3931169521041504276,2,1,0,1,NULL,1,0);
INSERT INTO timeline VALUES(29986921,'acme/deployed',-3931169521041504276,2,0,0,0,NULL,0,0);
INSERT INTO timeline VALUES(29986921,'acme/orders',-3931169521041504276,1,0,0,1,NULL,0,0);
CREATE TABLE timeline_versions (
    handler TEXT PRIMARY KEY,
    digest TEXT NOT NULL
) STRICT;
INSERT INTO timeline_versions VALUES('acme/first','90d3e2de84ec895d89725dc3a8456fcacdd705d51fc7466f8a4d888960d504ca');
INSERT INTO timeline_versions VALUES('acme/second','90d3e2de84ec895d89725dc3a8456fcacdd705d51fc7466f8a4d888960d504ca');
INSERT INTO timeline_versions VALUES('acme/deployed','63b8870e616257e6439823fa6004ee3d2329c14ba51c5201c8cab976214d9111');
CREATE TABLE timeline_deployments (
    id INTEGER PRIMARY KEY,
    minute INTEGER NOT NULL,
    handler TEXT NOT NULL,
    digest TEXT NOT NULL
) STRICT;
INSERT INTO timeline_deployments VALUES(1,29986921,'acme/first','90d3e2de84ec895d89725dc3a8456fcacdd705d51fc7466f8a4d888960d504ca');
INSERT INTO timeline_deployments VALUES(2,29986921,'acme/second','90d3e2de84ec895d89725dc3a8456fcacdd705d51fc7466f8a4d888960d504ca');
INSERT INTO timeline_deployments VALUES(3,29986921,'acme/deployed','391ef68770e5e295f374960e792e731ed9cc906e8defc8ad0188b273efc27d38');
INSERT INTO timeline_deployments VALUES(4,29986921,'acme/deployed','63b8870e616257e6439823fa6004ee3d2329c14ba51c5201c8cab976214d9111');
CREATE TABLE scopes (
    handler TEXT NOT NULL,
    first_name TEXT NOT NULL,
    subscription TEXT NOT NULL,
    source TEXT NOT NULL,
    PRIMARY KEY (handler, first_name)
) STRICT;
INSERT INTO scopes VALUES('acme/*','both','both','embedded both');
INSERT INTO scopes VALUES('acme/first','orders','orders','embedded orders');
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
INSERT INTO usage VALUES('acme',0,'2027-01-06',8,77607,0,0,0);
CREATE TABLE usage_writers (writer INTEGER PRIMARY KEY, last_batch INTEGER NOT NULL) STRICT;
INSERT INTO usage_writers VALUES(-8438782861112922626,13);
COMMIT;
