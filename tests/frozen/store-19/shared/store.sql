SET client_encoding = 'UTF8';
SET standard_conforming_strings = on;
SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;
SET xmloption = content;
SET client_min_messages = warning;
SET row_security = off;
CREATE SCHEMA pumphouse;
CREATE FUNCTION pumphouse.erase_message() RETURNS trigger
    LANGUAGE plpgsql
    AS $$ BEGIN
    new.share = NULL; new.size = NULL; new.envelope = NULL; new.body = NULL;
    IF new.state = 2 THEN
        new.error = ''; new.cause_hash = 0; new.first_error = NULL; new.redrive_error = NULL;
    END IF;
    RETURN new;
END $$;
CREATE FUNCTION pumphouse.is_held(bytea, bigint) RETURNS boolean
    LANGUAGE sql
    AS $_$
    SELECT EXISTS (
        SELECT FROM pumphouse.keys
        WHERE key = $1 AND token = $2 AND expires_at > clock_timestamp()
        FOR SHARE
    )$_$;
CREATE FUNCTION pumphouse.update_share() RETURNS trigger
    LANGUAGE plpgsql
    AS $$ BEGIN
    IF old.size IS DISTINCT FROM new.size THEN
        PERFORM pg_advisory_xact_lock(1347767632, 2);
        INSERT INTO pumphouse.shares
        VALUES (coalesce(new.share, old.share), coalesce(new.size, 0) - coalesce(old.size, 0))
        ON CONFLICT (share) DO UPDATE SET size = shares.size + excluded.size;
    END IF;
    RETURN NULL;
