//! Tests the move from a single host's store in SQLite to a shared store in PostgreSQL.

use futures_util::future::join_all;
use pumphouse_contract::ports::Actor::Operator;
use pumphouse_contract::routing::BindingState::Done;
use pumphouse_contract::store::Change;
use pumphouse_store::Store;
use pumphouse_store::dead_letters::{EntryState, RedriveFailure, StoredLetter};
use pumphouse_store::tokens::Role;

use crate::binding_states::{BILLING, DUE, SHIPPING, load, message, save, states};
use crate::common::{HOUR, Hosts, commit, is_handled, job_lock, key, suspect};
use crate::dead_letters::{letter, set_state};
use crate::pauses::paused;
use crate::positions::record;
use crate::queues;
use crate::tokens::token;
use crate::versions::{ORDERS, deploy, get, history};
use crate::{logs, secrets, usage};

#[tokio::test]
async fn the_state_of_a_single_host_moves_to_the_shared_store_once() {
    let directory = tempfile::tempdir().unwrap();
    let single = pumphouse_sqlite::open(directory.path()).unwrap();
    let keys: Vec<_> = (0..1_500).map(|n| key(n.to_string())).collect();
    join_all(keys.iter().map(|key| commit(&single, key, Change::Mark(HOUR)))).await;
    commit(&single, &suspect("m"), Change::UnfinishedCalls(2)).await;
    single.pauses.set("orders", true, Operator).await.unwrap();
    single.pauses.set("resumed-since", true, Operator).await.unwrap();
    single.tokens.add(&token("acme/ci", Role::Deploy)).await.unwrap();
    single.tenants.record_reset("acme".into()).await.unwrap();
    let tenants = single.tenants.list().await;
    drop(single);

    let hosts = Hosts::on_postgres().await;
    let Hosts { a, b, .. } = &hosts;
    b.pauses.set("resumed-since", false, Operator).await.unwrap();
    commit(b, &key("7"), Change::Mark(HOUR)).await;
    pumphouse_sqlite::move_to(directory.path(), a).await.unwrap();

    let handled = join_all(keys.iter().map(|key| is_handled(b, key))).await;
    assert!(!handled.contains(&false));
    assert_eq!(b.keys.unfinished_calls(&suspect("m")).await, Ok(2));
    assert_eq!(paused(b).await, ["orders"]);
    assert_eq!(b.tokens.list().await.unwrap(), [token("acme/ci", Role::Deploy)]);
    assert_eq!(b.tenants.list().await, tenants);

    b.pauses.set("orders", false, Operator).await.unwrap();
    pumphouse_sqlite::move_to(directory.path(), a).await.unwrap();
    assert!(paused(b).await.is_empty(), "the next start moves nothing");
}

#[tokio::test]
async fn usage_moves_once_although_the_move_is_repeated() {
    let (directory, hosts) = (tempfile::tempdir().unwrap(), Hosts::on_postgres().await);
    let single = pumphouse_sqlite::open(directory.path()).unwrap();
    usage::add(&single, 1, 5, &[usage::row("acme", "2027-01-05", 3)]).await;
    usage::add(&hosts.b, 2, 1, &[usage::row("acme", "2027-01-05", 1)]).await;
    drop(single);

    for _ in 0..2 {
        pumphouse_sqlite::move_to(directory.path(), &hosts.a).await.unwrap();
        // As if the host had died before it moved the files away.
        for file in std::fs::read_dir(directory.path().join("moved-to-store")).unwrap() {
            let file = file.unwrap();
            std::fs::rename(file.path(), directory.path().join(file.file_name())).unwrap();
        }
    }

    assert_eq!(usage::in_january(&hosts.b).await, [("acme".to_owned(), usage::used(4))]);
}

#[tokio::test]
async fn binding_states_move_unless_the_shared_store_says_done() {
    let directory = tempfile::tempdir().unwrap();
    let single = pumphouse_sqlite::open(directory.path()).unwrap();
    let keys = Vec::from_iter((0..600).map(message));
    for (handler, state) in [(BILLING, Done), (SHIPPING, DUE)] {
        join_all(keys.iter().map(|key| save(&single, key, handler, state))).await;
    }
    drop(single);

    let hosts = Hosts::on_postgres().await;
    save(&hosts.b, &message(599), SHIPPING, Done).await;
    pumphouse_sqlite::move_to(directory.path(), &hosts.a).await.unwrap();

    let mut moved = join_all(keys.iter().map(|key| load(&hosts.b, key))).await;
    assert_eq!(moved.pop().unwrap(), states([(BILLING, Done), (SHIPPING, Done)]));
    assert!(moved.iter().all(|it| *it == states([(BILLING, Done), (SHIPPING, DUE)])));
}

#[tokio::test]
async fn versions_move_unless_the_shared_store_has_some() {
    let hosts = Hosts::on_postgres().await;
    let move_host = async |components: [&[u8]; 2]| {
        let directory = tempfile::tempdir().unwrap();
        let single = pumphouse_sqlite::open(directory.path()).unwrap();
        for component in components {
            deploy(&single, component).await;
        }

        let before = history(&single).await;
        drop(single);
        pumphouse_sqlite::move_to(directory.path(), &hosts.a).await.unwrap();
        before
    };

    let first = move_host([b"one", b"two"]).await;
    move_host([b"three", b"four"]).await;

    assert_eq!(history(&hosts.b).await, first);
    assert_eq!(get(&hosts.b, ORDERS, &first.previous().unwrap()).await, b"one");
}

