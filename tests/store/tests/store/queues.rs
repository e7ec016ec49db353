//! Tests the host's own queues.

use pumphouse_contract::ports::{UnsentKey, UnsentStore};
use pumphouse_contract::{HeaderValue, Headers, Message, Timestamp};
use pumphouse_store::Store;
use pumphouse_store::queues::{MAX_PAGE_BYTES, MAX_QUEUED_BYTES, QueueName};
use pumphouse_store::unsent::QueuedUnsent;

use crate::common::Hosts;

on_every_store![
    a_message_comes_back_as_it_was_until_its_tenant_removes_it,
    a_full_tenant_leaves_room_for_others_and_gets_room_back,
    a_page_of_large_messages_is_short,
    t_7_unsent_messages_are_kept_apart_from_dead_letters,
];

pub(crate) fn queue(tenant: &str, subscription: &str) -> QueueName {
    QueueName { tenant: tenant.into(), subscription: subscription.into() }
}

pub(crate) fn message(id: &str, at: u64, bytes: usize) -> Message {
    Message {
        id: id.into(),
        headers: Headers::from_iter([("a\0", HeaderValue::Binary(vec![0, 255].into()))]),
        content_type: Some("text/plain".into()),
        ordering_key: Some("k\0".repeat(3_000)),
        published_at: Some(Timestamp(at)),
        body: vec![0; bytes].into(),
    }
}

pub(crate) async fn read(store: &Store, tenant: &str) -> Vec<(String, Message)> {
    let page = store.queues.page(tenant.into(), 0, 100).await.unwrap();
    page.into_iter().map(|it| (it.subscription, it.message)).collect()
}

async fn depths(store: &Store) -> Vec<(String, u64, u64)> {
    let depths = store.queues.depths().await.unwrap().into_iter();
    let mut depths =
        Vec::from_iter(depths.map(|it| (it.queue.subscription, it.messages, it.oldest.0)));
    depths.sort();
    depths
}

async fn a_message_comes_back_as_it_was_until_its_tenant_removes_it(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let [one, two, three] = [message("1", 10, 0), message("2", 20, 5), message("3", 30, 5)];
    let push = async |queue, messages: &[&Message]| {
        let messages = messages.iter().copied().cloned().collect();
        assert!(a.queues.push(queue, messages, MAX_QUEUED_BYTES).await.unwrap());
    };
    push(queue("acme", "orders"), &[&one, &two]).await;
    push(queue("acme", "orders"), &[&two]).await;
    push(queue("acme", "mails"), &[&three]).await;

    let first = b.queues.page("acme".into(), 0, 2).await.unwrap();
    let rest = b.queues.page("acme".into(), first.last().unwrap().position, 2).await.unwrap();
    assert_eq!(
        Vec::from_iter(first.iter().chain(&rest).map(|it| &it.message)),
        [&one, &two, &three]
    );
    assert_eq!(depths(b).await, [("mails".into(), 1, 30), ("orders".into(), 2, 10)]);
    assert_eq!(b.queues.depths_of(vec!["acm".into(), "acme".into()]).await.unwrap().len(), 2);
    assert_eq!(b.queues.depths_of(vec!["acm".into()]).await, Ok(Vec::new()));
    assert_eq!(read(b, "acm").await, []);

    b.queues.remove("acm".into(), vec!["2".into()]).await.unwrap();
    b.queues.remove("acme".into(), vec!["1".into(), "3".into(), "none".into()]).await.unwrap();
    assert_eq!(read(a, "acme").await, [("orders".into(), two)]);
    assert_eq!(depths(a).await, [("orders".into(), 1, 20)]);
}

async fn a_full_tenant_leaves_room_for_others_and_gets_room_back(hosts: Hosts) {
    let push = async |tenant, subscription, id| {
        let messages = vec![message(id, 1, 600_000)];
        hosts.a.queues.push(queue(tenant, subscription), messages, 1_000_000).await.unwrap()
    };
    assert!(push("acme", "orders", "1").await);
    assert!(!push("acme", "mails", "2").await);
    assert!(push("globex", "invoices", "3").await);

    hosts.b.queues.remove("acme".into(), vec!["1".into()]).await.unwrap();
    assert!(push("acme", "mails", "2").await);
}

async fn a_page_of_large_messages_is_short(hosts: Hosts) {
    let large = ["1", "2"].map(|id| message(id, 1, MAX_PAGE_BYTES as usize)).into();
    hosts.a.queues.push(queue("acme", "orders"), large, MAX_QUEUED_BYTES).await.unwrap();
    assert_eq!(read(&hosts.b, "acme").await.len(), 1);
}

async fn t_7_unsent_messages_are_kept_apart_from_dead_letters(hosts: Hosts) {
    let [a, b] = [&hosts.a, &hosts.b].map(|store| QueuedUnsent(store.queues.clone()));
    let key = UnsentKey::new("acme/orders", "1", b"body");
    assert_eq!(key.id, "dbed034f499a6ae805cfe3e8ce852312372725a32d6ea89876026da664a2ce90");

    for messages in ["three", "two"] {
        a.save(&key, messages.into()).await.unwrap();
        assert_eq!(b.load(&key).await.unwrap(), Some(messages.into()));
    }
    assert_eq!(b.load(&UnsentKey::new("acme/orders", "1", b"other")).await.unwrap(), None);
    assert_eq!(read(&hosts.b, "acme").await, []);

    b.remove(&key).await.unwrap();
    assert_eq!((a.load(&key).await.unwrap(), depths(&hosts.a).await), (None, vec![]));
}
