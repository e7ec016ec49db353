//! Creating and checking queues, and privileges.

use futures_util::future::join_all;
use pumphouse_broker_common::{Provision, ProvisionError};
use pumphouse_pgmq::Order;
use pumphouse_test_brokers::{Postgres, unique};
use pumphouse_test_support::{ack, outgoing};

use crate::common::{Fixture, QUEUE, bodies, connect, receive, server};

/// Creates a role without privileges. Returns its quoted name and its URL.
pub(crate) async fn new_role(url: &str) -> (String, String) {
    let name = unique("role");
    let create = format!("CREATE ROLE \"{name}\" LOGIN PASSWORD 'secret'");
    Postgres::connect(url).await.unwrap().batch_execute(&create).await.unwrap();
    (format!("\"{name}\""), url.replace("postgres@", &format!("{name}:secret@")))
}

#[tokio::test]
async fn hosts_that_start_together_create_the_schema_once_and_without_a_superuser() {
    let server = server().await;
    let admin_url = server.create_database().await.unwrap();
    let (role, url) = new_role(&admin_url).await;
    let create = async |queue| connect(&url).sink(queue, Provision::Create).await.map(drop);

    let missing = connect(&url).sink(QUEUE, Provision::Validate).await.map(drop);
    assert_eq!(missing, Err(ProvisionError::missing("queue", QUEUE)));
    let denied = create(QUEUE).await.unwrap_err().to_string();
    assert!(denied.contains("creating the queue is denied: permission denied for"), "{denied}");

    let (admin, database) = (Postgres::connect(&admin_url).await.unwrap(), url.rsplit('/').next());
    let grant = format!("GRANT CREATE ON DATABASE \"{}\" TO {role}", database.unwrap());
    admin.batch_execute(&grant).await.unwrap();
    // Take the advisory lock that pgmq's own installer waits for. Any role can take it and never
    // give it back, so the host must not wait for it.
    admin.batch_execute("SELECT pg_advisory_lock(-9223372036854771659)").await.unwrap();
    let longest = "a.b-c_".repeat(7) + "12345";
    for result in join_all([QUEUE, QUEUE, QUEUE, &longest].map(create)).await {
        result.unwrap();
    }

    let fixture = Fixture::at(&url, Order::Unordered).await;
    assert_eq!(fixture.select("SELECT count(*) FROM pgmq.meta").await, "2");
}

#[tokio::test]
async fn every_form_of_sending_obeys_its_delay() {
    let fixture = Fixture::new(Order::Unordered).await;
    for (function, json) in [("send", "'{}'::jsonb"), ("send_batch", "ARRAY['{}'::jsonb]")] {
        for arguments in [json.to_owned(), format!("{json}, {json}")] {
            for delay in ["", ", 3600", ", now() + '1h'"] {
                let call = format!("SELECT pgmq.{function}('orders', {arguments}{delay})");
                fixture.execute(&call).await;
            }
        }
    }

    let counts = "SELECT (count(*), count(headers), count(*) FILTER (WHERE vt > now() + '50min'))
        FROM pgmq.q_orders";
    assert_eq!(fixture.select(counts).await, "(12,6,8)");
}

#[tokio::test]
async fn the_functions_refuse_long_names_surplus_headers_and_untyped_delays() {
    let fixture = Fixture::new(Order::Unordered).await;
    for (call, expected) in [
        ("create(repeat('a', 48))", "longer than 47"),
        ("send_batch('orders', '{1}', '{1, 2}'::jsonb[])", "different lengths"),
        ("send('orders', '{}', '60')", "not unique"),
    ] {
        let error = fixture.admin.batch_execute(&format!("SELECT pgmq.{call}")).await.unwrap_err();
        assert!(error.as_db_error().unwrap().message().contains(expected), "{error:?}");
    }
}

#[tokio::test]
async fn the_statements_in_the_errors_repair_the_queue() {
    let fixture = Fixture::new(Order::Unordered).await;
    fixture.execute("ALTER TABLE pgmq.q_orders SET UNLOGGED").await;
    let pgmq = connect(&new_role(&fixture.url).await.1);
    // Runs the statements that an error quotes in backticks. `expected` is their number.
    let repair = async |error: Option<ProvisionError>, expected: usize| {
        let error = error.unwrap().to_string();
        let statements = Vec::from_iter(error.split('`').skip(1).step_by(2));
        assert_eq!(statements.len(), expected, "{error}");
        fixture.execute(&statements.join(";")).await;
    };

    // `create` leaves an existing queue alone, so the role needn't own it.
    repair(pgmq.sink(QUEUE, Provision::Create).await.err(), 3).await;
    let sink = pgmq.sink(QUEUE, Provision::Create).await.unwrap();
    sink.publish(outgoing("1")).await.unwrap();

    repair(pgmq.source(QUEUE, Order::ByKey, Provision::Validate).await.err(), 2).await;
    let source = pgmq.source(QUEUE, Order::ByKey, Provision::Validate).await.unwrap();
    ack(&*source, &receive(&*source).await[0]).await;

    fixture.execute("DROP TABLE pgmq.a_orders").await;
    pgmq.sink(QUEUE, Provision::Validate).await.unwrap();
    let admin = connect(&fixture.url);
    repair(admin.source(QUEUE, Order::ByKey, Provision::Validate).await.err(), 1).await;
    admin.source(QUEUE, Order::ByKey, Provision::Validate).await.unwrap();

    fixture.execute("ALTER TABLE pgmq.q_orders DROP headers").await;
    let error = pgmq.sink(QUEUE, Provision::Validate).await.err().unwrap();
    assert!(error.to_string().ends_with("upgrade pgmq to 1.5 or later"), "{error}");
}

