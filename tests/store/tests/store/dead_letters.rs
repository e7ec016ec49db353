//! Tests the index in which the stores keep track of dead letters.
//!
//! A host records an entry when it rejects a message, and a redrive job adds the entries that it
//! reads from a destination.

use futures_util::future::{join, join_all};
use pumphouse_contract::copy::names::{HISTORY, RESERVED};
use pumphouse_contract::store::KeyLock;
use pumphouse_contract::{HeaderValue, Message, RejectionCause, Timestamp};
use pumphouse_sqlite::SqliteIndex;
use pumphouse_store::Store;
use pumphouse_store::dead_letters::EntryState::{Missing, Removed, Resolved, Waiting};
use pumphouse_store::dead_letters::{
    DeadLetter, Entry, EntryState, Filter, Index, LOCK_LOST, MAX_GROUPS, MAX_RECORDED_BYTES, Owner,
    Query, RedriveFailure, Stored, StoredLetter, stored_size,
};
use pumphouse_test_brokers::Postgres;

use crate::common::{Hosts, eventually, job_lock, open};
use crate::shared::{database, execute};

on_every_store!(
    a_rejection_is_visible_with_all_its_bytes,
    huge_fields_stay_out_of_lists_and_whole_in_their_messages,
    a_missing_entry_keeps_its_message_and_returns_but_a_resolved_one_does_not,
    pages_are_sorted_by_time_and_continue_after_a_removed_entry,
    a_page_can_have_only_one_destination,
    lists_and_groups_have_what_the_filter_matches,
    duplicates_can_be_selected,
    a_search_reads_messages_in_pages_of_a_limited_size,
    several_dead_letters_come_in_the_order_of_their_ids,
    the_sizes_of_messages_come_in_the_order_of_their_ids,
    t_7_a_commit_is_stored_and_no_text_can_forge_it,
    an_owner_has_only_its_own_and_the_unnamed_entries_of_its_destinations,
    a_summary_has_the_causes_times_and_counts,
    only_the_largest_groups_are_read_but_all_are_counted,
    a_group_of_faults_shows_only_their_own_text,
    an_import_keeps_the_most_advanced_state,
    hosts_change_the_same_entries_in_opposite_orders,
    a_destination_is_leased_until_it_is_released,
);

const DESTINATION: &str = "sqs dead";

/// A dead letter of the handler `TENANT/work`. Its message id is `name`.
pub(crate) fn letter(tenant: &str, name: &str, at: u64, error: &str) -> DeadLetter {
    let headers = [
        ("rejectionReason", "DeliveryError".to_owned()),
        ("rejectionMessage", error.to_owned()),
        ("rejectedBy", format!("{tenant}-orders/{tenant}/work@0123")),
        ("originalMessageId", name.to_owned()),
    ];
    let headers = headers.into_iter().collect();
    let message = Message { id: name.to_owned(), headers, ..Message::default() };
    DeadLetter::new(DESTINATION, message, Timestamp(at))
}

fn plain(name: &str, at: u64) -> DeadLetter {
    letter("acme", name, at, "no order")
}

pub(crate) fn with_body(tenant: &str, number: usize, bytes: usize) -> DeadLetter {
    let mut letter = letter(tenant, &format!("{tenant}-{number}"), 1, "too large");
    letter.message.body = vec![b'x'; bytes].into();
    letter
}

fn query(filter: Filter) -> Query {
    Query { filter, configured: vec![DESTINATION.to_owned()] }
}

fn names(entries: &[Entry]) -> String {
    entries.iter().map(|entry| entry.message_id.as_str()).collect()
}

async fn add(store: &Store, letters: Vec<DeadLetter>) -> Vec<Entry> {
    store.dead_letters.add(&job_lock(store).await, None, letters).await.unwrap()
}

pub(crate) async fn set_state(store: &Store, letter: &DeadLetter, state: EntryState) {
    let lock = job_lock(store).await;
    store.dead_letters.set_state(&lock, vec![letter.entry.id.clone()], state).await.unwrap();
}

async fn has(index: &dyn Index, name: &str) -> bool {
    index.get(name.to_owned()).await.unwrap().is_some()
}

