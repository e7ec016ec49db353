//! Tests signing up, changing and erasing a tenant.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use pumphouse_contract::Timestamp;
use pumphouse_contract::ports::Actor::{Operator, Tenant};
use pumphouse_store::Store;
use pumphouse_store::signups::SignupChange::{Pause, Plan, Reset, State};
use pumphouse_store::signups::SignupState::{Active, Erasing, Suspended};
use pumphouse_store::signups::{AddResult, SignupQuery};
use pumphouse_store::timeline::{Figures, MinuteRow, SumQuery, minute_of};
use pumphouse_store::tokens::{Role, Token, hash};
use pumphouse_store::usage::UsageRow;

use super::{EVENTS, PLAN, blocked, change, erase, get, ids, lease, push, receive, sign_up};
use crate::common::Hosts;
use crate::positions::record;
use crate::tokens::token;
use crate::versions::{deploy, history};
use crate::{secrets, usage};

on_every_store![
    concurrent_sign_ups_keep_to_the_limit_and_take_a_name_once,
    a_change_renews_the_revision_and_the_counts,
    a_tenant_cannot_change_the_operators_pause,
    a_list_is_paged_and_filtered,
    the_polled_lists_omit_the_tenants_on_plans,
    writing_a_history_or_secrets_renews_the_revision,
    a_token_is_found_by_its_hash_until_it_expires,
    a_removal_leaves_nothing_for_a_successor,
    usage_belongs_to_one_sign_up,
    erasing_activity_spares_other_tenants_and_keeps_the_scopes_reserved,
];

async fn counts(store: &Store) -> Vec<(String, u64)> {
    store.signups.count_by_plan().await.unwrap().into_iter().collect()
}

async fn concurrent_sign_ups_keep_to_the_limit_and_take_a_name_once(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let adds =
        (0..20).flat_map(|n| [a, b].map(|it| it.signups.add(format!("t{n}"), PLAN.into(), 5)));
    let results = Vec::from_iter(join_all(adds).await.into_iter().map(Result::unwrap));

    let count = |result| results.iter().filter(|it| **it == result).count();
    assert_eq!([AddResult::Added, AddResult::Exists, AddResult::Full].map(count), [5, 5, 30]);
    assert_eq!(counts(b).await, [(PLAN.to_owned(), 5)]);
}

async fn a_change_renews_the_revision_and_the_counts(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let mut last = sign_up(a, "ann").await;
    assert_eq!((last.state, last.backlog), (Active, 0));

    for it in [Plan("paid".into()), State(Suspended), Reset, State(Erasing)] {
        let new = change(b, "ann", it.clone()).await.unwrap();
        assert_eq!(get(a, "ann").await, new);
        assert_ne!(new.revision, last.revision);
        assert_eq!((new.id, new.reset_id != last.reset_id), (last.id, it == Reset));
        last = new;
    }
    assert_eq!((last.plan.as_str(), last.state), ("paid", Erasing));
    assert_eq!(counts(a).await, [("paid".to_owned(), 1)]);

    assert_eq!(change(a, "ann", State(Active)).await, None);
    assert_eq!(change(a, "bob", Reset).await, None);
    assert_eq!(a.signups.get(vec!["ann".into(), "a\0".into()]).await, Ok(vec![last]));
}

async fn a_tenant_cannot_change_the_operators_pause(hosts: Hosts) {
    sign_up(&hosts.a, "ann").await;
    for (is_paused, by, expected) in [
        (true, Tenant, Some(Some(Tenant))),
        (false, Tenant, Some(None)),
        (true, Tenant, Some(Some(Tenant))),
        (true, Operator, Some(Some(Operator))),
        (true, Tenant, None),
        (false, Tenant, None),
        (false, Operator, Some(None)),
    ] {
        let changed = change(&hosts.b, "ann", Pause { queue: EVENTS.into(), is_paused, by }).await;
        assert_eq!(changed.map(|tenant| tenant.pauses.get(EVENTS).copied()), expected);
    }
}

