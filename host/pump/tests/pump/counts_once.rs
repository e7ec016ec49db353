//! Checks the table of crash points in `docs/how-it-works/delivery.md`. Handlers, commits and
//! publishes fail at random, hosts are killed at random times, and then all messages are redriven.
//!
//! The call for each transfer writes one row and publishes three messages (see `common/ledger.rs`).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use proptest::prelude::*;
use proptest::sample::select;
use pumphouse_contract::Budget;
use pumphouse_contract::ports::Action;
use pumphouse_pump::Recipients::Unfinished;
use pumphouse_pump::RedriveError;
use tokio::time::sleep;

use crate::common::ledger::{Ending, Has, Ledger, MESSAGES_PER_CALL, Publish, Records, redriven};
use crate::common::{Setup, eventually};

const TRANSFERS: [&str; 4] = ["a", "b", "c", "d"];

#[derive(Debug, Clone)]
struct Case {
    has: Has,
    has_canary: bool,
    budget: i64,
    /// The messages in the source. A transfer can be there twice.
    transfers: Vec<&'static str>,
    endings: Vec<Ending>,
    publishes: Vec<Publish>,
    /// After how many milliseconds each host is killed.
    lives: Vec<u64>,
}

prop_compose! {
    fn case()(
        has in select(vec![Has::Nothing, Has::MarksInStore, Has::Database, Has::MarksInDatabase]),
        has_canary in any::<bool>(),
        budget in 1i64..5,
        transfers in prop::collection::vec(select(TRANSFERS.to_vec()), 1..7),
        endings in prop::collection::vec(ending(), 0..12),
        publishes in prop::collection::vec(publish(), 0..12),
        lives in prop::collection::vec(prop_oneof![3 => 0u64..200, 1 => 0u64..3_000], 0..5),
    ) -> Case {
        Case { has, has_canary, budget, transfers, endings, publishes, lives }
    }
}

fn ending() -> impl Strategy<Value = Ending> {
    use Ending::*;
    select(vec![Ack, Ack, Defer, Reject, Trap, Deadlock, CommitRefused, CommitLost, AnswerLost])
}

fn publish() -> impl Strategy<Value = Publish> {
    use Publish::*;
    select(vec![Confirmed, Confirmed, Confirmed, Unavailable, ConfirmationLost, Refused])
}

/// The state that outlasts a killed host.
struct World {
    case: Case,
    ledger: Ledger,
    /// The messages that are still in the source.
    queue: Vec<&'static str>,
    kills: u32,
    rejected: BTreeSet<String>,
}

impl World {
    fn new(case: Case) -> Self {
        let mut ledger = Ledger::default();
        ledger.records().endings.extend(&case.endings);
        ledger.records().publishes.extend(&case.publishes);
        if case.has_canary {
            ledger.add_canary();
        }
        Self { queue: case.transfers.clone(), case, ledger, kills: 0, rejected: BTreeSet::new() }
    }

    /// Runs a host until `life` returns. Then kills it, by dropping its runtime, and checks the
    /// rules.
    fn run_host(&mut self, life: impl AsyncFnOnce(&Setup)) {
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let setup = runtime.enable_all().start_paused(true).build().unwrap().block_on(async {
            let mut setup = self.ledger.setup(self.case.has);
            setup.subscription.settings.policy.budget = Budget::from_configured(self.case.budget);
            for transfer in &self.queue {
                setup.source.add_lost_deliveries(transfer, self.kills);
                setup.source.publish(transfer, None);
            }
            life(&setup).await;
            setup
        });

        self.kills += 1;
        self.check_rejections(&setup);
        self.check_removals(&setup);
        self.check_effects();
    }

    /// Checks that no outage has caused a dead letter, unless one message kept losing its
    /// connection or a canary gave up (P-7, T-4). "away" and "cut off" are the fakes' error texts
    /// for an unavailable destination and a lost connection.
    fn check_rejections(&mut self, setup: &Setup) {
        for copy in setup.dead_letter.copies.lock().unwrap().iter() {
            let rejection = copy.rejection.clone().unwrap();
            assert!(
                !rejection.message.contains("away") || self.may_fail_a_canary(),
                "{rejection:?}"
            );
            if rejection.message.contains("cut off") {
                let records = self.ledger.records();
                let calls = records.calls.iter().filter(|it| it.0 == rejection.original_message_id);
                let lost =
                    calls.filter(|it| matches!(it.1, Ending::CommitLost | Ending::AnswerLost));
                assert!(lost.count() >= 3, "{rejection:?}");
            }
            self.rejected.insert(rejection.original_message_id);
        }
    }