async fn a_rejection_is_visible_with_all_its_bytes(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    // A long text with awkward characters, too irregular for the database to compress.
    let odd = (1..3_000_u32).filter_map(|n| char::from_u32(n.wrapping_mul(2_654_435_761) >> 16));
    let odd = format!("\0'\\{}", String::from_iter(odd));
    let mut message = letter("acme", &odd, 1, &odd).message;
    message.headers.set("rejectedBy", format!("{odd}/acme/work@0123"));
    message.headers.set("bin\0ary", HeaderValue::Binary(vec![0, 0xff].into()));
    message.content_type = Some(odd.clone());
    message.ordering_key = Some(odd);
    message.published_at = Some(Timestamp(7));
    message.body = vec![0, 0xfe].into();
    let mut letter = DeadLetter::new(DESTINATION, message, Timestamp(9));
    letter.entry.handler = Some("acme/work".to_owned());
    letter.entry.subscription = Some(letter.entry.error.clone());
    letter.entry.attempts = Some(u32::MAX);

    a.dead_letters.record(letter.clone()).await;

    let ids = Some([letter.entry.message_id.clone()].into());
    let filter = Filter { ids, text: Some("\0'\\".into()), ..Filter::default() };
    let listed = a.dead_letters.list(query(filter), None, 10).await.unwrap();
    assert_eq!(listed, std::slice::from_ref(&letter.entry));
    let found = b.dead_letters.get(letter.entry.message_id.clone()).await.unwrap();
    assert_eq!(found, Some(DeadLetter { is_own: true, ..letter }));
}

async fn huge_fields_stay_out_of_lists_and_whole_in_their_messages(hosts: Hosts) {
    let letters = ["a", "b"].map(|end| {
        let huge = "x".repeat(50_000) + end;
        let message = Message {
            id: huge.clone(),
            headers: RESERVED.iter().chain(&HISTORY).map(|name| (*name, huge.clone())).collect(),
            content_type: Some(huge.clone()),
            ordering_key: Some(huge.clone()),
            published_at: None,
            body: huge.into(),
        };
        assert!(stored_size(&message) > 50_000 * (message.headers.len() as i64 + 4));
        DeadLetter::new(DESTINATION, message, Timestamp(1))
    });
    add(&hosts.a, letters.to_vec()).await;

    let index = &hosts.b.dead_letters;
    let listed = index.list(query(Filter::default()), None, 10).await.unwrap();
    assert!(format!("{listed:?}").len() < 25_000);
    assert_ne!(listed.first().unwrap().ordering_key, listed.last().unwrap().ordering_key);
    for letter in letters {
        assert!(index.get(letter.entry.id.clone()).await.unwrap() == Some(letter));
    }
}

async fn t_7_a_commit_is_stored_and_no_text_can_forge_it(hosts: Hosts) {
    let id = add(&hosts.a, vec![plain("a", 1)]).await.remove(0).id;
    let (index, lock) = (&hosts.a.dead_letters, job_lock(&hosts.a).await);
    let text = RejectionCause::Committed("refused".into()).to_string();

    for (failure, is_committed) in [
        (RedriveFailure::Handler(text), false),
        (RedriveFailure::Committed("refused".into()), true),
        (RedriveFailure::Handler("a later failure".into()), true),
    ] {
        index.add_failure(&lock, id.clone(), failure).await.unwrap();
        let letter = index.get(id.clone()).await.unwrap().unwrap();
        assert_eq!(letter.entry.is_committed, is_committed);
    }
}

async fn several_dead_letters_come_in_the_order_of_their_ids(hosts: Hosts) {
    let entries = add(&hosts.a, vec![plain("a", 1), plain("b", 2)]).await;
    let (a, b) = (entries[0].id.as_str(), entries[1].id.as_str());

    let ids = [b, "unknown", "a", b].map(str::to_owned);
    let letters = hosts.a.dead_letters.get_each(ids.into()).await.unwrap();
    let found = Vec::from_iter(letters.iter().map(|letter| Some(&*letter.as_ref()?.entry.id)));
    assert_eq!(found, [Some(b), None, Some(a), Some(b)]);
}

