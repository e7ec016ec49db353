//! Tests when a host can lease a tenant.

use std::time::Duration;

use pumphouse_contract::ports::Action;
use pumphouse_store::Store;
use pumphouse_store::signups::SignupChange::{Plan, Reset, State};
use pumphouse_store::signups::SignupState::{Active, Suspended};
use pumphouse_store::signups::{Release, Signup, SignupQuery};

use super::{PLAN, blocked, change, lease, lease_for, open, push, receive, settle, sign_up};
use crate::common::{HOUR, Hosts, eventually};

on_every_store![
    tenants_with_messages_are_leased_longest_wait_first,
    only_active_tenants_on_the_hosts_plans_are_leased,
    a_lease_that_has_run_out_goes_to_another_host,
    a_released_tenant_wakes_when_a_message_is_due,
    a_settlement_after_the_release_wakes_the_tenant,
    a_blocked_queue_waits_for_a_new_revision_or_configuration,
    a_blocked_queue_is_tried_again_only_if_it_has_messages,
    a_queue_that_works_again_needs_no_attention,
];

const NOBODY: [&str; 0] = [];
const NOW: Duration = Duration::ZERO;

/// Signs up `ann`, and lets host 1 lease her for these messages.
async fn leased_ann(store: &Store, ids: &[&str]) -> Signup {
    let ann = sign_up(store, "ann").await;
    push(store, "ann", ids).await;
    assert_eq!(lease(store, 1).await, ["ann"]);
    ann
}

async fn tenants_with_messages_are_leased_longest_wait_first(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let ann = leased_ann(a, &["1"]).await;
    for name in ["bob", "cat", "dan", "idle"] {
        sign_up(a, name).await;
    }
    for name in ["dan", "ann", "cat", "bob", "dan"] {
        push(a, name, &["2"]).await;
    }
    a.signups.release(1, open(&ann)).await.unwrap();

    let first = b.signups.lease(2, vec![PLAN.into()], 1, HOUR).await.unwrap();
    assert_eq!(Vec::from_iter(first.iter().map(|it| (&*it.name, it.backlog))), [("dan", 2)]);
    assert_eq!(lease(a, 1).await, ["cat", "bob", "ann"]);
    assert_eq!(lease(b, 2).await, NOBODY);
}

async fn only_active_tenants_on_the_hosts_plans_are_leased(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    sign_up(a, "ann").await;
    push(a, "ann", &["1"]).await;

    for it in [State(Suspended), Plan("other".into()), State(Active)] {
        change(a, "ann", it).await;
        assert_eq!(lease(b, 2).await, NOBODY);
    }
    change(a, "ann", Plan(PLAN.into())).await;
    assert_eq!(lease(b, 2).await, ["ann"]);
}

async fn a_lease_that_has_run_out_goes_to_another_host(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let ann = leased_ann(a, &["1"]).await;
    settle(a, &ann, &receive(a, &ann).await[0], Action::Remove).await;
    let renew = async |host, time| a.signups.renew(host, vec!["ann".into()], time).await.unwrap();

    assert_eq!(renew(1, NOW).await, ["ann"]);
    assert_eq!(renew(1, HOUR).await, ["ann"], "no other host has taken it");
    assert_eq!(lease(b, 2).await, NOBODY);

    renew(1, NOW).await;
    push(a, "ann", &["2"]).await;
    assert_eq!(lease_for(b, 2, NOW).await, ["ann"]);
    assert_eq!(lease(b, 3).await, ["ann"]);

    assert_eq!(renew(1, HOUR).await, NOBODY);
    a.signups.release(1, open(&ann)).await.unwrap();
    assert_eq!(lease(a, 1).await, NOBODY);
}

async fn a_released_tenant_wakes_when_a_message_is_due(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let ann = leased_ann(a, &["k:1"]).await;
    let received = receive(a, &ann).await;
    a.signups.release(1, open(&ann)).await.unwrap();
    push(a, "ann", &["k:2"]).await;
    assert_eq!(lease(b, 2).await, NOBODY);

    push(a, "ann", &["j:1"]).await;
    assert_eq!(lease(b, 2).await, ["ann"]);
    receive(b, &ann).await;
    settle(b, &ann, &received[0], Action::Release(Duration::from_millis(200))).await;
    b.signups.release(2, open(&ann)).await.unwrap();
    eventually("the tenant wakes", async || lease(a, 1).await.pop()).await;
}

async fn a_settlement_after_the_release_wakes_the_tenant(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let ann = leased_ann(a, &["k:1", "k:2"]).await;

    for (action, expected) in
        [(Action::Release(NOW), &["ann"][..]), (Action::Remove, &["ann"]), (Action::Remove, &[])]
    {
        let received = receive(a, &ann).await;
        a.signups.release(1, open(&ann)).await.unwrap();
        assert!(settle(a, &ann, &received[0], action).await);
        assert_eq!(lease(b, 1).await, expected);
    }
}

async fn a_blocked_queue_waits_for_a_new_revision_or_configuration(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let old = leased_ann(a, &["1"]).await;
    a.signups.release(1, blocked(&old)).await.unwrap();
    push(a, "ann", &["2"]).await;
    a.signups.unblock("first".into()).await.unwrap();
    assert_eq!(lease(b, 1).await, NOBODY);

    a.signups.unblock("second".into()).await.unwrap();
    assert_eq!(lease(b, 1).await, ["ann"]);
    b.signups.release(1, blocked(&old)).await.unwrap();

    change(a, "ann", Reset).await;
    assert_eq!(lease(b, 1).await, ["ann"]);
    b.signups.release(1, blocked(&old)).await.unwrap();
    assert_eq!(lease(b, 1).await, ["ann"], "the host didn't know the revision");
}

async fn a_blocked_queue_is_tried_again_only_if_it_has_messages(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let ann = leased_ann(a, &["1"]).await;
    let retry_after = |delay| Release { retry_after: Some(delay), ..blocked(&ann) };
    settle(a, &ann, &receive(a, &ann).await[0], Action::Remove).await;

    a.signups.release(1, retry_after(NOW)).await.unwrap();
    assert_eq!(lease(b, 1).await, NOBODY);
    push(a, "ann", &["2"]).await;
    assert_eq!(lease(b, 1).await, ["ann"]);

    a.signups.release(1, retry_after(NOW)).await.unwrap();
    assert_eq!(lease(b, 1).await, ["ann"]);
    a.signups.release(1, retry_after(HOUR)).await.unwrap();
    push(a, "ann", &["3"]).await;
    assert_eq!(lease(b, 1).await, NOBODY);
}

async fn a_queue_that_works_again_needs_no_attention(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let ann = leased_ann(a, &["1", "2"]).await;
    a.signups.release(1, Release { retry_after: Some(NOW), ..blocked(&ann) }).await.unwrap();
    lease(a, 1).await;

    let query = SignupQuery { needs_attention: true, limit: 1, ..SignupQuery::default() };
    assert_eq!(b.signups.list(query.clone()).await.unwrap().len(), 1);
    settle(a, &ann, &receive(a, &ann).await[0], Action::Remove).await;
    assert_eq!(b.signups.list(query).await.unwrap(), []);
}