async fn a_list_is_paged_and_filtered(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    for name in ["b", "a_z", "a-z", "C", "aXz"] {
        sign_up(a, name).await;
    }
    change(a, "b", State(Erasing)).await;
    change(a, "a-z", State(Suspended)).await;
    push(a, "C", &["1"]).await;
    lease(a, 1).await;
    a.signups.release(1, blocked(&get(a, "C").await)).await.unwrap();
    push(a, "aXz", &["1"]).await;

    let all = || SignupQuery { limit: 10, ..SignupQuery::default() };
    for (query, expected) in [
        (all(), &["C", "a-z", "aXz", "a_z", "b"][..]),
        (SignupQuery { after: "C".into(), limit: 2, ..all() }, &["a-z", "aXz"]),
        (SignupQuery { search: "xZ".into(), ..all() }, &["aXz"]),
        (SignupQuery { search: "_".into(), ..all() }, &["a_z"]),
        (SignupQuery { search: "a\0".into(), ..all() }, &[]),
        (SignupQuery { needs_attention: true, ..all() }, &["C", "b"]),
    ] {
        let page = b.signups.list(query).await.unwrap();
        assert_eq!(Vec::from_iter(page.iter().map(|it| &it.name)), expected);
    }
}

/// Gives the tenant `acme` a version, secrets and a token. Its neighbours get the last two.
async fn fill(store: &Store) {
    deploy(store, b"component").await;
    for tenant in ["acme", "acme-2", "acme0"] {
        secrets::write(store, &format!("{tenant}/orders"), None, "secret").await;
        store.tokens.add(&token(&format!("{tenant}/ci"), Role::Read)).await.unwrap();
    }
}

async fn assert_only_neighbours_are_polled(store: &Store) {
    assert!(store.versions.list().await.unwrap().value.is_empty());
    let handlers = Vec::from_iter(store.secrets.revisions().await.unwrap().into_keys());
    assert_eq!(handlers, ["acme-2/orders", "acme0/orders"]);
    assert_eq!(store.tokens.tenants_without_plan().await.unwrap(), ["acme-2", "acme0"]);
}

/// The numbers of the histories, components, secrets and tokens of `acme`.
async fn count_data(store: &Store) -> [usize; 4] {
    [
        store.versions.list_of("acme".into()).await.unwrap().len(),
        store.versions.sizes("acme").await.unwrap().len(),
        store.secrets.revisions_of("acme".into()).await.unwrap().len(),
        store.tokens.list_of("acme".into()).await.unwrap().len(),
    ]
}

async fn the_polled_lists_omit_the_tenants_on_plans(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    // The rows are older than the first sign-up, and newer than the second.
    fill(a).await;
    for _ in 0..2 {
        sign_up(a, "acme").await;
        fill(a).await;
        assert_only_neighbours_are_polled(b).await;
        assert_eq!(count_data(b).await, [1; 4]);

        assert_eq!(b.versions.erase_tenant("acme").await, Ok(true));
        assert!(!history(a).await.desired.has_data());
        erase(a, "acme").await;
    }
}

async fn writing_a_history_or_secrets_renews_the_revision(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let mut last = sign_up(a, "acme").await.revision;
    let mut is_renewed = async || {
        let revision = get(b, "acme").await.revision;
        std::mem::replace(&mut last, revision) != revision
    };

    for component in [b"one", b"two"] {
        deploy(a, component).await;
        assert!(is_renewed().await);
    }
    assert!(secrets::write(a, "acme/orders", None, "first").await && is_renewed().await);
    let revision = Some(secrets::read(a, "acme/orders").await.revision);
    assert!(secrets::write(a, "acme/orders", revision, "second").await && is_renewed().await);
    assert!(!secrets::write(a, "acme/orders", revision, "late").await && !is_renewed().await);
}

async fn a_token_is_found_by_its_hash_until_it_expires(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let expired = Token { expires_at: Some(Timestamp(8)), ..token("bob/ci", Role::Read) };
    for token in [token("ann/ci", Role::Read), token("ann/laptop", Role::Read), expired] {
        a.tokens.add(&token).await.unwrap();
    }

    let hashes = ["ann/ci", "ann/ci", "bob/ci", "none"].map(hash).to_vec();
    assert_eq!(b.tokens.find(hashes).await.unwrap(), [token("ann/ci", Role::Read)]);
    assert_eq!(b.tokens.list_of("bob".into()).await.unwrap(), []);
    assert_eq!(b.tokens.tenants_without_plan().await.unwrap(), ["ann"]);
}