async fn duplicates_can_be_selected(hosts: Hosts) {
    let letters = vec![plain("a", 1), plain("b", 2), plain("c", 3)];
    let entries = add(&hosts.a, letters).await;
    let (index, lock) = (&hosts.a.dead_letters, job_lock(&hosts.a).await);
    let failures = [RedriveFailure::Duplicate, RedriveFailure::Handler("duplicate".into())];
    for (entry, failure) in entries.iter().zip(failures) {
        index.add_failure(&lock, entry.id.clone(), failure).await.unwrap();
    }

    let duplicates = query(Filter { duplicates: true, ..Filter::default() });
    let listed = index.list(duplicates.clone(), None, 10).await.unwrap();
    assert_eq!(Vec::from_iter(listed.iter().map(|it| &it.message_id)), ["a"]);
    assert_eq!(index.groups(duplicates).await.unwrap().remove(0).count, 1);
}

async fn a_missing_entry_keeps_its_message_and_returns_but_a_resolved_one_does_not(hosts: Hosts) {
    let (lost, done) = (plain("a", 1), plain("b", 1));
    for (letter, state) in [(&lost, Missing), (&done, Resolved)] {
        hosts.a.dead_letters.record(letter.clone()).await;
        set_state(&hosts.a, letter, state).await;
    }
    let index = &hosts.b.dead_letters;
    let missing = index.get("a".into()).await.unwrap().unwrap();
    assert_eq!((missing.entry.state, &missing.message), (Missing, &lost.message));

    let added = add(&hosts.b, vec![lost.clone(), done.clone(), lost.clone()]).await;
    assert_eq!(Vec::from_iter(added.iter().map(|it| it.state)), [Waiting, Resolved, Waiting]);
    let own = DeadLetter { is_own: true, ..lost.clone() };
    assert_eq!(index.get("a".into()).await, Ok(Some(own)));

    let ids = vec![lost.entry.id, done.entry.id];
    assert_eq!(index.stored(ids.clone()).await.unwrap(), [Stored::Message, Stored::Entry]);
    index.forget(&job_lock(&hosts.b).await, ids.clone()).await.unwrap();
    assert_eq!(index.stored(ids).await.unwrap(), [Stored::Nothing; 2]);
}

async fn pages_are_sorted_by_time_and_continue_after_a_removed_entry(hosts: Hosts) {
    let letters = [("b", 2), ("c", 2), ("d", 2), ("e", 2), ("a", 1)];
    add(&hosts.a, letters.map(|(name, at)| plain(name, at)).to_vec()).await;

    let index = &hosts.b.dead_letters;
    let (mut after, mut order) = (None, String::new());
    while let Some(entry) = index.page(None, after.clone(), 1).await.unwrap().pop() {
        let listed = index.list(query(Filter::default()), after, 1).await.unwrap();
        assert_eq!(names(&listed), entry.message_id);

        order += &entry.message_id;
        if entry.message_id == "b" {
            set_state(&hosts.a, &plain("b", 2), Removed).await;
        }
        after = Some(entry.id);
    }
    assert_eq!(order, "abcde");

    let removed = add(&hosts.b, vec![plain("b", 2)]).await.pop().unwrap();
    assert_eq!((removed.state, &*removed.error), (Removed, ""), "an error may quote the message");
}

async fn a_page_can_have_only_one_destination(hosts: Hosts) {
    add_examples(&hosts.a).await;

    for (destination, expected) in [(DESTINATION, "abcdeg"), ("sqs former", "f"), ("other", "")] {
        let page = hosts.b.dead_letters.page(Some(destination.into()), None, 10).await.unwrap();
        assert_eq!(names(&page), expected);
    }
}