END $$;
SET default_tablespace = '';
SET default_table_access_method = heap;
CREATE TABLE pumphouse.binding_states (
    key bytea NOT NULL,
    handler text NOT NULL COLLATE pg_catalog."C",
    scope text NOT NULL COLLATE pg_catalog."C",
    due_at timestamp with time zone,
    expires_at timestamp with time zone NOT NULL
);
CREATE TABLE pumphouse.bookmarks (
    name text NOT NULL,
    "position" text NOT NULL
);
CREATE TABLE pumphouse.component_chunks (
    handler text NOT NULL,
    digest text NOT NULL,
    "position" bigint NOT NULL,
    bytes bytea NOT NULL
);
ALTER TABLE ONLY pumphouse.component_chunks ALTER COLUMN bytes SET STORAGE EXTERNAL;
CREATE TABLE pumphouse.dead_letters (
    id bytea NOT NULL,
    sequence bigint NOT NULL,
    state smallint NOT NULL,
    destination text NOT NULL COLLATE pg_catalog."C",
    group_id bytea NOT NULL,
    cause_hash bigint NOT NULL,
    rejected_at bigint NOT NULL,
    seen_at timestamp with time zone DEFAULT now() NOT NULL,
    message_id bytea NOT NULL,
    subscription bytea,
    handler bytea,
    version bytea,
    reason bytea,
    error bytea NOT NULL,
    fault_offset bigint,
    attempts bigint,
    ordering_key bytea,
    redrives bigint NOT NULL,
    first_error bytea,
    redrive_error bytea,
    moved_from bytea,
    is_committed boolean NOT NULL,
    is_undecodable boolean NOT NULL,
    is_duplicate boolean NOT NULL,
    share text,
    size bigint,
    envelope bytea,
    body bytea
)
WITH (autovacuum_vacuum_scale_factor='0.02', autovacuum_vacuum_insert_scale_factor='0.02');
CREATE SEQUENCE pumphouse.dead_letters_sequence_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;
ALTER SEQUENCE pumphouse.dead_letters_sequence_seq OWNED BY pumphouse.dead_letters.sequence;
CREATE TABLE pumphouse.first_ids (
    key bytea NOT NULL,
    id_hash bigint NOT NULL,
    expires_at timestamp with time zone NOT NULL
);
CREATE TABLE pumphouse.histories (
    handler text NOT NULL,
    revision bigint NOT NULL,
    desired text NOT NULL,
    history text NOT NULL
);
CREATE TABLE pumphouse.hosts (
    id bigint NOT NULL,
    report text NOT NULL,
    seen_at timestamp with time zone NOT NULL
);
CREATE TABLE pumphouse.job_results (
    job bytea NOT NULL,
    number bigint NOT NULL,
    report bytea NOT NULL
);
CREATE TABLE pumphouse.jobs (
    id bytea NOT NULL,
    status bytea NOT NULL,
    has_ended boolean NOT NULL,
    saved_at timestamp with time zone NOT NULL,
    is_cancelled boolean DEFAULT false NOT NULL
);
CREATE TABLE pumphouse.keys (
    key bytea NOT NULL,
    token bigint,
    expires_at timestamp with time zone NOT NULL
);
CREATE TABLE pumphouse.leased_destinations (
    destination text NOT NULL
);
CREATE TABLE pumphouse.log_lines (
    handler text NOT NULL,
    slot bigint NOT NULL,
    number bigint NOT NULL,
    line text NOT NULL
);
CREATE TABLE pumphouse.logs (
    handler text NOT NULL,
    last_number bigint NOT NULL
);
CREATE TABLE pumphouse.migrations (
    version integer NOT NULL,
    applied_at timestamp with time zone DEFAULT now() NOT NULL
);
CREATE TABLE pumphouse.pauses (
    subscription text NOT NULL,
    is_paused boolean DEFAULT false NOT NULL,
    revision bigint DEFAULT 0 NOT NULL,
    is_by_operator boolean DEFAULT true NOT NULL,
    held_until timestamp with time zone
);
CREATE TABLE pumphouse.queued_messages (
    id text NOT NULL,
    tenant text NOT NULL,
    subscription text NOT NULL,
    "position" bigint NOT NULL,
    published_at bigint NOT NULL,
    size bigint NOT NULL,
    envelope bytea NOT NULL,
    body bytea NOT NULL
);
CREATE SEQUENCE pumphouse.queued_messages_position_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;
ALTER SEQUENCE pumphouse.queued_messages_position_seq OWNED BY pumphouse.queued_messages."position";
CREATE TABLE pumphouse.queues (
    tenant text NOT NULL,
    subscription text NOT NULL,
    messages bigint NOT NULL,
    size bigint NOT NULL
);
CREATE TABLE pumphouse.scopes (
    handler text NOT NULL,
    first_name text NOT NULL,
    subscription text NOT NULL,
    source text NOT NULL
);
CREATE TABLE pumphouse.secrets (
    handler text NOT NULL,
    revision bigint NOT NULL,
    document text NOT NULL
);
CREATE TABLE pumphouse.shares (
    share text NOT NULL,
    size bigint NOT NULL
);
CREATE TABLE pumphouse.sign_in_codes (
    hash bytea NOT NULL,
    token_name text NOT NULL,
    encrypted_token bytea NOT NULL,
    expires_at timestamp with time zone NOT NULL
);
CREATE TABLE pumphouse.tenants (
    name text NOT NULL,
    suspension text,
    reset_id bigint,
    id bigint DEFAULT 0 NOT NULL
);
CREATE TABLE pumphouse.timeline (
    minute bigint NOT NULL,
    host bigint NOT NULL,
    handled bigint NOT NULL,
    deferred bigint NOT NULL,
    failed bigint NOT NULL,
    rejected bigint NOT NULL,
    shared_depth bigint,
    embedded_depth bigint,
    in_flight bigint NOT NULL,
    series text NOT NULL COLLATE pg_catalog."C"
);
CREATE TABLE pumphouse.timeline_deployments (
    id bigint NOT NULL,
    minute bigint NOT NULL,
    handler text NOT NULL,
    digest text NOT NULL
);
ALTER TABLE pumphouse.timeline_deployments ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME pumphouse.timeline_deployments_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE pumphouse.timeline_versions (
    handler text NOT NULL,
    digest text NOT NULL
);
CREATE TABLE pumphouse.tokens (
    name text NOT NULL COLLATE pg_catalog."C",
    role text NOT NULL,
    hash bytea NOT NULL,
    created_at bigint NOT NULL,
    expires_at bigint
);
CREATE TABLE pumphouse.unfinished_calls (
    key bytea NOT NULL,
    calls bigint NOT NULL,
    expires_at timestamp with time zone NOT NULL
);
CREATE TABLE pumphouse.usage (
    tenant text NOT NULL COLLATE pg_catalog."C",
    tenant_id bigint NOT NULL,
    day text NOT NULL COLLATE pg_catalog."C",
    calls bigint NOT NULL,
    cpu_micros bigint NOT NULL,
    requests bigint NOT NULL,
    sent_bytes bigint NOT NULL,
    published_bytes bigint NOT NULL
);
CREATE TABLE pumphouse.usage_writers (
    writer bigint NOT NULL,
    last_batch bigint NOT NULL
);
ALTER TABLE ONLY pumphouse.dead_letters ALTER COLUMN sequence SET DEFAULT nextval('pumphouse.dead_letters_sequence_seq'::regclass);
ALTER TABLE ONLY pumphouse.queued_messages ALTER COLUMN "position" SET DEFAULT nextval('pumphouse.queued_messages_position_seq'::regclass);
INSERT INTO pumphouse.binding_states VALUES ('\xd2e6dc74ea632ea12d3e7a5673ba16be', 'acme/first', 'acme/both', NULL, '2200-01-01 00:00:00+00');
INSERT INTO pumphouse.binding_states VALUES ('\xd2e6dc74ea632ea12d3e7a5673ba16be', 'acme/second', 'acme/both', '2017-01-06 06:12:39.520692+00', '2200-01-01 00:00:00+00');
INSERT INTO pumphouse.component_chunks VALUES ('acme/deployed', '391ef68770e5e295f374960e792e731ed9cc906e8defc8ad0188b273efc27d38', 0, '\x28b52ffd601d03f5130026e7793c406b9b0e33e1ce316c8c3d03a282296ea6fabd5bf5db56b7dd7e8bbe55e946620e9cd980a562027638e2b22bd1b3c212c5b2f888f87e7c6a646f99526c0069006d0030c227a394bb9c8f6ad3d6b22ad899b8ec90dd66aa393793fc9ee78a1fcf6d1575ad66629c8f8e3651cf6ea80cc4e45e324e7435cf466d703718adc9a7dcab5a8de4d960275a94476e058cb3d7c45c4b76e28ce68569441e83760b9bcfcdad7d4e8d976070cd20f996c866e59b45cf8074df417abbe77c8fcf3f9fcfe779b8ca6d3f9b95afe1767a1119e2d8e0d850709909e4722e586916ecec448d9675b4017e8664b2db2c5a5b274a7e963cb2bbdc097b41f6c6aa9ca3f008bb08bfa961d29a7b4d9148e5253b1867b5928211dbac055949f1dbbb55990741f0349d62cbe575d862ca648a8710cce529c51657260711870e1f4060ac1a0f260a632eafe36122a8862d26e01a489ed30ae9be1da52a0971fb6ac5889e5e7fbdd06d6e270345deac82ef8027eb44c1f84d91108c214721516f336aef8e6c2b7238d54ac9ea91310b739351bbb0d2212b54b9aab3f825bfa0af05ab6d422c62add8e2d60a533e1d81a4ce16706a830ba396456be21bec4b2a03b12c5a10d3f03726ab73ee2f00bd437e764eed4f22ceff655e0fa200a4db1a2072e5f727cfa9cbd02bc68c848949ea301e3b2030428390ed0ded126532b966ca28515ad0c2b2342ef751b4cd8cdd209d6e9065b5726b774af25d783848f2253405d90cc9220aa4899e415ba0183c9aa1156d98db8282f78f300289e4c4395e38cc906b622c3fee0ed2e9c0221f26e6e02cc39cef83123863902a98858dae19e7b69795e6e0165fb0192c65b20c021a38545661a68e4578048e1653843c1c02c7a3a4db9202');
INSERT INTO pumphouse.component_chunks VALUES ('acme/deployed', '9a959ec96bf12d5574a86e3ef89d5120687c6d08a420dfa0d28bd95dd6c4cb17', 0, '\x28b52ffd6021030d140066a77a3c406b9b0e33e1ce316c8c3d03a282296ea6fabd5bf5db56b7dd7e8bbe55e946620e9cd980a562027638e2b22bd1b3c212c5b2f888f87e7c6a646f99526d006a006e000b237c324ab9cbf9a8366d2dab829d89cb0ed96da69a7333c9ef79aef8f1dc5651d76a26c6f9e86813f5ec86ca404cee25e34457f36cd4067783d19a7ccabdaad5489e0d76a24579e456c0387b4dccb56427ce685e9846e43168b7b0f9dcdcdae7d4780906d70c926f896c560e31db2c7a06a4fb0ed2db3de77b7cfef97c3ecfc3556efbd9ac7c0db7d38bc810c706c78682cb4c209773c14ab36067276ab4aca30df0332493dd66d1da3a51f2b3e491dde54ed80bb23756e51c8547d845f84d0d93d6dc6b8a442a2fd9c138ab95148cd8662dc84a8a5f0ee3bb55990741f0349d62cbe575d862ca648a8710cce529c51657260711870e1f4060ac1a0f260a632eafe36122a8862d26e01a489ed30ae9be1da52a0971fb6ac5889e5e7fbdd06d6e270345deac82ef8027eb44c1f84d91108c214721516f336aef8e6c2b7238d54ac9ea9101d5d5739351bbb0d2212b54b9aab3f825bfa0af05ab6d422c62add8e2d60a533e1d81a4ce16706a830ba396456be21bec4b2a03b12c5a10d3f03726ab73ee2f00bd437e764eed4f22ceff655e0fa200a4db1a2072e5f727cfa9cbd02bc68c8489491a3b2030428390ed0ded126532b966ca28515ad0c2b2342ef751b4cd8cdd209d6e9065b5726b774af25d783848f2253405d90cc9220aa4899e415ba0183c9aa1156d98db8282f78f300289e4c4395e38cc906b622c3fee0ed2e9c0221f26e6e02cc39cef83123863902a98858dae19e7b69795e6e0165fb0192c65b20c021a38545661a68e4578048e1653843c1c02c7a3a4db9202');
INSERT INTO pumphouse.component_chunks VALUES ('acme/deployed', '63b8870e616257e6439823fa6004ee3d2329c14ba51c5201c8cab976214d9111', 0, '\x28b52ffd6021030d140066a77a3c406b9b0e33e1ce316c8c3d03a282296ea6fabd5bf5db56b7dd7e0cba55e9366e1c9fd980a562027638e2b22bd1b3c212c5b2f888f87e7c6a646f99526d006a006e000b237c324ab9cbc9549bb69655c1cec46587ec5653cdb999e4f73c57cc3cb755d4b59b8971321d6da29e05a13410937bc938d1d53c1bb5c1dd60b4269f72af6a379267839d68511eb91530ce5e13732dd989339a17a611790cda2d807c82dcdae7d4780906d70c926f896c560e31db2c7a06a4fb0ed2db3de77b7cfef97c3ecfc3556efbd9ac7c0db7d38bc810c706c78682cb4c209773c16ab36067276eb4aca30df0332493dd66d1da3a51f2b3e491dde54ed80bb241acca390a8fb08bf09b1a26adb9d71489545eb28371562b2918b1cdda8f9514bf0ee3bb559a0741f0349d62cbe575d862ca648a8710cce529c51657260711870e1f4060ac1a0f260a632eafe36122a8862d26e01a489ed30ae9be1da52a0971fb6ac5889e5e7fbdd06d6e470345deac82ef8027eb44c1f84d91108c214721516f336aef8e6c2b7238d54ac9ea910199abe726a37661a54356a8725567f14b7e415f0b56db8458c45ab1c5ad15a67c3a02499d2de0d40617462d8bd6c437d89794066259b420a6e16f4c56e7dc5f007a87fcec9cda9f449cffcbbcfe430148b73540e4caef4f9e5397a1578c1a091393343b2030428390ed0ded126532b966ca28515ad0c2b2342ef751b4cd8cdd209d6e9065b5726b774af25d783848f2253405d90cc9220aa4899e415ba0183c9aa1156d98db8282f78f300289e4c4395e38cc906b622c3fee0ed2e9c0221f26e6e02cc39cef83123863902a98858dae19e7b69795e6e0165fb0192c65b20c021a38545661a68e4578048e1653843c1c02c7a3a4db9202');
INSERT INTO pumphouse.dead_letters VALUES ('\x37313430353636633464643839366161', 1, 0, 'embedded dead', '\x613134633863623034333032', 417733444, 1799215359508, '2200-01-01 00:00:00+00', '\x3031613265393937613536353963316633383961303030303030303030303033', '\x6f7264657273', '\x61636d652f6669727374', '\x393064336532646538346563', '\x6e6f6e65', '\x6f6e20707572706f7365', NULL, 1, '\x6b', 0, NULL, NULL, NULL, false, false, false, 'acme', 4080, '\x5b223031613265393937613631343963316633383961303030303030303030303037222c5b5b226f72646572222c7b2254657874223a2232227d5d2c5b2272656a656374696f6e526561736f6e222c7b2254657874223a224e6f6e65227d5d2c5b2264656c6976657279436f756e74222c7b2254657874223a2231227d5d2c5b226f726967696e616c4d6573736167654964222c7b2254657874223a223031613265393937613536353963316633383961303030303030303030303033227d5d2c5b226f726967696e616c546f706963222c7b2254657874223a226f7264657273227d5d2c5b2272656a656374696f6e4d657373616765222c7b2254657874223a226f6e20707572706f7365227d5d2c5b2272656a65637465644279222c7b2254657874223a226f72646572732f61636d652f666972737440393064336532646538346563227d5d2c5b2272656a656374696f6e54696d657374616d70222c7b2254657874223a22323032372d30312d30365430363a30323a33392e3530385a227d5d2c5b226f726967696e616c4d65737361676554797065222c7b2254657874223a22227d5d2c5b226f726967696e616c54696d657374616d70222c7b2254657874223a22323032372d30312d30365430363a30323a33392e3333335a227d5d5d2c22746578742f706c61696e222c313739393231353335393530382c6e756c6c5d', '\x7b22646f223a2272656a6563742d756e74696c2d726564726976656e222c2274657874223a226f6e20707572706f7365227d');
INSERT INTO pumphouse.dead_letters VALUES ('\x38323830666532333234616331623238', 2, 0, 'store acme', '\x643933323134663632383562', 3864625117, 1799215359508, '2200-01-01 00:00:00+00', '\x3031613265393937613538643963316633383961303030303030303030303035', '\x626f7468', '\x61636d652f6669727374', '\x393064336532646538346563', '\x6e6f6e65', '\x6b657074', NULL, 1, NULL, 0, NULL, NULL, NULL, false, false, false, 'acme', 4030, '\x5b226334396434646665633937303231393463616330363932393265386230663363222c5b5b2272656a656374696f6e526561736f6e222c7b2254657874223a224e6f6e65227d5d2c5b2264656c6976657279436f756e74222c7b2254657874223a2231227d5d2c5b226f726967696e616c4d6573736167654964222c7b2254657874223a223031613265393937613538643963316633383961303030303030303030303035227d5d2c5b226f726967696e616c546f706963222c7b2254657874223a22626f7468227d5d2c5b2272656a656374696f6e4d657373616765222c7b2254657874223a226b657074227d5d2c5b2272656a65637465644279222c7b2254657874223a22626f74682f61636d652f666972737440393064336532646538346563227d5d2c5b2272656a656374696f6e54696d657374616d70222c7b2254657874223a22323032372d30312d30365430363a30323a33392e3530385a227d5d2c5b226f726967696e616c4d65737361676554797065222c7b2254657874223a22227d5d2c5b226f726967696e616c54696d657374616d70222c7b2254657874223a22323032372d30312d30365430363a30323a33392e3337335a227d5d5d2c6e756c6c2c313739393231353335393530382c6e756c6c5d', '\x7b22646f223a2262792d726f6c65222c226669727374223a7b22646f223a2272656a6563742d756e74696c2d726564726976656e222c2274657874223a226b657074227d2c227365636f6e64223a7b22646f223a2261636b227d7d');
INSERT INTO pumphouse.histories VALUES ('acme/deployed', 8, '{"active":"63b8870e616257e6439823fa6004ee3d2329c14ba51c5201c8cab976214d9111","canary":null,"change_count":8,"number":5,"settings_digest":"0a30a34c26f79f4ce606f46cc51aed2fb5bbaa906f1ae7f413102f9c87934177"}', '{"desired":{"active":"63b8870e616257e6439823fa6004ee3d2329c14ba51c5201c8cab976214d9111","canary":null,"change_count":8,"number":5,"settings_digest":"0a30a34c26f79f4ce606f46cc51aed2fb5bbaa906f1ae7f413102f9c87934177"},"entries":[{"at":"2027-01-06T06:02:36.479Z","author":"operator","digest":"391ef68770e5e295f374960e792e731ed9cc906e8defc8ad0188b273efc27d38","is_rolled_back":false,"kind":"deploy","number":1},{"at":"2027-01-06T06:02:36.738Z","author":"operator","digest":"9a959ec96bf12d5574a86e3ef89d5120687c6d08a420dfa0d28bd95dd6c4cb17","is_rolled_back":true,"kind":"deploy","number":2},{"at":"2027-01-06T06:02:37.000Z","author":"operator","digest":"391ef68770e5e295f374960e792e731ed9cc906e8defc8ad0188b273efc27d38","is_rolled_back":false,"kind":"rollback","number":3,"restored_settings":["COLOR"]},{"at":"2027-01-06T06:02:37.260Z","author":"operator","digest":"63b8870e616257e6439823fa6004ee3d2329c14ba51c5201c8cab976214d9111","is_rolled_back":false,"kind":"canary-started","number":4},{"at":"2027-01-06T06:02:38.688Z","author":"automatic","digest":"63b8870e616257e6439823fa6004ee3d2329c14ba51c5201c8cab976214d9111","is_rolled_back":false,"kind":"canary-promoted","number":5}],"last_runs":{"391ef68770e5e295f374960e792e731ed9cc906e8defc8ad0188b273efc27d38":{"permissions":{"grants":[],"limits":{"concurrency":null,"cpu":null,"deadline":{"nanos":0,"secs":30},"memory":67108864},"secrets":[]},"settings":{"COLOR":{"updated_at":"2027-01-06T06:02:36.403Z","updated_by":"operator","value":"red"}}},"9a959ec96bf12d5574a86e3ef89d5120687c6d08a420dfa0d28bd95dd6c4cb17":{"permissions":{"grants":[],"limits":{"concurrency":null,"cpu":null,"deadline":{"nanos":0,"secs":30},"memory":67108864},"secrets":[]},"settings":{}}},"setting_changes":[{"after_entry":0,"at":"2027-01-06T06:02:36.403Z","author":"operator","is_set":true,"name":"COLOR"},{"after_entry":2,"at":"2027-01-06T06:02:36.967Z","author":"operator","is_set":false,"name":"COLOR"},{"after_entry":5,"at":"2027-01-06T06:02:39.268Z","author":"operator","is_set":true,"name":"COLOR"}],"settings":{"COLOR":{"updated_at":"2027-01-06T06:02:39.268Z","updated_by":"operator","value":"blue"}}}');
INSERT INTO pumphouse.keys VALUES ('\xc4d3a9654c27047759767a1937c7c018', NULL, '2200-01-01 00:00:00+00');
INSERT INTO pumphouse.log_lines VALUES ('acme/first', 1, 1, '{"at":"2027-01-06T06:02:39.505Z","host":"vm:19181","level":"info","text":"id=01a2e997a5569c1f389a000000000002 count=0 source=orders bytes=6","context":"call","version":"90d3e2de84ec895d89725dc3a8456fcacdd705d51fc7466f8a4d888960d504ca","message_id":"01a2e997a5569c1f389a000000000002"}');
INSERT INTO pumphouse.log_lines VALUES ('acme/first', 2, 2, '{"at":"2027-01-06T06:02:39.506Z","host":"vm:19181","level":"info","text":"id=01a2e997a5759c1f389a000000000004 count=0 source=both bytes=146","context":"call","version":"90d3e2de84ec895d89725dc3a8456fcacdd705d51fc7466f8a4d888960d504ca","message_id":"01a2e997a5759c1f389a000000000004"}');
INSERT INTO pumphouse.log_lines VALUES ('acme/first', 3, 3, '{"at":"2027-01-06T06:02:39.506Z","host":"vm:19181","level":"info","text":"repeated","version":"90d3e2de84ec895d89725dc3a8456fcacdd705d51fc7466f8a4d888960d504ca","message_id":"01a2e997a5759c1f389a000000000004"}');
INSERT INTO pumphouse.log_lines VALUES ('acme/first', 4, 4, '{"at":"2027-01-06T06:02:39.506Z","host":"vm:19181","level":"info","text":"id=01a2e997a58d9c1f389a000000000005 count=0 source=both bytes=91","context":"call","version":"90d3e2de84ec895d89725dc3a8456fcacdd705d51fc7466f8a4d888960d504ca","message_id":"01a2e997a58d9c1f389a000000000005"}');
INSERT INTO pumphouse.log_lines VALUES ('acme/first', 5, 5, '{"at":"2027-01-06T06:02:39.508Z","host":"vm:19181","level":"info","text":"id=01a2e997a5659c1f389a000000000003 count=0 source=orders bytes=50","context":"call","version":"90d3e2de84ec895d89725dc3a8456fcacdd705d51fc7466f8a4d888960d504ca","message_id":"01a2e997a5659c1f389a000000000003"}');
INSERT INTO pumphouse.log_lines VALUES ('acme/ledger', 1, 1, '{"at":"2027-01-06T06:02:39.506Z","host":"vm:19181","level":"info","text":"id=01a2e997a5a19c1f389a000000000006 count=0 source=ledger bytes=104","context":"call","version":"90d3e2de84ec895d89725dc3a8456fcacdd705d51fc7466f8a4d888960d504ca","message_id":"01a2e997a5a19c1f389a000000000006"}');
INSERT INTO pumphouse.log_lines VALUES ('acme/second', 1, 1, '{"at":"2027-01-06T06:02:39.520Z","host":"vm:19181","level":"info","text":"id=01a2e997a5759c1f389a000000000004 count=0 source=both bytes=146","context":"call","version":"90d3e2de84ec895d89725dc3a8456fcacdd705d51fc7466f8a4d888960d504ca","message_id":"01a2e997a5759c1f389a000000000004"}');
INSERT INTO pumphouse.log_lines VALUES ('acme/second', 2, 2, '{"at":"2027-01-06T06:02:39.520Z","host":"vm:19181","level":"info","text":"id=01a2e997a58d9c1f389a000000000005 count=0 source=both bytes=91","context":"call","version":"90d3e2de84ec895d89725dc3a8456fcacdd705d51fc7466f8a4d888960d504ca","message_id":"01a2e997a58d9c1f389a000000000005"}');
INSERT INTO pumphouse.logs VALUES ('acme/first', 5);
INSERT INTO pumphouse.logs VALUES ('acme/ledger', 1);
INSERT INTO pumphouse.logs VALUES ('acme/second', 2);
INSERT INTO pumphouse.migrations VALUES (19, '2027-01-06 06:02:16.387155+00');
INSERT INTO pumphouse.pauses VALUES ('orders', true, 1799215374414715, true, NULL);
INSERT INTO pumphouse.queued_messages VALUES ('c49d4dfec9702194cac069292e8b0f3c', 'acme', 'both', 1, 1799215359508, 4030, '\x5b226334396434646665633937303231393463616330363932393265386230663363222c5b5b2272656a656374696f6e526561736f6e222c7b2254657874223a224e6f6e65227d5d2c5b2264656c6976657279436f756e74222c7b2254657874223a2231227d5d2c5b226f726967696e616c4d6573736167654964222c7b2254657874223a223031613265393937613538643963316633383961303030303030303030303035227d5d2c5b226f726967696e616c546f706963222c7b2254657874223a22626f7468227d5d2c5b2272656a656374696f6e4d657373616765222c7b2254657874223a226b657074227d5d2c5b2272656a65637465644279222c7b2254657874223a22626f74682f61636d652f666972737440393064336532646538346563227d5d2c5b2272656a656374696f6e54696d657374616d70222c7b2254657874223a22323032372d30312d30365430363a30323a33392e3530385a227d5d2c5b226f726967696e616c4d65737361676554797065222c7b2254657874223a22227d5d2c5b226f726967696e616c54696d657374616d70222c7b2254657874223a22323032372d30312d30365430363a30323a33392e3337335a227d5d5d2c6e756c6c2c313739393231353335393530382c6e756c6c5d', '\x7b22646f223a2262792d726f6c65222c226669727374223a7b22646f223a2272656a6563742d756e74696c2d726564726976656e222c2274657874223a226b657074227d2c227365636f6e64223a7b22646f223a2261636b227d7d');
INSERT INTO pumphouse.queues VALUES ('acme', 'both', 1, 4030);
INSERT INTO pumphouse.scopes VALUES ('acme/*', 'both', 'both', 'embedded both');
INSERT INTO pumphouse.scopes VALUES ('acme/first', 'orders', 'orders', 'embedded orders');
INSERT INTO pumphouse.secrets VALUES ('acme/deployed', 7217618768589946544, '{"PASSWORD":{"updated_at":"2027-01-06T06:02:39.288Z","updated_by":"operator","value":"568ff51c5e76e5fdf66e37b4c576f4de357b762146c6d1c2dd487019474e6c0f7ee92edc1503ab76d60a18"}}');
INSERT INTO pumphouse.shares VALUES ('acme', 8110);
INSERT INTO pumphouse.tenants VALUES ('acme', NULL, -9068051201381180291, 0);
INSERT INTO pumphouse.timeline VALUES (29986922, 5491644605475547169, 6, 1, 0, 2, NULL, NULL, 0, '');
INSERT INTO pumphouse.timeline VALUES (29986922, 5491644605475547169, 6, 1, 0, 2, NULL, NULL, 0, 'acme/');
INSERT INTO pumphouse.timeline VALUES (29986922, 5491644605475547169, 2, 1, 0, 1, NULL, NULL, 0, 'acme/both');
INSERT INTO pumphouse.timeline VALUES (29986922, 5491644605475547169, 2, 0, 0, 0, NULL, NULL, 0, 'acme/deployed');
INSERT INTO pumphouse.timeline VALUES (29986922, 5491644605475547169, 1, 0, 0, 0, NULL, NULL, 0, 'acme/ledger');
INSERT INTO pumphouse.timeline VALUES (29986922, 5491644605475547169, 1, 0, 0, 1, NULL, NULL, 0, 'acme/orders');
INSERT INTO pumphouse.timeline_deployments OVERRIDING SYSTEM VALUE VALUES (1, 29986922, 'acme/first', '90d3e2de84ec895d89725dc3a8456fcacdd705d51fc7466f8a4d888960d504ca');
INSERT INTO pumphouse.timeline_deployments OVERRIDING SYSTEM VALUE VALUES (2, 29986922, 'acme/ledger', '90d3e2de84ec895d89725dc3a8456fcacdd705d51fc7466f8a4d888960d504ca');
INSERT INTO pumphouse.timeline_deployments OVERRIDING SYSTEM VALUE VALUES (3, 29986922, 'acme/second', '90d3e2de84ec895d89725dc3a8456fcacdd705d51fc7466f8a4d888960d504ca');
INSERT INTO pumphouse.timeline_deployments OVERRIDING SYSTEM VALUE VALUES (4, 29986922, 'acme/deployed', '391ef68770e5e295f374960e792e731ed9cc906e8defc8ad0188b273efc27d38');
INSERT INTO pumphouse.timeline_deployments OVERRIDING SYSTEM VALUE VALUES (5, 29986922, 'acme/deployed', '63b8870e616257e6439823fa6004ee3d2329c14ba51c5201c8cab976214d9111');
INSERT INTO pumphouse.timeline_versions VALUES ('acme/first', '90d3e2de84ec895d89725dc3a8456fcacdd705d51fc7466f8a4d888960d504ca');
INSERT INTO pumphouse.timeline_versions VALUES ('acme/ledger', '90d3e2de84ec895d89725dc3a8456fcacdd705d51fc7466f8a4d888960d504ca');
INSERT INTO pumphouse.timeline_versions VALUES ('acme/second', '90d3e2de84ec895d89725dc3a8456fcacdd705d51fc7466f8a4d888960d504ca');
INSERT INTO pumphouse.timeline_versions VALUES ('acme/deployed', '63b8870e616257e6439823fa6004ee3d2329c14ba51c5201c8cab976214d9111');
INSERT INTO pumphouse.tokens VALUES ('acme/ci', 'read', '\xa712e318734efb6e13018d54139b9052dbaf64ce6327d0314274f1f163d8da2c', 1799215359304, NULL);
INSERT INTO pumphouse.usage VALUES ('acme', 0, '2027-01-06', 9, 81149, 0, 0, 6);
INSERT INTO pumphouse.usage_writers VALUES (7584649025595201577, 13);
SELECT pg_catalog.setval('pumphouse.dead_letters_sequence_seq', 2, true);
SELECT pg_catalog.setval('pumphouse.queued_messages_position_seq', 1, true);
SELECT pg_catalog.setval('pumphouse.timeline_deployments_id_seq', 5, true);
ALTER TABLE ONLY pumphouse.binding_states
    ADD CONSTRAINT binding_states_pkey PRIMARY KEY (key, handler);
