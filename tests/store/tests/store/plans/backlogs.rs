//! Tests pushing, receiving and settling a tenant's messages.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::ports::Action::{Release, Remove};
use pumphouse_contract::settings::BacklogLimit;
use pumphouse_contract::{Message, Timestamp};
use pumphouse_store::backlogs::PushResult::{
    Added, ForErasedTenant, Full, NotInPlan, UnknownTenant,
};
use pumphouse_store::backlogs::{BacklogSettlement, Push, TenantQueue};
use pumphouse_store::dead_letters::stored_size;
use pumphouse_store::signups::SignupChange::{Plan, State};
use pumphouse_store::signups::SignupState::{Erasing, Suspended};

use super::{
    PLAN, change, erase, events, get, ids, message, push, receive, settle, settlement, sign_up,
    to_events,
};
use crate::common::{HOUR, Hosts};

on_every_store![
    a_push_says_what_became_of_each_message,
    a_backlog_keeps_to_its_limits_unless_it_is_empty,
    only_the_oldest_message_of_a_key_is_due,
    a_receipt_is_valid_until_the_next_delivery,
    a_delivery_is_taken_off_the_count_once,
    a_receive_starts_with_the_longest_due_and_ends_at_the_size_limit,
    a_queue_is_separate_from_other_queues_and_ids,
];

const NOW: Duration = Duration::ZERO;

async fn a_push_says_what_became_of_each_message(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    sign_up(a, "ann").await;
    erase(a, "ann").await;
    let erased_at = a.signups.erasures(Timestamp(0)).await.unwrap()[0].at;
    let ann = sign_up(a, "ann").await;
    for (name, it) in
        [("sue", State(Suspended)), ("eve", State(Erasing)), ("pat", Plan("other".into()))]
    {
        sign_up(a, name).await;
        change(a, name, it).await;
    }

    let at = |millis| Message { published_at: Some(Timestamp(millis)), ..message("k\0ü:1") };
    let (messages, expected): (Vec<_>, Vec<_>) = [
        (("sue", message("1")), Added),
        (("ann", at(erased_at.0 - 1)), ForErasedTenant),
        (("eve", message("1")), UnknownTenant),
        (("ann", at(erased_at.0)), Added),
        (("nobody", message("1")), UnknownTenant),
        (("a\0", message("1")), UnknownTenant),
        (("pat", message("1")), NotInPlan),
    ]
    .into_iter()
    .unzip();
    let plans = Arc::new(BTreeMap::from([("other".to_owned(), None)]));

    assert_eq!(b.backlogs.push(Push { plans, ..to_events(messages) }).await, Ok(expected));
    assert_eq!(b.backlogs.push(to_events([])).await, Ok(Vec::new()));
    assert_eq!(
        Vec::from_iter(receive(a, &ann).await.into_iter().map(|it| it.message)),
        [at(erased_at.0)]
    );
}

async fn a_backlog_keeps_to_its_limits_unless_it_is_empty(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let ann = sign_up(a, "ann").await;
    let (small, large) = (message("1"), Message { body: vec![0; 10_000].into(), ..message("2") });
    let size = stored_size(&small).unsigned_abs();
    let push = async |limit, messages: &[&Message]| {
        let plans = Arc::new(BTreeMap::from([(PLAN.to_owned(), Some(limit))]));
        let push = to_events(messages.iter().map(|it| ("ann", (*it).clone())));
        a.backlogs.push(Push { plans, ..push }).await.unwrap()
    };

    let two_small = BacklogLimit { messages: 100, bytes: 2 * size };
    assert_eq!(push(two_small, &[&large, &small]).await, [Added, Full]);
    assert!(settle(b, &ann, &receive(b, &ann).await[0], Remove).await);
    assert_eq!(
        push(two_small, &[&small, &large, &small, &small]).await,
        [Added, Full, Added, Full]
    );

    let three = BacklogLimit { messages: 3, bytes: u64::MAX };
    assert_eq!(push(three, &[&large, &small]).await, [Added, Full]);
    assert_eq!(get(b, "ann").await.backlog, 3);
}