/// Adds eight entries. `a` to `d` are waiting, `e` is missing, `g` is resolved and `h` is removed.
/// `f` belongs to a destination that is no longer configured.
async fn add_examples(store: &Store) {
    let mut unacceptable = letter("beta", "d", 4, "no order 1 in shop 7");
    unacceptable.entry.reason = Some("unacceptable".into());
    let letters = vec![
        letter("acme", "a", 1, "no order 1 in shop 7"),
        letter("acme", "b", 2, "no order 2 in shop 7"),
        letter("acme", "c", 3, "no order 1 in shop 7"),
        unacceptable,
        plain("e", 5),
        DeadLetter::new("sqs former", plain("f", 6).message, Timestamp(6)),
        plain("g", 7),
        plain("h", 8),
    ];
    add(store, letters).await;
    for (name, state) in [("e", Missing), ("g", Resolved), ("h", Removed)] {
        set_state(store, &plain(name, 0), state).await;
    }
}

async fn lists_and_groups_have_what_the_filter_matches(hosts: Hosts) {
    add_examples(&hosts.a).await;
    let (all, text) = (Filter::default, |text: &str| Some(text.to_owned()));
    let group = letter("acme", "", 0, "no order 3 in shop 8").entry.group_id();
    let ids = ["b".to_owned(), plain("d", 0).entry.id, "e".to_owned(), "g".to_owned()];

    for (filter, expected) in [
        (all(), "abcd"),
        (Filter { missing: true, ..all() }, "ef"),
        (Filter { ids: Some(ids.clone().into()), ..all() }, "bd"),
        (Filter { ids: Some(ids.into()), missing: true, ..all() }, "e"),
        (Filter { ids: Some([].into()), ..all() }, ""),
        (Filter { group: Some(group), ..all() }, "abc"),
        (Filter { subscription: text("beta-orders"), ..all() }, "d"),
        (Filter { handler: text("acme/work"), ..all() }, "abc"),
        (Filter { reason: text("unacceptable"), ..all() }, "d"),
        (Filter { text: text("order 1"), ..all() }, "acd"),
        (Filter { text: text("Order"), ..all() }, ""),
        (Filter { text: text("%"), ..all() }, ""),
        (Filter { since: Some(Timestamp(2)), until: Some(Timestamp(3)), ..all() }, "bc"),
    ] {
        let index = &hosts.b.dead_letters;
        let listed = index.list(query(filter.clone()), None, usize::MAX).await.unwrap();
        let groups = index.groups(query(filter.clone())).await.unwrap();
        let total: u64 = groups.iter().map(|group| group.count).sum();
        assert_eq!((&*names(&listed), total), (expected, expected.len() as u64), "{filter:?}");
    }
}

async fn an_owner_has_only_its_own_and_the_unnamed_entries_of_its_destinations(hosts: Hosts) {
    let unnamed = |destination, id: &str| {
        DeadLetter::new(destination, Message { id: id.into(), ..Message::default() }, Timestamp(2))
    };
    let letters = vec![
        letter("acme", "a", 1, "own"),
        unnamed(DESTINATION, "b"),
        letter("acme2", "c", 3, "from the time when both tenants used it"),
        unnamed("sqs removed", "d"),
    ];
    let index = &hosts.a.dead_letters;
    let entries = index.add(&job_lock(&hosts.a).await, None, letters).await.unwrap();

    let owner = Owner { tenant: "acme".into(), destinations: vec![DESTINATION.into()] };
    let filter = Filter { owner: Some(owner), ..Filter::default() };
    assert_eq!(names(&index.list(query(filter.clone()), None, 10).await.unwrap()), "ab");
    assert_eq!(index.groups(query(filter.clone())).await.unwrap().len(), 2);
    assert_eq!(entries.iter().filter(|entry| filter.matches(entry)).count(), 2);

    let missing = Filter { missing: true, ..filter };
    assert_eq!(index.list(query(missing), None, 10).await.unwrap(), []);
}