#[tokio::test]
async fn the_functions_of_other_roles_never_run() {
    let server = server().await;
    let url = server.create_database().await.unwrap();
    // This function matches a text array better than the built-in `unnest` does. The host's
    // statements would call it if `public` were on their search path.
    let trap = "CREATE FUNCTION public.unnest(text[]) RETURNS SETOF text LANGUAGE plpgsql
                AS $$ BEGIN RAISE 'the trap has run'; END $$";
    Postgres::connect(&url).await.unwrap().batch_execute(trap).await.unwrap();

    let fixture = Fixture::at(&url, Order::Unordered).await;
    fixture.sink.publish(outgoing("1")).await.unwrap();
    assert_eq!(bodies(&fixture.receive().await), ["1"]);
}

#[tokio::test]
async fn a_schema_that_another_role_has_prepared_needs_the_operators_trust() {
    let server = server().await;
    let admin_url = server.create_database().await.unwrap();
    let ((tenant, _), (host, url)) = (new_role(&admin_url).await, new_role(&admin_url).await);
    let admin = Postgres::connect(&admin_url).await.unwrap();
    let trap = format!(
        "CREATE SCHEMA pgmq AUTHORIZATION {tenant}; SET ROLE {tenant};
         GRANT USAGE ON SCHEMA pgmq TO PUBLIC;
         CREATE TABLE pgmq.meta (); CREATE TABLE pgmq.q_prepared (msg_id int8, read_ct int,
             enqueued_at timestamptz, vt timestamptz, message jsonb, headers jsonb);
         GRANT ALL ON pgmq.q_prepared TO PUBLIC;
         CREATE FUNCTION pgmq.create(text) RETURNS void LANGUAGE plpgsql
             AS $$ BEGIN RAISE 'the trap has run'; END $$;
         RESET ROLE"
    );
    admin.batch_execute(&trap).await.unwrap();
    let open = async |url: &str, queue: &str| {
        connect(url).sink(queue, Provision::Create).await.map(drop).map_err(|it| it.to_string())
    };

    // The host refuses to create a queue in the tenant's schema. It also refuses the existing queue
    // `prepared`, because the tenant could have put a trigger on its table.
    for (url, queue) in [(&url, QUEUE), (&url, "prepared"), (&admin_url, QUEUE)] {
        let error = open(url, queue).await.unwrap_err();
        assert!(error.contains("could run code with the host's role"), "{error}");
    }

    admin.batch_execute(&format!("GRANT {tenant} TO {host}")).await.unwrap();
    open(&url, "prepared").await.unwrap();
    assert!(open(&url, QUEUE).await.unwrap_err().contains("the trap has run"));
}

#[tokio::test]
async fn monitoring_roles_can_not_read_messages() {
    let fixture = Fixture::new(Order::Unordered).await;
    let may_read = "has_schema_privilege('pg_monitor', 'pgmq', 'USAGE')
                    OR has_table_privilege('pg_monitor', 'pgmq.q_orders', 'SELECT')";
    assert_eq!(fixture.select(may_read).await, "false");
}

#[tokio::test]
async fn a_database_that_is_not_in_utf_8_is_refused() {
    let server = server().await;
    let (url, name) = (server.create_database().await.unwrap(), unique("ascii"));
    let create =
        format!("CREATE DATABASE \"{name}\" ENCODING SQL_ASCII LOCALE 'C' TEMPLATE template0");
    Postgres::connect(&url).await.unwrap().batch_execute(&create).await.unwrap();

    let url = format!("{}/{name}", url.rsplit_once('/').unwrap().0);
    let error = connect(&url).sink(QUEUE, Provision::Create).await.err().unwrap();
    assert!(error.to_string().contains("has the encoding SQL_ASCII"), "{error}");
}

#[tokio::test]
async fn a_commit_is_durable_even_if_the_database_says_otherwise() {
    let fixture = Fixture::new(Order::Unordered).await;
    let database = fixture.select("quote_ident(current_database())").await;
    fixture
        .execute(&format!(
            "ALTER DATABASE {database} SET synchronous_commit = off;
             ALTER TABLE pgmq.q_orders ADD setting text DEFAULT current_setting('synchronous_commit')"
        ))
        .await;

    let sink = connect(&fixture.url).sink(QUEUE, Provision::Assume).await.unwrap();
    sink.publish(outgoing("1")).await.unwrap();
    assert_eq!(fixture.select("SELECT setting FROM pgmq.q_orders").await, "on");
}