#[tokio::test]
async fn the_index_moves_with_states_errors_and_messages() {
    let directory = tempfile::tempdir().unwrap();
    let single = pumphouse_sqlite::open(directory.path()).unwrap();
    let named = |name: &str| letter("acme", name, 1, "no order");
    let (index, lock) = (&single.dead_letters, job_lock(&single).await);

    index.add(&lock, None, (0..600).map(|n| named(&n.to_string())).collect()).await.unwrap();
    index.record(named("own")).await;
    index.import(vec![StoredLetter { message: None, ..named("bare").into() }]).await.unwrap();
    let failure = RedriveFailure::Handler("failed\0again".into());
    index.add_failure(&lock, named("own").entry.id, failure).await.unwrap();
    set_state(&single, &named("1"), EntryState::Resolved).await;
    set_state(&single, &named("2"), EntryState::Removed).await;
    set_state(&single, &named("3"), EntryState::Missing).await;

    let contents = async |Store { dead_letters: index, .. }: &Store| {
        let letters = ["own", "0", "1", "3", "599", "bare"].map(|name| index.get(name.into()));
        (index.page(None, None, 1_000).await.unwrap(), join_all(letters).await)
    };
    let before = contents(&single).await;
    drop((lock, single));

    let hosts = Hosts::on_postgres().await;
    pumphouse_sqlite::move_to(directory.path(), &hosts.a).await.unwrap();

    assert_eq!(contents(&hosts.b).await, before);
    let (index, lock) = (&hosts.b.dead_letters, job_lock(&hosts.b).await);
    assert_eq!(
        index.add(&lock, None, vec![named("2")]).await.unwrap()[0].state,
        EntryState::Removed
    );

    let failure = RedriveFailure::Handler("failed\0twice".into());
    index.add_failure(&lock, named("own").entry.id, failure).await.unwrap();
    let entry = index.get("own".into()).await.unwrap().unwrap().entry;
    assert_eq!((entry.redrives, entry.redrive_error.as_deref()), (2, Some("failed\0twice")));
}

#[tokio::test]
async fn a_tenant_is_erased_with_the_dead_letters_that_were_scanned_before_the_move() {
    let directory = tempfile::tempdir().unwrap();
    let single = pumphouse_sqlite::open(directory.path()).unwrap();
    let lock = job_lock(&single).await;
    for tenant in ["acme", "globex"] {
        let mut scanned = letter(tenant, tenant, 1, "moved by the broker");
        scanned.entry.handler = None;
        single.dead_letters.add(&lock, Some(tenant), vec![scanned]).await.unwrap();
    }
    drop((lock, single));

    let hosts = Hosts::on_postgres().await;
    pumphouse_sqlite::move_to(directory.path(), &hosts.a).await.unwrap();
    let index = &hosts.b.dead_letters;
    index.erase_tenant("acme".into()).await.unwrap();

    assert_eq!(index.get("acme".into()).await.unwrap(), None);
    assert!(index.get("globex".into()).await.unwrap().is_some());
}

#[tokio::test]
async fn secrets_and_log_lines_move_unless_the_shared_store_has_newer_ones() {
    let directory = tempfile::tempdir().unwrap();
    let single = pumphouse_sqlite::open(directory.path()).unwrap();
    for handler in ["acme/moved", "acme/newer"] {
        secrets::write(&single, handler, None, "single").await;
        logs::append(&single, &[handler], 7..=8).await;
    }
    drop(single);

    let hosts = Hosts::on_postgres().await;
    let Hosts { a, b, .. } = &hosts;
    secrets::write(b, "acme/newer", None, "shared").await;
    logs::append(b, &["acme/newer"], 9..=9).await;
    pumphouse_sqlite::move_to(directory.path(), a).await.unwrap();

    assert_eq!(secrets::read(b, "acme/moved").await.document, "single");
    assert_eq!(secrets::read(b, "acme/newer").await.document, "shared");
    assert_eq!(logs::read(b, "acme/moved", 0).await, [(1, 7), (2, 8)]);
    assert_eq!(logs::read(b, "acme/newer", 0).await, [(1, 9)]);
}

#[tokio::test]
async fn the_queues_move_with_their_ids_and_their_order() {
    let directory = tempfile::tempdir().unwrap();
    let single = pumphouse_sqlite::open(directory.path()).unwrap();
    for (id, subscription) in [("1", "orders"), ("2", "mails"), ("3", "orders")] {
        let (queue, message) = (queues::queue("acme", subscription), queues::message(id, 1, 5));
        assert!(single.queues.push(queue, vec![message], i64::MAX).await.unwrap());
    }
    let before = queues::read(&single, "acme").await;
    drop(single);

    let hosts = Hosts::on_postgres().await;
    pumphouse_sqlite::move_to(directory.path(), &hosts.a).await.unwrap();
    assert_eq!(queues::read(&hosts.b, "acme").await, before);
    assert!(!directory.path().join("queues.db").exists());
}

#[tokio::test]
async fn bookmarks_and_scopes_move() {
    let directory = tempfile::tempdir().unwrap();
    let single = pumphouse_sqlite::open(directory.path()).unwrap();
    single.bookmarks.save("orders".into(), "7".into()).await.unwrap();
    single.scopes.save(ORDERS, &record("renamed")).await.unwrap();
    drop(single);

    let Hosts { a, b, .. } = &Hosts::on_postgres().await;
    pumphouse_sqlite::move_to(directory.path(), a).await.unwrap();
    assert_eq!(b.bookmarks.read("orders".into()).await.unwrap().as_deref(), Some("7"));
    assert_eq!(b.scopes.list(ORDERS).await.unwrap(), [record("renamed")]);
}