async fn a_search_reads_messages_in_pages_of_a_limited_size(hosts: Hosts) {
    let sizes = [0, 5 << 20, 5 << 20, 7];
    let letters = Vec::from_iter((0..).zip(sizes).map(|(it, bytes)| with_body("acme", it, bytes)));
    let ids = Vec::from_iter(add(&hosts.a, letters).await.into_iter().map(|entry| entry.id));
    let index = &hosts.b.dead_letters;

    for (after, expected) in [(None, &sizes[..3]), (Some(ids[2].clone()), &sizes[3..])] {
        let page = index.list_with_messages(query(Filter::default()), after).await.unwrap();
        assert_eq!(Vec::from_iter(page.into_iter().map(|it| it.1.unwrap().body.len())), expected);
    }
    let starts = index.body_starts(ids.clone()).await.unwrap();
    assert_eq!(Vec::from_iter(ids.iter().map(|id| starts[id].len())), [0, 120, 120, 7]);
}

async fn the_sizes_of_messages_come_in_the_order_of_their_ids(hosts: Hosts) {
    let (small, large) = (with_body("acme", 0, 10), with_body("acme", 1, 9_000));
    let ids = vec![large.entry.id.clone(), "unknown".into(), small.entry.id.clone()];
    let expected = [stored_size(&large.message) as usize, 0, stored_size(&small.message) as usize];
    add(&hosts.a, vec![small, large]).await;

    assert_eq!(hosts.b.dead_letters.message_sizes(ids).await.unwrap(), expected);
}

async fn a_group_of_faults_shows_only_their_own_text(hosts: Hosts) {
    let mut letters = Vec::new();
    for (name, error, offset) in [("a", "failed: order 1", 8), ("b", "failed again: order 2", 14)] {
        let mut fault = letter("acme", name, 1, error);
        fault.entry.fault_offset = Some(offset);
        letters.push(fault);
    }
    add(&hosts.a, letters).await;

    let index = &hosts.b.dead_letters;
    let entries = index.list(query(Filter::default()), None, 10).await.unwrap();
    assert_eq!(Vec::from_iter(entries.iter().map(Entry::cause)), ["order 1", "order 2"]);
    let groups = index.groups(query(Filter::default())).await.unwrap();
    assert_eq!(Vec::from_iter(groups.iter().map(|group| &*group.cause)), ["order *"]);
}

async fn only_the_largest_groups_are_read_but_all_are_counted(hosts: Hosts) {
    let single = |number| letter(&format!("t{number}"), &format!("m{number}"), 1, "no order");
    let letters = (0..MAX_GROUPS + 5).map(single).chain([plain("a", 2), plain("b", 2)]);
    add(&hosts.a, letters.collect()).await;
    let index = &hosts.b.dead_letters;

    let groups = index.groups(query(Filter::default())).await.unwrap();
    assert_eq!((groups.len(), groups.first().unwrap().count), (MAX_GROUPS, 2));
    let counts = index.count_matches(query(Filter::default())).await.unwrap();
    assert_eq!(counts, [(DESTINATION.to_owned(), MAX_GROUPS as u64 + 7)].into());
}

async fn a_summary_has_the_causes_times_and_counts(hosts: Hosts) {
    add_examples(&hosts.a).await;
    let index = &hosts.b.dead_letters;

    let groups = index.groups(query(Filter::default())).await.unwrap();
    let rows = groups.iter().map(|it| {
        (it.count, it.handler.as_deref(), &*it.destination, &*it.cause, it.first.0, it.last.0)
    });
    let expected = [
        (3, Some("acme/work"), DESTINATION, "no order * in shop 7", 1, 3),
        (1, Some("beta/work"), DESTINATION, "no order 1 in shop 7", 4, 4),
    ];
    assert_eq!(Vec::from_iter(rows), expected);

    let mut counts = index.counts().await.unwrap();
    counts.sort_by_key(|it| it.oldest);
    let rows = counts.iter().map(|it| (&*it.destination, it.state, it.count, it.oldest.0));
    let expected = [
        (DESTINATION, Waiting, 4, 1),
        (DESTINATION, Missing, 1, 5),
        ("sqs former", Waiting, 1, 6),
        (DESTINATION, Resolved, 1, 7),
    ];
    assert_eq!(Vec::from_iter(rows), expected);
    assert_eq!(index.counts_of(vec!["sqs former".into()]).await.unwrap(), counts[2..3]);
}