async fn a_removal_leaves_nothing_for_a_successor(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let old = sign_up(a, "acme").await;
    fill(a).await;
    push(a, "acme", &["k:1"]).await;

    b.signups.remove("acme".into(), old.id).await.unwrap();
    change(a, "acme", State(Erasing)).await;
    b.signups.remove("acme".into(), !old.id).await.unwrap();
    assert_eq!(count_data(a).await, [1; 4], "the state and the id must both match");

    b.signups.remove("acme".into(), old.id).await.unwrap();
    assert_eq!(count_data(a).await, [0; 4]);
    assert_only_neighbours_are_polled(a).await;
    assert_eq!(counts(a).await, []);

    let erasure = a.signups.erasures(Timestamp(0)).await.unwrap().remove(0);
    assert_eq!(erasure.name, "acme");
    assert_eq!(a.signups.erasures(Timestamp(erasure.at.0 + 1)).await.unwrap(), []);
    assert_eq!(a.signups.erasures(erasure.at).await.unwrap(), [erasure]);

    let new = sign_up(b, "acme").await;
    assert_ne!(new.id, old.id);
    assert_eq!(a.signups.erasures(Timestamp(0)).await.unwrap(), []);
    push(a, "acme", &["k:2"]).await;
    assert_eq!(ids(&receive(a, &new).await), ["k:2"]);
}

async fn usage_belongs_to_one_sign_up(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let row = |tenant_id, calls| UsageRow { tenant_id, ..usage::row("ann", "2027-01-05", calls) };
    usage::add(a, 1, 1, &[row(0, 1)]).await;

    let old = sign_up(a, "ann").await;
    usage::add(a, 1, 2, &[row(0, 1), row(old.id, 2)]).await;
    assert_eq!(usage::in_january(b).await, [("ann".to_owned(), usage::used(2))]);

    erase(a, "ann").await;
    usage::add(a, 1, 3, &[row(old.id, 2)]).await;
    assert_eq!(usage::in_january(b).await, []);

    let new = sign_up(a, "ann").await;
    usage::add(a, 1, 4, &[row(old.id, 2), row(new.id, 7)]).await;
    assert_eq!(usage::in_january(b).await, [("ann".to_owned(), usage::used(7))]);
}

async fn erasing_activity_spares_other_tenants_and_keeps_the_scopes_reserved(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let now = minute_of(a.timeline.add(1, Vec::new()).await.unwrap());
    let series = ["", "a_n/", "a_n/events", "ann/"].map(str::to_owned);
    for minute in [now - 5, now] {
        let rows =
            series.clone().map(|series| MinuteRow { minute, series, figures: Figures::default() });
        a.timeline.add(1, rows.to_vec()).await.unwrap();
    }
    let versions = BTreeMap::from(["a_n/h", "ann/h"].map(|it| (it.to_owned(), "1".to_owned())));
    a.timeline.report_versions(versions.clone()).await.unwrap();
    for handler in versions.keys() {
        a.scopes.save(handler, &record("orders")).await.unwrap();
    }

    b.tenants.erase_activity("a_n".into()).await.unwrap();

    let query =
        SumQuery { series: series.to_vec(), minutes: now - 5..=now, host: 2, unconfirmed_from: 0 };
    let mut left =
        Vec::from_iter(a.timeline.sum(query).await.unwrap().into_iter().map(|it| it.series));
    left.sort();
    assert_eq!(left, ["", "", "ann/", "ann/"]);
    assert_eq!(a.timeline.deployments(None).await.unwrap().len(), 1);
    a.timeline.report_versions(versions).await.unwrap();
    assert_eq!(a.timeline.deployments(Some("a_n".into())).await.unwrap().len(), 1);

    let mut reserved = record("");
    reserved.owner.source.clear();
    assert_eq!(a.scopes.list("a_n/h").await.unwrap(), [reserved]);
    assert_eq!(a.scopes.list("ann/h").await.unwrap(), [record("orders")]);
}