    /// Whether this case has enough failed publishes for a canary to give up after its commit. It
    /// gives up after six tries at a destination that has never worked.
    fn may_fail_a_canary(&self) -> bool {
        let publishes = self.case.publishes.iter();
        let outages = publishes.filter(|it| !matches!(it, Publish::Confirmed | Publish::Refused));
        self.case.has_canary && self.has_database() && outages.count() >= 6
    }

    /// A message is removed only if its work is complete, or it has a dead letter (P-2).
    fn check_removals(&mut self, setup: &Setup) {
        for (transfer, action, _) in setup.source.settled.lock().unwrap().iter() {
            if *action == Action::Remove {
                assert!(
                    self.rejected.contains(transfer) || self.is_complete(transfer),
                    "{transfer}"
                );
                self.queue.remove(self.queue.iter().position(|it| it == transfer).unwrap());
            }
        }
    }

    fn is_complete(&self, transfer: &str) -> bool {
        let records = self.ledger.records();
        let sent = sent(&records).into_iter().filter(|it| records.calls[it.call].0 == transfer);
        let positions: BTreeSet<_> = sent.map(|it| it.position).collect();

        positions.len() == MESSAGES_PER_CALL
            && (!self.has_database() || records.rows_of(transfer) > 0)
    }

    fn check_effects(&self) {
        let records = self.ledger.records();
        let is_acknowledged = |call: usize| {
            let ending = records.calls[call].1;
            !matches!(ending, Ending::Defer | Ending::Reject | Ending::Trap | Ending::Deadlock)
        };

        assert_eq!(records.open_transactions, 0);
        assert!(records.rows.iter().all(|call| is_acknowledged(*call)), "T-1");
        if self.case.has == Has::MarksInDatabase {
            assert!(TRANSFERS.iter().all(|transfer| records.rows_of(transfer) <= 1), "T-2");
        }

        let mut identities = BTreeMap::new();
        for Sent { call, position, identity } in sent(&records) {
            let transfer = &records.calls[call].0;
            assert!(is_acknowledged(call), "P-1");
            assert!(!self.has_database() || records.rows.contains(&call), "T-1");
            assert!(position == 0 || identities.contains_key(&(transfer, position - 1)), "P-4");
            assert_eq!(
                *identities.entry((transfer, position)).or_insert(identity),
                identity,
                "P-3"
            );
        }
        assert_eq!(identities.values().collect::<BTreeSet<_>>().len(), identities.len(), "P-3");
    }

    fn has_database(&self) -> bool {
        matches!(self.case.has, Has::Database | Has::MarksInDatabase)
    }
}

struct Sent<'a> {
    call: usize,
    position: usize,
    identity: &'a str,
}

fn sent(records: &Records) -> Vec<Sent<'_>> {
    let messages = records.sent.iter().zip(records.bodies());
    let sent = messages.map(|(message, body)| {
        let (call, position) = body.split_once(' ').unwrap();
        let identity = message.headers.text("idempotency-key").unwrap();
        Sent { call: call.parse().unwrap(), position: position.parse().unwrap(), identity }
    });
    sent.collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(500))]

    #[test]
    fn work_counts_once_wherever_a_host_dies(case in case()) {
        let mut world = World::new(case.clone());
        for life in case.lives {
            world.run_host(async |setup| {
                let _pump = setup.start();
                sleep(Duration::from_millis(life)).await;
            });
        }

        let ledger = world.ledger.clone();
        world.run_host(async |setup| {
            let pump = setup.start();
            // A backoff can last a minute, and there may be several.
            sleep(Duration::from_mins(10)).await;
            eventually("the source is empty", || setup.source.left() == 0).await;

            // Redrive all messages, even those that were handled. A handled message can really
            // become a dead letter: if its ack is lost, the broker's own dead-letter policy may
            // move it.
            ledger.records().endings.clear();
            ledger.records().publishes.clear();
            for transfer in &case.transfers {
                match pump.redrive(redriven(transfer), Unfinished).await {
                    // The redrive found a mark in the store, and skipped the call. The assertion
                    // below checks that the transfer's work is complete in this case too.
                    Err(RedriveError::Duplicate) if case.has == Has::MarksInStore => {}
                    result => result.unwrap(),
                }
            }
        });
        prop_assert!(case.transfers.iter().all(|transfer| world.is_complete(transfer)));
    }
}