async fn an_import_keeps_the_most_advanced_state(hosts: Hosts) {
    let lock = job_lock(&hosts.a).await;
    for (one, other, expected) in [
        (Missing, Missing, Missing),
        (Missing, Waiting, Waiting),
        (Waiting, Resolved, Resolved),
        (Missing, Removed, Removed),
    ] {
        for states in [[one, other], [other, one]] {
            let letter = plain(&format!("{states:?}"), 1);
            hosts.a.dead_letters.forget(&lock, vec![letter.entry.id.clone()]).await.unwrap();
            for (store, state) in [&hosts.a, &hosts.b].into_iter().zip(states) {
                let mut stored = StoredLetter::from(letter.clone());
                stored.entry.state = state;
                store.dead_letters.import(vec![stored]).await.unwrap();
            }

            let index = &hosts.a.dead_letters;
            let state = match index.get(letter.entry.id.clone()).await.unwrap() {
                Some(found) => found.entry.state,
                None => add(&hosts.a, vec![letter]).await.pop().unwrap().state,
            };
            assert_eq!(state, expected, "{states:?}");
        }
    }
}

async fn hosts_change_the_same_entries_in_opposite_orders(hosts: Hosts) {
    let own = |n| DeadLetter { is_own: true, ..with_body(&format!("t{}", n % 7), n, 1) };
    let change = async |store: &Store, letters: Vec<DeadLetter>| {
        let (index, lock) = (&store.dead_letters, job_lock(store).await);
        for part in letters.chunks(100).cycle().take(10) {
            let ids: Vec<_> = part.iter().map(|letter| letter.entry.id.clone()).collect();
            index.import(part.iter().cloned().map(Into::into).collect()).await.unwrap();
            index.set_state(&lock, ids.clone(), Resolved).await.unwrap();
            index.forget(&lock, ids).await.unwrap();
        }
    };

    // The hosts have all tenants in common, and half of the entries.
    let forward = (0..200).map(own).collect();
    let backward = (0..100).rev().chain(200..300).map(own).collect();
    join(change(&hosts.a, forward), change(&hosts.b, backward)).await;
    assert_eq!(hosts.a.dead_letters.counts().await, Ok(Vec::new()));
}

async fn a_destination_is_leased_until_it_is_released(hosts: Hosts) {
    let (index, lock) = (&hosts.a.dead_letters, job_lock(&hosts.a).await);
    for (is_leased, before) in [(true, false), (true, true), (false, true), (false, false)] {
        assert_eq!(index.set_leased(&lock, "d".into(), is_leased).await, Ok(before));
    }
}

/// The caller must pass an `index` that has room for 1,000,000 bytes.
async fn assert_a_tenant_can_fill_only_its_own_share(index: &dyn Index, lock: &KeyLock) {
    let large = |tenant, number| with_body(tenant, number, 90_000);
    let has_room = async |letter: DeadLetter| {
        index.record(letter.clone()).await;
        has(index, &letter.entry.id).await
    };
    for number in 0..8 {
        assert_eq!(has_room(large("greedy", number)).await, number < 5, "{number}");
    }

    // A job may add everything that it reads, even beyond the tenant's share. That must not take
    // space from other tenants.
    let letters = (0..20).map(|number| large("greedy", number)).collect();
    let entries = index.add(lock, None, letters).await.unwrap();
    assert!(has(index, "greedy-19").await);
    assert!(has_room(large("modest", 0)).await);
    assert!(has_room(large("third", 0)).await);

    let ids = entries.into_iter().map(|entry| entry.id).collect();
    index.set_state(lock, ids, Removed).await.unwrap();
    assert!(has_room(large("greedy", 20)).await);
}

#[tokio::test]
async fn a_tenant_can_fill_only_its_own_share_of_sqlite() {
    let hosts = Hosts::on_sqlite();
    let index = SqliteIndex::with_limit(None, 1_000_000).unwrap();
    assert_a_tenant_can_fill_only_its_own_share(&index, &job_lock(&hosts.a).await).await;
}

