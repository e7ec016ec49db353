//! Tests what `tenants.db` leaves on the disk. `tests/store` has the behaviour of both stores.

use std::path::Path;
use std::sync::Arc;

use pumphouse_contract::{Headers, Message};
use pumphouse_store::Store;
use pumphouse_store::backlogs::{Push, PushResult};
use pumphouse_store::signups::{SignupChange, SignupState};
use pumphouse_store::versions::Digest;
use rusqlite::Connection;

const PRIVATE: &str = "confidential";

async fn sign_up_and_fill(store: &Store) {
    store.signups.add("acme".into(), "free".into(), 1).await.unwrap();
    store.secrets.write("acme/orders".into(), None, PRIVATE.into()).await.unwrap();
    let digest = Digest::of(b"");
    // The second upload replaces the first.
    for _ in 0..2 {
        store.versions.put_chunk("acme/orders", &digest, 0, PRIVATE.into()).await.unwrap();
    }

    let message = Message {
        id: PRIVATE.into(),
        headers: Headers::default(),
        content_type: None,
        ordering_key: Some(PRIVATE.into()),
        published_at: None,
        body: PRIVATE.repeat(1_000).into(),
    };
    let messages = vec![("acme".to_owned(), Arc::new(message))];
    let push = Push { queue: "events".into(), messages, is_ordered: true, plans: Arc::default() };
    assert_eq!(store.backlogs.push(push).await, Ok(vec![PushResult::Added]));
}

async fn erase(store: &Store) {
    let erasing = store.signups.change("acme".into(), SignupChange::State(SignupState::Erasing));
    let tenant = erasing.await.unwrap().unwrap();
    store.signups.remove(tenant.name, tenant.id).await.unwrap();
}

fn is_readable(directory: &Path) -> bool {
    let bytes =
        ["tenants.db", "tenants.db-wal"].map(|it| std::fs::read(directory.join(it)).unwrap());
    bytes.concat().windows(PRIVATE.len()).any(|it| it == PRIVATE.as_bytes())
}

#[tokio::test]
async fn an_erased_tenant_is_not_readable_in_the_files() {
    let directory = tempfile::tempdir().unwrap();
    let store = pumphouse_sqlite::open(directory.path()).unwrap();
    sign_up_and_fill(&store).await;
    assert!(is_readable(directory.path()));

    erase(&store).await;
    assert!(!is_readable(directory.path()));
}

#[tokio::test]
async fn a_converted_file_keeps_its_tenants_and_frees_the_chunks_that_a_crash_has_left() {
    let directory = tempfile::tempdir().unwrap();
    let file = Connection::open(directory.path().join("tenants.db")).unwrap();
    file.execute_batch(include_str!("../../../../../tests/frozen/store-19/single/tenants.db.sql"))
        .unwrap();
    file.execute("INSERT INTO chunk_bytes (bytes) VALUES (x'00')", []).unwrap();

    let store = pumphouse_sqlite::open(directory.path()).unwrap();
    assert!(store.versions.list().await.unwrap().value.contains_key("acme/deployed"));
    assert!(store.secrets.revisions().await.unwrap().contains_key("acme/deployed"));
    assert_eq!(store.tokens.tenants_without_plan().await.unwrap(), ["acme"]);

    sign_up_and_fill(&store).await;
    erase(&store).await;
    assert!(!file.prepare("SELECT 1 FROM chunk_bytes").unwrap().exists([]).unwrap());
}
