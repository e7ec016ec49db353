//! Tests hosts that work on the same tenants concurrently. A deadlock would fail a request.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use pumphouse_contract::ports::Action;
use pumphouse_store::Store;
use pumphouse_store::signups::{Signup, SignupChange};

use super::{
    PLAN, change, erase, events, get, message, open, receive, settlement, sign_up, to_events,
};
use crate::common::{HOUR, Hosts};
use crate::secrets;

on_every_store![
    racing_hosts_neither_share_a_tenant_nor_strand_or_reorder_a_key,
    erasures_do_not_deadlock_with_other_writes,
];

const TENANTS: [&str; 4] = ["a", "b", "c", "d"];
const ROUNDS: usize = 100;
const TIME_LIMIT: Duration = Duration::from_mins(2);

/// What all hosts have done.
#[derive(Default)]
struct Progress {
    leased: RefCell<BTreeSet<String>>,
    /// The number of handled messages, by tenant and key.
    handled: RefCell<BTreeMap<(String, String), usize>>,
}

impl Progress {
    async fn work(&self, store: &Store, host: i64) {
        let start = Instant::now();
        while self.handled.borrow().values().sum::<usize>() < 2 * ROUNDS * TENANTS.len() {
            assert!(start.elapsed() < TIME_LIMIT, "stranded after {:?}", self.handled);
            let leased = store.signups.lease(host, vec![PLAN.into()], 2, HOUR).await.unwrap();
            let names = Vec::from_iter(leased.iter().rev().map(|it| it.name.clone()));
            assert!(names.iter().all(|name| self.leased.borrow_mut().insert(name.clone())));
            assert_eq!(store.signups.renew(host, names, HOUR).await.unwrap().len(), leased.len());
            join_all(leased.iter().map(|tenant| self.serve(store, host, tenant))).await;
        }
    }

    async fn serve(&self, store: &Store, host: i64, tenant: &Signup) {
        let received = receive(store, tenant).await;
        for it in &received {
            let (key, number) = it.message.id.split_once(':').unwrap();
            let mut handled = self.handled.borrow_mut();
            let count = handled.entry((tenant.name.clone(), key.to_owned())).or_default();
            assert_eq!(number, count.to_string());
            *count += 1;
        }

        self.leased.borrow_mut().remove(&tenant.name);
        let removals = received.iter().map(|it| settlement(it, Action::Remove)).collect();
        let (settled, released) = tokio::join!(
            store.backlogs.settle(events(tenant), removals),
            store.signups.release(host, open(tenant)),
        );
        assert_eq!((settled, released), (Ok(vec![true; received.len()]), Ok(())));
    }

    /// Stays just ahead of the hosts, so that a push often meets the removal of its key's last
    /// message.
    async fn send(&self, store: &Store, key: &str, tenants: [&str; 4]) {
        for round in 0..ROUNDS {
            let push = to_events(tenants.map(|it| (it, message(&format!("{key}:{round}")))));
            store.backlogs.push(push).await.unwrap();
            let watched = ("a".to_owned(), key.to_owned());
            while self.handled.borrow().get(&watched).is_none_or(|count| *count <= round) {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        }
    }
}

async fn racing_hosts_neither_share_a_tenant_nor_strand_or_reorder_a_key(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    join_all(TENANTS.map(|name| sign_up(a, name))).await;

    let progress = Progress::default();
    tokio::join!(
        progress.send(a, "k", TENANTS),
        progress.send(b, "j", ["d", "c", "b", "a"]),
        join_all([(a, 1), (b, 2), (b, 3)].map(|(store, host)| progress.work(store, host))),
    );
    for name in TENANTS {
        assert_eq!(get(a, name).await.backlog, 0);
    }
}

async fn erasures_do_not_deadlock_with_other_writes(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let is_done = Cell::new(false);
    let erasures = async {
        for _ in 0..15 {
            join_all(TENANTS.map(|name| sign_up(a, name))).await;
            join_all(TENANTS.map(|name| erase(a, name))).await;
        }
        is_done.set(true);
    };

    let write = async |name: &'static str| {
        while !is_done.get() {
            let handler = format!("{name}/orders");
            let revision = b.secrets.revisions_of(name.into()).await.unwrap().remove(&handler);
            tokio::join!(
                secrets::write(b, &handler, revision, "secret"),
                change(b, name, SignupChange::Plan(name.into())),
                async {
                    b.backlogs
                        .push(to_events(TENANTS.map(|it| (it, message("k:1")))))
                        .await
                        .unwrap()
                },
            );
            for tenant in b.signups.get(vec![name.into()]).await.unwrap() {
                let received = receive(b, &tenant).await;
                let removals = received.iter().map(|it| settlement(it, Action::Remove)).collect();
                b.backlogs.settle(events(&tenant), removals).await.unwrap();
            }
        }
    };
    tokio::join!(erasures, join_all(TENANTS.map(write)));
    assert_eq!(a.signups.count_by_plan().await, Ok(BTreeMap::new()));
}