ALTER TABLE ONLY pumphouse.bookmarks
    ADD CONSTRAINT bookmarks_pkey PRIMARY KEY (name);
ALTER TABLE ONLY pumphouse.component_chunks
    ADD CONSTRAINT component_chunks_pkey PRIMARY KEY (handler, digest, "position");
ALTER TABLE ONLY pumphouse.dead_letters
    ADD CONSTRAINT dead_letters_pkey PRIMARY KEY (id);
ALTER TABLE ONLY pumphouse.first_ids
    ADD CONSTRAINT first_ids_pkey PRIMARY KEY (key);
ALTER TABLE ONLY pumphouse.histories
    ADD CONSTRAINT histories_pkey PRIMARY KEY (handler);
ALTER TABLE ONLY pumphouse.hosts
    ADD CONSTRAINT hosts_pkey PRIMARY KEY (id);
ALTER TABLE ONLY pumphouse.job_results
    ADD CONSTRAINT job_results_pkey PRIMARY KEY (job, number);
ALTER TABLE ONLY pumphouse.jobs
    ADD CONSTRAINT jobs_pkey PRIMARY KEY (id);
ALTER TABLE ONLY pumphouse.keys
    ADD CONSTRAINT keys_pkey PRIMARY KEY (key);
ALTER TABLE ONLY pumphouse.leased_destinations
    ADD CONSTRAINT leased_destinations_pkey PRIMARY KEY (destination);
