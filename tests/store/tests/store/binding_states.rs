//! Tests how the stores track the progress of a message that has several handlers (C-20).

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use pumphouse_contract::Message;
use pumphouse_contract::routing::BindingState::{self, Done, DueIn};
use pumphouse_contract::routing::MessageKey;
use pumphouse_store::Store;

use crate::common::{HOUR, Hosts, eventually};

const ORDERS: &str = "acme/orders";
pub(crate) const BILLING: &str = "acme/billing";
pub(crate) const SHIPPING: &str = "acme/shipping";
pub(crate) const DUE: BindingState = DueIn(Duration::ZERO);

on_every_store!(
    c_20_a_state_belongs_to_one_handler_message_and_subscription,
    c_20_the_last_delay_counts_down_and_never_replaces_done,
    c_20_competing_hosts_save_and_forget_the_same_messages,
    a_scope_lists_its_handlers_until_their_messages_are_forgotten,
);

pub(crate) fn message(number: u32) -> MessageKey {
    MessageKey::new(ORDERS.into(), &number.to_string(), &Message::default())
}

pub(crate) async fn save(store: &Store, key: &MessageKey, handler: &str, state: BindingState) {
    store.binding_states.save(key, handler, state).await.unwrap();
}

pub(crate) async fn load(store: &Store, key: &MessageKey) -> BTreeMap<String, BindingState> {
    store.binding_states.load(key).await.unwrap()
}

pub(crate) fn states<const N: usize>(
    states: [(&str, BindingState); N],
) -> BTreeMap<String, BindingState> {
    states.map(|(handler, state)| (handler.to_owned(), state)).into()
}

pub(crate) async fn handlers(store: &Store) -> Vec<String> {
    store.binding_states.handlers(ORDERS).await.unwrap()
}

async fn c_20_a_state_belongs_to_one_handler_message_and_subscription(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let elsewhere = MessageKey { scope: "acme/returns".into(), ..message(1) };
    save(a, &message(1), BILLING, Done).await;
    save(b, &message(1), SHIPPING, DUE).await;
    save(a, &elsewhere, BILLING, DUE).await;

    let keys = [message(1), message(2), elsewhere, message(1)];
    let both = states([(BILLING, Done), (SHIPPING, DUE)]);
    let expected = [both.clone(), states([]), states([(BILLING, DUE)]), both];
    assert_eq!(join_all(keys.iter().map(|key| load(b, key))).await, expected);
}

async fn c_20_the_last_delay_counts_down_and_never_replaces_done(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let key = message(1);
    let billing = async || load(b, &key).await.remove(BILLING).unwrap();
    // Saves two states concurrently, so that the store writes them in one statement or transaction.
    let save_all = |states: [_; 2]| join_all(states.map(|state| save(a, &key, BILLING, state)));

    save(a, &key, BILLING, DueIn(Duration::MAX)).await;
    assert!(matches!(billing().await, DueIn(rest) if rest > 24 * HOUR));
    save_all([DUE, DueIn(HOUR)]).await;
    assert!(matches!(billing().await, DueIn(rest) if rest > HOUR / 2 && rest <= HOUR));
    save(a, &key, BILLING, DueIn(Duration::from_millis(50))).await;
    eventually("it is due", async || (billing().await == DUE).then_some(())).await;

    save_all([Done, DueIn(HOUR)]).await;
    save(b, &key, BILLING, DueIn(HOUR)).await;
    assert_eq!(billing().await, Done);
}

/// The hosts write the same messages in opposite orders, which could deadlock them.
async fn c_20_competing_hosts_save_and_forget_the_same_messages(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let forward = Vec::from_iter((0..1_000).map(message));
    let backward = Vec::from_iter(forward.iter().rev().cloned());
    let save_all = async |store, keys: &[MessageKey], handler, state| {
        join_all(keys.iter().map(|key| save(store, key, handler, state))).await;
    };
    let forget_all = |store: &Store| {
        for key in &forward {
            store.binding_states.forget(key.clone());
        }
    };

    for handler in [BILLING, SHIPPING] {
        tokio::join!(save_all(a, &forward, handler, Done), save_all(b, &backward, handler, DUE));
    }
    let done = states([(BILLING, Done), (SHIPPING, Done)]);
    assert!(join_all(forward.iter().map(|key| load(b, key))).await.iter().all(|it| *it == done));

    forget_all(a);
    save_all(b, &backward, BILLING, Done).await;
    forget_all(a);
    forget_all(b);
    eventually("all are forgotten", async || handlers(a).await.is_empty().then_some(())).await;
}

async fn a_scope_lists_its_handlers_until_their_messages_are_forgotten(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let elsewhere = MessageKey { scope: "acme/returns".into(), ..message(1) };
    save(a, &message(1), BILLING, Done).await;
    save(a, &message(1), SHIPPING, DueIn(HOUR)).await;
    save(a, &message(2), BILLING, Done).await;
    save(a, &elsewhere, "acme/refunds", Done).await;

    let scopes = [ORDERS, "acme/order", "acme/returns"];
    let list = async |scope| b.binding_states.handlers(scope).await.unwrap();
    let expected = [vec![BILLING, SHIPPING], vec![], vec!["acme/refunds"]];
    assert_eq!(join_all(scopes.map(list)).await, expected);

    a.binding_states.forget(message(1));
    eventually("it is forgotten", async || load(b, &message(1)).await.is_empty().then_some(()))
        .await;
    assert_eq!(join_all(scopes.map(list)).await, [vec![BILLING], vec![], vec!["acme/refunds"]]);
}