#[tokio::test]
async fn a_tenant_can_fill_only_its_own_share_of_postgres() {
    let (url, _server) = database().await;
    let store = open(&url).await;
    let index = &store.dead_letters;
    let used = MAX_RECORDED_BYTES - 1_000_000;
    execute(&url, &format!("INSERT INTO pumphouse.shares VALUES ('others', {used})")).await;
    assert_a_tenant_can_fill_only_its_own_share(&**index, &job_lock(&store).await).await;
}

#[tokio::test]
async fn postgres_refuses_every_write_of_a_job_whose_lock_has_ended() {
    for (end, sql) in [
        ("expired", "UPDATE pumphouse.keys SET expires_at = now() - interval '1 s'"),
        ("taken over", "UPDATE pumphouse.keys SET token = ~token"),
    ] {
        let (url, _server) = database().await;
        let store = open(&url).await;
        let (index, lock) = (&store.dead_letters, job_lock(&store).await);
        let before = index.add(&lock, None, vec![plain("a", 1)]).await.unwrap();
        index.set_leased(&lock, "leased".into(), true).await.unwrap();
        execute(&url, sql).await;

        let id = || plain("a", 1).entry.id;
        let errors = [
            index.add(&lock, None, vec![plain("b", 1)]).await.err(),
            index.add_failure(&lock, id(), RedriveFailure::Handler("late".into())).await.err(),
            index.set_state(&lock, vec![id()], Missing).await.err(),
            index.forget(&lock, vec![id()]).await.err(),
            index.set_leased(&lock, "leased".into(), false).await.err(),
            index.set_leased(&lock, "free".into(), true).await.err(),
        ];

        assert_eq!(index.page(None, None, 10).await, Ok(before), "{end}");
        let next = job_lock(&store).await;
        assert_eq!(index.set_leased(&next, "leased".into(), true).await, Ok(true), "{end}");
        assert_eq!(index.set_leased(&next, "free".into(), true).await, Ok(false), "{end}");
        for error in errors {
            assert_eq!(error.unwrap().text, LOCK_LOST, "{end}");
        }
    }
}

#[tokio::test]
async fn only_resolved_entries_stay_in_postgres_after_31_days() {
    let (url, _server) = database().await;
    let store = open(&url).await;
    add_examples(&store).await;
    execute(&url, "UPDATE pumphouse.dead_letters SET seen_at = now() - interval '32 days'").await;
    add(&store, vec![plain("a", 1)]).await;

    let index = open(&url).await.dead_letters;
    let is_purged =
        async || (names(&index.page(None, None, 10).await.unwrap()) == "ag").then_some(());
    eventually("old entries are purged", is_purged).await;
}

#[tokio::test]
async fn rejections_during_an_outage_are_indexed_afterwards_and_no_tenant_displaces_another() {
    let mut server = Postgres::start().await.unwrap();
    let url = server.create_database().await.unwrap();
    let index = open(&url).await.dead_letters;
    server.crash();

    // During the outage, rejections wait in a queue in memory. It has room for two of these large
    // ones.
    let large = (0..6).map(|number| with_body("greedy", number, 6_656 << 10));
    for letter in large.chain([with_body("modest", 0, 5 << 20)]) {
        index.record(letter).await;
    }
    assert!(index.counts().await.is_err());

    server.restart().await.unwrap();
    let has_three = async || index.page(None, None, 10).await.ok()?.get(2).map(drop);
    eventually("the rejections are indexed", has_three).await;
    assert_eq!(names(&index.page(None, None, 10).await.unwrap()), "greedy-0modest-0greedy-1");
}

#[tokio::test]
async fn blocked_requests_to_the_index_delay_neither_rejections_nor_marks() {
    let (url, _server) = database().await;
    let store = open(&url).await;
    let blocker = Postgres::connect(&url).await.unwrap();
    blocker.batch_execute("BEGIN; LOCK TABLE pumphouse.dead_letters").await.unwrap();

    let work = async {
        store.dead_letters.record(plain("a", 1)).await;
        store.keys.check().await.unwrap();
        blocker.batch_execute("COMMIT").await.unwrap();
    };
    join(join_all((0..10).map(|_| store.dead_letters.counts())), work).await;
    assert!(has(&*store.dead_letters, "a").await);
}
