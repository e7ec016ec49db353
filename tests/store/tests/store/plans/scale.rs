//! Tests that PostgreSQL's work doesn't grow with the number of tenants.

use pumphouse_contract::Timestamp;
use pumphouse_contract::ports::Action;
use pumphouse_store::Store;
use pumphouse_store::signups::{Release, SignupQuery};
use pumphouse_store::tokens::{Role, hash};
use pumphouse_store::usage::{UsageQuery, UsageRow};
use pumphouse_test_brokers::Postgres;

use super::{erase, events, lease, push, receive, settle, sign_up};
use crate::common::{HOUR, open};
use crate::shared::{database, execute, wait_for_count};
use crate::tokens::token;
use crate::{secrets, usage};

/// 10,000 tenants with rows in every table. Their messages are due, but they are suspended.
const FILL: &str = "
    SET search_path = pumphouse;
    CREATE TEMPORARY VIEW names AS SELECT 't' || n AS name, n FROM generate_series(1, 10000) AS n;
    SET session_replication_role = replica;
    INSERT INTO signups (name, id, plan, state, reset_id, revision, pauses, backlog, wake_at)
    SELECT name, n, 'free', 'suspended', 0, 0, '{}', 1, now() FROM names;
    INSERT INTO backlog_messages (tenant_id, queue, key, size, due_at, deliveries, envelope, body)
    SELECT n, 'events', name::bytea, 1, now(), 0, '', '' FROM names;
    INSERT INTO histories SELECT name || '/h', 1, '{}', '{}', true FROM names;
    INSERT INTO component_chunks SELECT name || '/h', '', 0, '' FROM names;
    INSERT INTO secrets SELECT name || '/h', 1, '', true FROM names;
    INSERT INTO tokens SELECT name || '/ci', 'read', name::bytea, 0, 9e12, true FROM names;
    INSERT INTO logs SELECT name || '/h', 1 FROM names;
    INSERT INTO log_lines SELECT name || '/h', 1, 1, '' FROM names;
    INSERT INTO scopes SELECT name || '/h', '', '', '' FROM names;
    INSERT INTO usage SELECT name, n, '2027-01-05', 1, 1, 1, 1, 1 FROM names;
    INSERT INTO erasures SELECT name, n FROM names;
    INSERT INTO timeline SELECT n % 60, 1, 0, 0, 0, 0, 0, 0, 0, name || '/' FROM names;
    INSERT INTO timeline_versions SELECT name || '/h', '' FROM names;
    INSERT INTO timeline_deployments (minute, handler, digest) SELECT 0, name || '/h', '' FROM names;
    ANALYZE histories, component_chunks, secrets, tokens, logs, log_lines, scopes, usage, erasures,
        timeline, timeline_versions, timeline_deployments";

/// The tables and indexes of which all statements together have read more than 1,000 rows.
const SELECT_SCANNED: &str = "
    SELECT coalesce(string_agg(name, ' '), '') FROM (
        SELECT relname, seq_tup_read FROM pg_stat_user_tables
        UNION ALL SELECT indexrelname, idx_tup_read FROM pg_stat_user_indexes
    ) AS reads (name, rows) WHERE rows > 1000";

const OTHER_CONNECTIONS: &str = "pg_stat_activity
    WHERE datname = current_database() AND pid != pg_backend_pid() AND backend_type = 'client backend'";

/// Makes the polls of a host, and the requests in the life of one tenant.
async fn serve(store: &Store, name: &str) {
    let (tenant, handler) = (sign_up(store, name).await, format!("{name}/h"));
    secrets::write(store, &handler, None, "secret").await;
    store.tokens.add(&token(&handler, Role::Read)).await.unwrap();
    store.tokens.find(vec![hash(&handler)]).await.unwrap();
    store.tokens.list_of(name.into()).await.unwrap();
    store.secrets.revisions_of(name.into()).await.unwrap();
    store.timeline.deployments(Some(name.into())).await.unwrap();

    store.versions.list().await.unwrap();
    store.secrets.revisions().await.unwrap();
    store.tokens.tenants_without_plan().await.unwrap();
    store.signups.erasures(Timestamp(1_000_000)).await.unwrap();
    store.signups.count_by_plan().await.unwrap();
    store.signups.list(SignupQuery { limit: 10, ..SignupQuery::default() }).await.unwrap();

    push(store, name, &["k:1", "k:2", "3"]).await;
    assert_eq!(lease(store, 1).await, [name]);
    store.signups.renew(1, vec![name.into()], HOUR).await.unwrap();
    store.backlogs.with_due_messages(vec![events(&tenant)]).await.unwrap();
    store.backlogs.depth(events(&tenant)).await.unwrap();
    let received = receive(store, &tenant).await;
    for (received, action) in received.iter().zip([Action::Remove, Action::Release(HOUR)]) {
        assert!(settle(store, &tenant, received, action).await);
    }
    let release = Release { retry_after: Some(HOUR), ..super::open(&tenant) };
    store.signups.release(1, release).await.unwrap();

    let row = UsageRow { tenant_id: tenant.id, ..usage::row(name, "2027-01-05", 1) };
    usage::add(store, tenant.id, 1, &[row]).await;
    let query = UsageQuery { tenants: Some(vec![name.into()]), ..usage::january() };
    store.usage.sum(query).await.unwrap();

    store.versions.erase_tenant(name).await.unwrap();
    store.logs.erase_tenant(name.into()).await.unwrap();
    store.tenants.erase_activity(name.into()).await.unwrap();
    erase(store, name).await;
}

#[tokio::test]
async fn polls_and_a_tenants_requests_read_few_rows_among_10_000_tenants() {
    let (url, _server) = database().await;
    let store = open(&url).await;
    // The connections keep the plans that they make for these two tables while those are empty.
    execute(&url, "ALTER TABLE pumphouse.signups SET (autovacuum_enabled = off)").await;
    execute(&url, "ALTER TABLE pumphouse.backlog_messages SET (autovacuum_enabled = off)").await;
    execute(&url, "VACUUM ANALYZE").await;
    for n in 0..8 {
        serve(&store, &format!("early{n}")).await;
    }

    execute(&url, FILL).await;
    serve(&store, "t5000-late").await;
    // A connection reports its statistics when it ends.
    drop(store);
    wait_for_count(&url, OTHER_CONNECTIONS, |count| count == 0).await;

    let client = Postgres::connect(&url).await.unwrap();
    assert_eq!(client.query_one(SELECT_SCANNED, &[]).await.unwrap().get::<_, &str>(0), "");
}
