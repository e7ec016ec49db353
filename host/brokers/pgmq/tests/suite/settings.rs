//! Tests how the host reacts to what a queue's owner can set up, such as policies, triggers and
//! constraints on the table, or settings of the host's role.

use std::collections::BTreeSet;

use pumphouse_broker_common::{
    Connection, Provision, ProvisionError, Settings, SourceConfig, Warning,
};
use pumphouse_contract::ports::{Action, SettleFailure};
use pumphouse_pgmq::{HoldsDeadLetters, Order, Pgmq};
use pumphouse_test_support::{ack, keyed, settle};

use self::Decision::{Refuses, Unverified, Warns, Works};
use crate::common::{Fixture, HOUR, QUEUE, connect, endpoint, receive};
use crate::provisioning::new_role;

/// How the host reacts to a setting. The text is a part of the expected warning or error.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Decision {
    Works,
    Warns(&'static str),
    Unverified(&'static str),
    Refuses(&'static str),
}

/// Each row has the statements that the owner runs, the expected decision for an ordered source,
/// and that for a destination. In the statements, `@q` is the queue's table and `@role` the host's
/// role. `@secure` enables row-level security, and `@skip` completes a trigger whose function
/// returns NULL.
const SETTINGS: &[(&str, Decision, Decision)] = &[
    // The queue as the host creates it.
    ("", Works, Works),
    // Row-level security.
    ("@secure", Refuses("no SELECT"), Refuses("no INSERT")),
    ("@secure; CREATE POLICY a ON @q USING (true)", Works, Works),
    (
        "@secure; CREATE POLICY a ON @q TO postgres USING (true)",
        Refuses("no UPDATE"),
        Refuses("no SELECT"),
    ),
    (
        "@secure;
         CREATE POLICY a ON @q FOR SELECT USING (true);
         CREATE POLICY b ON @q FOR UPDATE USING (true)",
        Refuses("no DELETE"),
        Refuses("no INSERT"),
    ),
    (
        "@secure; CREATE POLICY a ON @q USING (msg_id > 9)",
        Warns("from using an index"),
        Warns("condition for INSERT, SELECT"),
    ),
    (
        "@secure; CREATE POLICY a ON @q USING (true) WITH CHECK (read_ct < 3)",
        Warns("condition for UPDATE,"),
        Warns("condition for INSERT,"),
    ),
    (
        "@secure; CREATE POLICY a ON @q AS RESTRICTIVE USING (true)",
        Refuses("no SELECT"),
        Refuses("no INSERT"),
    ),
    (
        "@secure;
         CREATE POLICY a ON @q USING (true);
         CREATE POLICY b ON @q AS RESTRICTIVE FOR DELETE USING (false)",
        Warns("condition for DELETE"),
        Works,
    ),
    ("@secure, OWNER TO @role", Works, Works),
    (
        "@secure, OWNER TO @role, FORCE ROW LEVEL SECURITY",
        Refuses("no SELECT"),
        Refuses("no INSERT"),
    ),
    ("@secure; ALTER ROLE @role BYPASSRLS", Works, Works),
    (
        "@secure; CREATE POLICY a ON @q USING (true); ALTER ROLE @role SET row_security = off",
        Refuses("row_security"),
        Refuses("row_security"),
    ),
    ("ALTER TABLE pgmq.a_orders ENABLE ROW LEVEL SECURITY", Refuses("a_orders FOR INSERT"), Works),
    // Triggers and rules.
    ("CREATE TRIGGER a BEFORE INSERT ON @q @skip", Works, Warns("trigger a")),
    ("CREATE TRIGGER a BEFORE UPDATE ON @q @skip", Warns("trigger a"), Works),
    ("CREATE TRIGGER a BEFORE DELETE ON @q @skip", Warns("trigger a"), Works),
    ("CREATE TRIGGER a BEFORE DELETE ON @q @skip; ALTER TABLE @q DISABLE TRIGGER a", Works, Works),
    ("CREATE TRIGGER a AFTER INSERT OR UPDATE OR DELETE ON @q @skip", Works, Works),
    ("CREATE RULE a AS ON INSERT TO @q DO INSTEAD NOTHING", Works, Refuses("RULE a")),
    ("CREATE RULE a AS ON UPDATE TO @q DO ALSO NOTIFY a", Refuses("RULE a"), Works),
    ("CREATE RULE a AS ON DELETE TO @q DO INSTEAD NOTHING", Refuses("RULE a"), Works),
    ("CREATE RULE a AS ON DELETE TO @q DO ALSO NOTIFY a", Works, Works),
    // Constraints and columns.
    ("ALTER TABLE @q ADD CHECK (message <> '2')", Works, Warns("message_check")),
    (
        "ALTER TABLE @q ADD CHECK (message <> '2') NOT VALID",
        Warns("VALIDATE"),
        Warns("message_check"),
    ),
    ("ALTER TABLE @q ADD CHECK (read_ct < 3)", Warns("read_ct_check"), Warns("read_ct_check")),
    ("ALTER TABLE @q ADD EXCLUDE (message WITH =)", Works, Warns("message_excl")),
    ("CREATE UNIQUE INDEX a ON @q ((message -> 'id'))", Works, Warns("constraint a")),
    ("ALTER TABLE @q ADD a text REFERENCES pgmq.meta (queue_name)", Works, Warns("a_fkey")),
    ("CREATE TABLE pgmq.a (id int8 REFERENCES @q)", Warns("foreign key"), Works),
    ("CREATE TABLE pgmq.a (id int8 REFERENCES @q ON DELETE CASCADE)", Works, Works),
    ("ALTER TABLE @q ADD a int, ADD b int NOT NULL DEFAULT 1, DROP last_read_at", Works, Works),
    (
        "ALTER TABLE @q ADD id text, ADD body text, ADD key text, ADD start text, ADD bytes text",
        Works,
        Works,
    ),
    ("ALTER TABLE @q ADD a int NOT NULL", Works, Refuses("DROP NOT NULL")),
    ("ALTER TABLE @q ALTER message TYPE json", Refuses("of type jsonb"), Refuses("of type jsonb")),
    // Ids and indexes.
    ("ALTER TABLE @q ALTER msg_id SET CACHE 20", Warns("overtake"), Works),
    ("ALTER TABLE @q ALTER msg_id SET CYCLE", Warns("overtake"), Works),
    (
        "ALTER TABLE @q DROP msg_id, ADD msg_id bigserial",
        Warns("(msg_id)`"),
        Refuses("GRANT USAGE"),
    ),
    ("DROP INDEX pgmq.q_orders_vt_idx", Warns("(vt)`"), Works),
    (
        "DROP INDEX pgmq.pumphouse_orders",
        Warns("CREATE INDEX CONCURRENTLY pumphouse_orders"),
        Works,
    ),
    // Storage and replication.
    ("ALTER TABLE @q SET UNLOGGED", Refuses("SET LOGGED"), Refuses("SET LOGGED")),
    ("ALTER TABLE @q SET (autovacuum_enabled = off, fillfactor = 50)", Warns("autovacuum"), Works),
    (
        "ALTER TABLE @q RENAME TO old;
         CREATE TABLE @q (LIKE pgmq.old INCLUDING ALL) PARTITION BY RANGE (msg_id);
         GRANT ALL ON @q TO @role",
        Unverified("pg_partman"),
        Warns("default partition"),
    ),
    (
        "CREATE TABLE pgmq.a () INHERITS (@q)",
        Unverified("child tables"),
        Unverified("child tables"),
    ),
    (
        "CREATE UNLOGGED TABLE pgmq.a () INHERITS (@q)",
        Refuses("a SET LOGGED"),
        Refuses("a SET LOGGED"),
    ),
    (
        "ALTER TABLE @q RENAME TO old;
         CREATE VIEW @q AS TABLE pgmq.old;
         GRANT ALL ON @q TO @role",
        Unverified("is a view"),
        Unverified("is a view"),
    ),
    ("CREATE PUBLICATION a FOR TABLE @q", Works, Works),
    (
        "CREATE PUBLICATION b FOR TABLE @q; ALTER TABLE @q REPLICA IDENTITY NOTHING",
        Refuses("replica identity"),
        Works,
    ),
    // The role.
    (
        "REVOKE UPDATE ON @q FROM @role; GRANT UPDATE (vt) ON @q TO @role",
        Refuses("lacks a privilege"),
        Works,
    ),
    ("ALTER ROLE @role CONNECTION LIMIT 11", Warns("12 connections"), Warns("12 connections")),
    (
        "ALTER ROLE @role SET default_transaction_read_only = on",
        Refuses("is read-only"),
        Refuses("is read-only"),
    ),
    (
        "ALTER ROLE @role SET synchronous_commit = off;
         ALTER ROLE @role SET default_transaction_isolation = serializable;
         ALTER ROLE @role SET search_path = '';
         ALTER ROLE @role SET DateStyle = German",
        Works,
        Works,
    ),
];

type Findings = Result<Vec<Warning>, ProvisionError>;

impl Decision {
    fn matches(self, findings: &Findings) -> bool {
        match (self, findings) {
            (Works, Ok(warnings)) => warnings.is_empty(),
            (_, Ok(warnings)) => warnings.iter().any(|warning| match (self, warning) {
                (Warns(part), Warning::Setting(text))
                | (Unverified(part), Warning::Unverified(text)) => text.contains(part),
                _ => false,
            }),
            (Refuses(part), Err(error)) => error.to_string().contains(part),
            (_, Err(_)) => false,
        }
    }
}

/// A queue, and a role that has all privileges but doesn't own it.
struct Owner {
    fixture: Fixture,
    admin: Pgmq,
    role: String,
    url: String,
}

impl Owner {
    async fn new() -> Self {
        let fixture = Fixture::new(Order::ByKey).await;
        let (role, url) = new_role(&fixture.url).await;
        let skip =
            "CREATE FUNCTION skip() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END'";
        fixture.execute(skip).await;
        Self { admin: connect(&fixture.url), fixture, role, url }
    }

    /// Creates the queue again, and runs the owner's statements. Returns a connection that uses the
    /// role.
    async fn set_up(&self, statements: &str) -> Pgmq {
        self.execute("DROP SCHEMA pgmq CASCADE; ALTER ROLE @role RESET ALL").await;
        self.execute("ALTER ROLE @role NOBYPASSRLS CONNECTION LIMIT -1").await;
        self.admin.source(QUEUE, Order::ByKey, Provision::Create).await.unwrap();
        self.execute(
            "GRANT USAGE ON SCHEMA pgmq TO @role; GRANT ALL ON @q, pgmq.a_orders TO @role",
        )
        .await;
        self.execute(statements).await;
        connect(&self.url)
    }

    async fn execute(&self, statements: &str) {
        let statements = statements
            .replace("@secure", "ALTER TABLE @q ENABLE ROW LEVEL SECURITY")
            .replace("@skip", "FOR EACH ROW EXECUTE FUNCTION skip()")
            .replace("@q", "pgmq.q_orders")
            .replace("@role", &self.role);
        self.fixture.execute(&statements).await;
    }

    fn source(&self) -> SourceConfig {
        SourceConfig::new(
            endpoint(QUEUE, Settings::new(Order::ByKey)),
            *self.fixture.source.capabilities(),
        )
    }

    /// The findings for a source, and those for a destination.
    async fn validate(&self, host: &Pgmq) -> [Findings; 2] {
        let source = host.validate_source(&self.source()).await;
        let sink = host.validate_sink(&endpoint(QUEUE, Settings::default())).await;
        [source.map(|info| info.warnings), sink.map(|info| info.warnings)]
    }
}

/// The statements that the findings tell the operator to run.
fn remedies(findings: &[Findings]) -> BTreeSet<String> {
    let texts = findings.iter().flat_map(|findings| match findings {
        Ok(warnings) => warnings.iter().map(Warning::to_string).collect(),
        Err(error) => vec![error.to_string()],
    });
    let text = String::from_iter(texts);
    text.split("run `").skip(1).map(|rest| rest.split_once('`').unwrap().0.to_owned()).collect()
}

async fn pass_message(host: &Pgmq) {
    let sink = host.sink(QUEUE, Provision::Assume).await.unwrap();
    let source = host.source(QUEUE, Order::ByKey, Provision::Assume).await.unwrap();
    sink.publish(keyed("1", "a")).await.unwrap();
    ack(&*source, &receive(&*source).await[0]).await;
    assert_eq!(sink.depth().await.unwrap().messages, Some(0));
}

#[tokio::test]
async fn each_setting_works_or_gives_a_warning_or_is_refused() {
    let owner = Owner::new().await;
    for &(statements, source, sink) in SETTINGS {
        println!("{statements}");
        let mut host = owner.set_up(statements).await;
        let mut found = owner.validate(&host).await;
        assert!(source.matches(&found[0]) && sink.matches(&found[1]), "{found:?}");

        let remedies_before = remedies(&found);
        if !remedies_before.is_empty() && !matches!(source, Unverified(_)) {
            for remedy in remedies_before {
                owner.execute(&remedy).await;
            }
            host = connect(&owner.url);
            found = owner.validate(&host).await;
            assert!(remedies(&found).is_empty(), "{found:?}");
        }
        if found.iter().all(|findings| Works.matches(findings)) {
            pass_message(&host).await;
        }
    }
}

#[tokio::test]
async fn the_start_and_a_queue_of_dead_letters_get_warnings_too() {
    let owner = Owner::new().await;
    let host = owner.set_up("DROP INDEX pgmq.pumphouse_orders").await;
    let opened = host.open_source(&owner.source()).await.unwrap();
    assert!(Warns("CREATE INDEX").matches(&Ok(opened.info.warnings)));

    owner.execute("REVOKE DELETE ON @q FROM @role").await;
    let info = host.validate_sink(&endpoint(QUEUE, Settings::new(HoldsDeadLetters))).await;
    assert!(Warns("can't be listed or redriven: orders ").matches(&info.map(|it| it.warnings)));
}

#[tokio::test]
async fn a_skipped_row_is_not_settled_and_a_hidden_queue_is_not_empty() {
    let owner = Owner::new().await;
    for statements in [
        "CREATE TRIGGER a BEFORE UPDATE OR DELETE ON @q @skip",
        "@secure; CREATE POLICY a ON @q FOR SELECT USING (true)",
    ] {
        let host = owner.set_up("SELECT pgmq.send('orders', '1')").await;
        let source = host.open_source(&owner.source()).await.unwrap().source;
        let delivery = receive(&*source).await.remove(0);

        owner.execute(statements).await;
        for action in [Action::Remove, Action::Release(HOUR)] {
            let error = settle(&*source, &delivery, action).await.unwrap_err();
            assert_eq!(error.failure, SettleFailure::Refused, "{statements}");
        }
    }

    owner.execute("DROP POLICY a ON @q").await;
    let sink = connect(&owner.url).sink(QUEUE, Provision::Assume).await.unwrap();
    assert!(sink.depth().await.unwrap_err().to_string().contains("may hide messages"));
}
