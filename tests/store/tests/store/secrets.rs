//! Tests how the stores keep the secrets that tenants set. All secrets of a handler are one
//! document, with a revision.

use futures_util::future::join_all;
use pumphouse_store::Store;
use pumphouse_store::secrets::StoredSecrets;

use crate::common::Hosts;

on_every_store![
    every_write_gives_only_its_handler_a_new_revision,
    only_one_of_several_concurrent_writes_succeeds,
];

pub(crate) async fn write(store: &Store, handler: &str, revision: Option<i64>, text: &str) -> bool {
    store.secrets.write(handler.into(), revision, text.into()).await.unwrap()
}

pub(crate) async fn read(store: &Store, handler: &str) -> StoredSecrets {
    let mut found = store.secrets.read(vec![handler.into(), "acme/none".into()]).await.unwrap();
    assert_eq!(found.len(), 1, "{found:?}");
    found.remove(0)
}

async fn every_write_gives_only_its_handler_a_new_revision(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    assert!(write(a, "acme/orders", None, "first").await);
    assert!(write(a, "beta/orders", None, "other").await);
    let (first, other) = (read(b, "acme/orders").await, read(b, "beta/orders").await);

    assert!(write(a, "acme/orders", Some(first.revision), "second").await);
    let second = read(b, "acme/orders").await;
    assert_eq!([&first, &second, &other].map(|it| &*it.document), ["first", "second", "other"]);
    assert_ne!(second.revision, first.revision);

    let expected = [second, other].map(|it| (it.handler, it.revision));
    assert_eq!(b.secrets.revisions().await, Ok(expected.into()));
}

async fn only_one_of_several_concurrent_writes_succeeds(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let writers = [(a, "one"), (b, "two"), (a, "three"), (b, "four")];

    // The first round adds the document, and the second one replaces it.
    let mut revision = None;
    for _ in 0..2 {
        let writes = writers.map(|(store, text)| write(store, "acme/orders", revision, text));
        let results = join_all(writes).await;
        let winners = writers.iter().zip(results).filter(|(_, is_written)| *is_written);
        let winners: Vec<&str> = winners.map(|((_, text), _)| *text).collect();

        let stored = read(a, "acme/orders").await;
        assert_eq!(winners, [stored.document.as_str()]);
        revision = Some(stored.revision);
    }
}