async fn only_the_oldest_message_of_a_key_is_due(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let ann = sign_up(a, "ann").await;
    push(a, "ann", &["k:1", "k:2", "j:1", "plain"]).await;
    push(b, "ann", &["k:3"]).await;
    a.backlogs
        .push(Push { is_ordered: false, ..to_events([("ann", message("k:4"))]) })
        .await
        .unwrap();

    let depth = b.backlogs.depth(events(&ann)).await.unwrap();
    assert_eq!((depth.messages, depth.available), (Some(6), Some(4)));
    let first = receive(b, &ann).await;
    assert_eq!(ids(&first), ["k:1", "j:1", "plain", "k:4"]);

    assert!(settle(b, &ann, &first[0], Release(NOW)).await);
    for id in ["k:1", "k:2", "k:3"] {
        let next = receive(a, &ann).await;
        assert_eq!(ids(&next), [id]);
        assert!(settle(b, &ann, &next[0], Remove).await);
    }
    push(a, "ann", &["k:5"]).await;
    assert_eq!(ids(&receive(a, &ann).await), ["k:5"]);
}

async fn a_receipt_is_valid_until_the_next_delivery(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let ann = sign_up(a, "ann").await;
    push(a, "ann", &["1"]).await;

    let first = a.backlogs.receive(events(&ann), 1, NOW).await.unwrap().remove(0);
    assert!(settle(a, &ann, &first, Release(Duration::MAX)).await, "although its lease has ended");
    assert_eq!(receive(b, &ann).await, []);
    assert!(settle(a, &ann, &first, Release(NOW)).await);

    let second = receive(b, &ann).await.remove(0);
    assert_eq!((first.deliveries, second.deliveries), (1, 2));
    assert_eq!(second.first_received_at, first.first_received_at);

    let settlements = vec![
        settlement(&first, Remove),
        settlement(&first, Release(NOW)),
        settlement(&second, Remove),
        settlement(&second, Remove),
        settlement(&second, Release(NOW)),
    ];
    let results = a.backlogs.settle(events(&ann), settlements).await.unwrap();
    assert_eq!(results, [false, false, true, true, false]);
    assert_eq!(a.backlogs.settle(events(&ann), Vec::new()).await, Ok(Vec::new()));
    assert_eq!(get(a, "ann").await.backlog, 0);
}

async fn a_delivery_is_taken_off_the_count_once(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let ann = sign_up(a, "ann").await;
    push(a, "ann", &["1"]).await;
    a.backlogs.receive(events(&ann), 1, NOW).await.unwrap();

    for _ in 0..2 {
        let received = receive(a, &ann).await.remove(0);
        assert_eq!(received.deliveries, 2);
        let undo = BacklogSettlement { undoes_count: true, ..settlement(&received, Release(NOW)) };
        assert_eq!(b.backlogs.settle(events(&ann), vec![undo; 2]).await, Ok(vec![true; 2]));
    }
}

async fn a_receive_starts_with_the_longest_due_and_ends_at_the_size_limit(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let ann = sign_up(a, "ann").await;
    let large = |id| ("ann", Message { body: vec![0; 5 << 20].into(), ..message(id) });
    a.backlogs.push(to_events(["1", "2", "3", "4"].map(large))).await.unwrap();

    assert_eq!(ids(&b.backlogs.receive(events(&ann), 1, NOW).await.unwrap()), ["1"]);
    assert_eq!(ids(&receive(b, &ann).await), ["2", "3"]);
    assert_eq!(ids(&receive(b, &ann).await), ["4", "1"]);
}

async fn a_queue_is_separate_from_other_queues_and_ids(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let (ann, bob) = (sign_up(a, "ann").await, sign_up(a, "bob").await);
    let both = to_events([("ann", message("k:1")), ("bob", message("k:1"))]);
    a.backlogs.push(both.clone()).await.unwrap();
    a.backlogs.push(Push { queue: "mails".into(), ..both }).await.unwrap();

    let mails = TenantQueue { name: "mails".into(), ..events(&ann) };
    let stale = TenantQueue { tenant_id: bob.id, ..events(&ann) };
    let received = receive(b, &ann).await;
    let all = vec![events(&ann), mails.clone(), stale.clone(), events(&bob)];
    assert_eq!(b.backlogs.with_due_messages(all).await, Ok(vec![mails.clone(), events(&bob)]));
    assert_eq!(b.backlogs.receive(stale.clone(), 1, HOUR).await, Ok(Vec::new()));
    assert_eq!(b.backlogs.depth(stale.clone()).await.unwrap().messages, Some(0));

    for other in [mails, stale, events(&bob)] {
        b.backlogs.settle(other, vec![settlement(&received[0], Remove)]).await.unwrap();
    }
    assert_eq!((get(a, "ann").await.backlog, get(a, "bob").await.backlog), (2, 2));
}
