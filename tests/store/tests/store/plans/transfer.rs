//! Tests how the tenants on plans move from SQLite to a shared store.

use pumphouse_contract::ports::{Action, Actor};
use pumphouse_contract::{Message, Timestamp};
use pumphouse_store::backlogs::PushResult;
use pumphouse_store::signups::SignupChange;
use pumphouse_store::tokens::Role;
use pumphouse_store::usage::UsageRow;

use super::{
    change, erase, events, get, ids, lease, message, push, receive, settle, sign_up, to_events,
};
use crate::common::Hosts;
use crate::tokens::token;
use crate::versions::{deploy, history};
use crate::{secrets, usage};

on_every_store![tenants_on_plans_move_once_although_the_move_is_repeated];

async fn tenants_on_plans_move_once_although_the_move_is_repeated(hosts: Hosts) {
    let directory = tempfile::tempdir().unwrap();
    let Hosts { a, b, .. } = &hosts;
    let single = &pumphouse_sqlite::open(directory.path()).unwrap();
    sign_up(single, "acme").await;
    erase(single, "acme").await;
    let acme = sign_up(single, "acme").await;
    let pause = SignupChange::Pause { queue: "mails".into(), is_paused: true, by: Actor::Tenant };
    change(single, "acme", pause).await;

    deploy(single, b"component").await;
    secrets::write(single, "acme/orders", None, "secret").await;
    single.tokens.add(&token("acme/ci", Role::Read)).await.unwrap();
    let row = UsageRow { tenant_id: acme.id, ..usage::row("acme", "2027-01-05", 3) };
    usage::add(single, 1, 1, &[row]).await;

    push(single, "acme", &["hidden", "k:first"]).await;
    let first = receive(single, &acme).await.remove(1);
    settle(single, &acme, &first, Action::Release(std::time::Duration::ZERO)).await;
    push(single, "acme", &["k:second"]).await;
    push(single, "acme", &["k:later"; 600]).await;
    let (before, versions) = (get(single, "acme").await, history(single).await);

    // A copy of the files stands in for a host that died before it moved them away.
    for is_repeat in [false, true] {
        let copy = tempfile::tempdir().unwrap();
        for file in ["tenants.db", "tenants.db-wal"] {
            std::fs::copy(directory.path().join(file), copy.path().join(file)).unwrap();
        }
        pumphouse_sqlite::move_to(copy.path(), a).await.unwrap();
        if is_repeat {
            break;
        }

        let mut moved = get(b, "acme").await;
        moved.revision = before.revision;
        assert_eq!(moved, before);
        assert_eq!(lease(b, 1).await, ["acme"]);
        let again = receive(b, &acme).await;
        assert_eq!(ids(&again), ["k:first"]);
        assert_eq!((again[0].deliveries, again[0].first_received_at), (2, first.first_received_at));
        assert!(settle(b, &acme, &again[0], Action::Remove).await);
    }

    let old = Message { published_at: Some(Timestamp(1)), ..message("old") };
    let results = b.backlogs.push(to_events([("acme", old), ("acme", message("k:new"))])).await;
    assert_eq!(results, Ok(vec![PushResult::ForErasedTenant, PushResult::Added]));
    assert_eq!(b.backlogs.depth(events(&acme)).await.unwrap().messages, Some(603));
    assert_eq!(ids(&receive(b, &acme).await), ["k:second"]);

    assert_eq!(history(b).await, versions);
    assert_eq!(secrets::read(b, "acme/orders").await.document, "secret");
    assert_eq!(b.tokens.list_of("acme".into()).await.unwrap(), [token("acme/ci", Role::Read)]);
    assert_eq!(usage::in_january(b).await, [("acme".to_owned(), usage::used(3))]);
}

#[tokio::test]
async fn nothing_moves_if_a_name_belongs_to_two_tenants() {
    for [is_on_plan_here, is_on_plan_there] in [[true, true], [true, false], [false, true]] {
        let (directory, hosts) = (tempfile::tempdir().unwrap(), Hosts::on_postgres().await);
        let single = pumphouse_sqlite::open(directory.path()).unwrap();
        for (store, is_on_plan, name) in
            [(&single, is_on_plan_here, "ann/here"), (&hosts.a, is_on_plan_there, "ann/there")]
        {
            if is_on_plan {
                sign_up(store, "ann").await;
            }
            store.tokens.add(&token(name, Role::Read)).await.unwrap();
        }
        drop(single);

        let error = pumphouse_sqlite::move_to(directory.path(), &hosts.a).await.unwrap_err();
        assert!(error.text.contains("another tenant named \"ann\""), "{error}");
        assert_eq!(hosts.b.tokens.list().await.unwrap(), [token("ann/there", Role::Read)]);
    }
}