ALTER TABLE ONLY pumphouse.log_lines
    ADD CONSTRAINT log_lines_pkey PRIMARY KEY (handler, slot);
ALTER TABLE ONLY pumphouse.logs
    ADD CONSTRAINT logs_pkey PRIMARY KEY (handler);
ALTER TABLE ONLY pumphouse.migrations
    ADD CONSTRAINT migrations_pkey PRIMARY KEY (version);
ALTER TABLE ONLY pumphouse.pauses
    ADD CONSTRAINT pauses_pkey PRIMARY KEY (subscription);
ALTER TABLE ONLY pumphouse.queued_messages
    ADD CONSTRAINT queued_messages_pkey PRIMARY KEY (id);
ALTER TABLE ONLY pumphouse.queues
    ADD CONSTRAINT queues_pkey PRIMARY KEY (tenant, subscription);
ALTER TABLE ONLY pumphouse.scopes
    ADD CONSTRAINT scopes_pkey PRIMARY KEY (handler, first_name);
ALTER TABLE ONLY pumphouse.secrets
    ADD CONSTRAINT secrets_pkey PRIMARY KEY (handler);
ALTER TABLE ONLY pumphouse.shares
    ADD CONSTRAINT shares_pkey PRIMARY KEY (share);
ALTER TABLE ONLY pumphouse.sign_in_codes
    ADD CONSTRAINT sign_in_codes_pkey PRIMARY KEY (hash);
