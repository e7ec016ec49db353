//! Tests the keys in the stores. A host locks a message's key while it handles the message. It then
//! commits a mark (S-5), or the number of unfinished calls (C-17).

use std::time::Duration;

use futures_util::future::join_all;
use pumphouse_contract::store::{Change, CommitResult, IdHash, Key, KeyKind, KeyLock};
use pumphouse_store::Store;

use crate::common::{
    HOUR, Hosts, commit, eventually, is_busy, is_handled, key, lock, suspect, wait_for,
};

on_every_store![
    a_key_has_one_lock_at_a_time,
    an_ended_lock_commits_nothing,
    renewals_succeed_until_the_lock_ends,
    concurrent_commits_each_have_their_own_effect,
    s_5_a_message_is_a_duplicate_until_its_mark_expires,
    s_5_of_many_duplicates_on_two_hosts_one_is_handled,
    keys_differ_in_kind_scope_and_every_byte,
    c_17_unfinished_calls_are_known_to_every_host,
    p_3_a_key_keeps_its_first_id_until_that_expires,
];

async fn a_key_has_one_lock_at_a_time(hosts: Hosts) {
    let first = lock(&hosts.a, &key("m")).await;
    assert!(is_busy(&hosts.a, &key("m")).await);
    assert!(is_busy(&hosts.b, &key("m")).await);

    drop(first);
    hosts.a.keys.flush().await;
    assert!(!is_busy(&hosts.b, &key("m")).await);
}

async fn an_ended_lock_commits_nothing(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    for (key, change) in
        [(key("m"), Change::Mark(HOUR)), (suspect("m"), Change::UnfinishedCalls(1))]
    {
        let ended = KeyLock::new(key.clone(), lock(a, &key).await.token(), || {});
        let current = lock(b, &key).await;

        assert_eq!(a.keys.commit(&ended, change).await, Ok(CommitResult::LockLost));
        assert_eq!(b.keys.unfinished_calls(&key).await, Ok(0));
        assert!(is_busy(a, &key).await);
        assert_eq!(b.keys.commit(&current, change).await, Ok(CommitResult::Stored));
    }
}

/// Sends the commits concurrently, so that the store writes them in one statement.
async fn renewals_succeed_until_the_lock_ends(hosts: Hosts) {
    let held = lock(&hosts.a, &key("m")).await;
    let commit = async |change| hosts.a.keys.commit(&held, change).await.unwrap();

    assert_eq!(join_all([Change::Renew; 3].map(commit)).await, [CommitResult::Stored; 3]);
    assert!(is_busy(&hosts.b, &key("m")).await);

    let results = join_all([Change::Renew, Change::Mark(HOUR)].map(commit)).await;
    assert_eq!(results, [CommitResult::Stored; 2]);
    assert_eq!(commit(Change::Renew).await, CommitResult::LockLost);
    assert!(is_handled(&hosts.b, &key("m")).await);
}

async fn concurrent_commits_each_have_their_own_effect(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let (long, short, renewed) = (key("long"), key("short"), key("renewed"));
    let ended = KeyLock::new(long.clone(), lock(a, &long).await.token(), || {});
    let (for_long, for_short) = (lock(a, &long).await, lock(a, &short).await);
    let for_renewed = lock(a, &renewed).await;

    let commits = [
        (&ended, Change::Mark(HOUR)),
        (&for_long, Change::Mark(HOUR)),
        (&for_short, Change::Mark(Duration::from_millis(100))),
        (&for_renewed, Change::Renew),
    ];
    let results = join_all(commits.map(|(lock, change)| a.keys.commit(lock, change))).await;

    let stored = CommitResult::Stored;
    assert_eq!(results, [CommitResult::LockLost, stored, stored, stored].map(Ok));
    eventually("the short mark expires", async || wait_for(b, &short).await).await;
    assert!(is_handled(b, &long).await);
    assert!(is_busy(b, &renewed).await);
}

async fn s_5_a_message_is_a_duplicate_until_its_mark_expires(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let held = lock(a, &key("long")).await;
    let mark = Change::Mark(Duration::MAX);
    assert_eq!(a.keys.commit(&held, mark).await, Ok(CommitResult::Stored));
    assert_eq!(a.keys.commit(&held, mark).await, Ok(CommitResult::LockLost), "only once");
    drop(held);

    commit(a, &key("short"), Change::Mark(Duration::from_millis(100))).await;
    eventually("the mark expires", async || wait_for(b, &key("short")).await).await;
    assert!(is_handled(b, &key("long")).await);
}

/// The hosts lock the keys in opposite orders. They would deadlock if the store didn't take its row
/// locks in a fixed order.
async fn s_5_of_many_duplicates_on_two_hosts_one_is_handled(hosts: Hosts) {
    const KEYS: usize = 500;
    let handle = async |store: &Store, n: usize| {
        let lock = wait_for(store, &key(n.to_string())).await?;
        assert_eq!(store.keys.commit(&lock, Change::Mark(HOUR)).await, Ok(CommitResult::Stored));
        Some(n)
    };

    let on_a = (0..2 * KEYS).map(|n| handle(&hosts.a, n / 2));
    let on_b = (0..KEYS).rev().map(|n| handle(&hosts.b, n));
    let (on_a, on_b) = tokio::join!(join_all(on_a), join_all(on_b));

    let mut handled: Vec<_> = on_a.into_iter().chain(on_b).flatten().collect();
    handled.sort_unstable();
    assert_eq!(handled, Vec::from_iter(0..KEYS));
}

async fn keys_differ_in_kind_scope_and_every_byte(hosts: Hosts) {
    let long = "m".repeat(100_000);
    let names = ["m-1", "", "M-1", "m-1 ", "'; DROP TABLE marks; --", "m\u{0}1", "ключ", &long];
    let in_scope = |scope: &str, name| Key { scope: scope.into(), ..key(name) };
    let scopes =
        [in_scope("umbra/orders/umbra/orders", "m-1"), in_scope("a", "bc"), in_scope("ab", "c")];

    for key in names.map(key).into_iter().chain(scopes) {
        commit(&hosts.a, &key, Change::Mark(HOUR)).await;
        assert!(is_handled(&hosts.b, &key).await);
    }
    for kind in [KeyKind::Suspect, KeyKind::Destination] {
        assert!(!is_handled(&hosts.b, &Key { kind, ..key("m-1") }).await);
    }
}

async fn c_17_unfinished_calls_are_known_to_every_host(hosts: Hosts) {
    for calls in [1, 1, 2, 0] {
        commit(&hosts.a, &suspect("m-1"), Change::UnfinishedCalls(calls)).await;
        assert_eq!(hosts.b.keys.unfinished_calls(&suspect("m-1")).await, Ok(calls));
        assert_eq!(hosts.b.keys.unfinished_calls(&suspect("m-2")).await, Ok(0));
    }
}

async fn p_3_a_key_keeps_its_first_id_until_that_expires(hosts: Hosts) {
    let first_id = async |store: &Store, name, id, ttl| {
        store.keys.first_id(&key(name), IdHash(id), ttl).await.unwrap().0
    };
    let Hosts { a, b, .. } = &hosts;

    let short = Duration::from_millis(100);
    assert_eq!(tokio::join!(first_id(a, "m", 1, HOUR), first_id(a, "n", 2, short)), (1, 2));
    eventually("expiry", async || (first_id(b, "n", 3, HOUR).await == 3).then_some(())).await;
    assert_eq!(tokio::join!(first_id(b, "m", 4, HOUR), first_id(b, "n", 5, HOUR)), (1, 3));
}