ALTER TABLE ONLY pumphouse.tenants
    ADD CONSTRAINT tenants_pkey PRIMARY KEY (name);
ALTER TABLE ONLY pumphouse.timeline_deployments
    ADD CONSTRAINT timeline_deployments_pkey PRIMARY KEY (id);
ALTER TABLE ONLY pumphouse.timeline
    ADD CONSTRAINT timeline_pkey PRIMARY KEY (minute, series, host);
ALTER TABLE ONLY pumphouse.timeline_versions
    ADD CONSTRAINT timeline_versions_pkey PRIMARY KEY (handler);
ALTER TABLE ONLY pumphouse.tokens
    ADD CONSTRAINT tokens_pkey PRIMARY KEY (name);
ALTER TABLE ONLY pumphouse.unfinished_calls
    ADD CONSTRAINT unfinished_calls_pkey PRIMARY KEY (key);
ALTER TABLE ONLY pumphouse.usage
    ADD CONSTRAINT usage_pkey PRIMARY KEY (tenant, tenant_id, day);
ALTER TABLE ONLY pumphouse.usage_writers
    ADD CONSTRAINT usage_writers_pkey PRIMARY KEY (writer);
CREATE INDEX binding_states_by_expiry ON pumphouse.binding_states USING btree (expires_at);
CREATE INDEX binding_states_by_handler ON pumphouse.binding_states USING btree (scope, handler);
CREATE INDEX dead_letters_by_destination ON pumphouse.dead_letters USING btree (destination, rejected_at, sequence) WHERE (state <> 2);
CREATE INDEX dead_letters_by_group ON pumphouse.dead_letters USING btree (group_id, cause_hash, state, rejected_at) INCLUDE (destination, subscription, handler, reason) WHERE (state <> 2);
CREATE INDEX dead_letters_by_message ON pumphouse.dead_letters USING btree (message_id);
CREATE INDEX dead_letters_by_time ON pumphouse.dead_letters USING btree (rejected_at, sequence) WHERE (state <> 2);
CREATE INDEX first_ids_by_expiry ON pumphouse.first_ids USING btree (expires_at);
CREATE INDEX keys_by_expiry ON pumphouse.keys USING btree (expires_at);
CREATE INDEX queued_messages_by_age ON pumphouse.queued_messages USING btree (tenant, subscription, published_at);
CREATE INDEX queued_messages_by_position ON pumphouse.queued_messages USING btree (tenant, "position");
CREATE INDEX sign_in_codes_token_name_idx ON pumphouse.sign_in_codes USING btree (token_name);
CREATE TRIGGER erase_message BEFORE INSERT OR UPDATE ON pumphouse.dead_letters FOR EACH ROW WHEN ((new.state = ANY (ARRAY[1, 2]))) EXECUTE FUNCTION pumphouse.erase_message();
CREATE TRIGGER update_share AFTER INSERT OR DELETE OR UPDATE ON pumphouse.dead_letters FOR EACH ROW EXECUTE FUNCTION pumphouse.update_share();
