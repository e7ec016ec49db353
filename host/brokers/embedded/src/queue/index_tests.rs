//! Compares the index with a simple model: a list of messages that is searched from the start each
//! time.

use std::time::Duration;

use proptest::prelude::*;

use super::*;
use crate::limits::Limits;
use crate::quota::Quota;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    Free { from: Mono },
    Leased { until: Mono },
}

#[derive(Debug, Clone)]
struct ModelMessage {
    sequence: Sequence,
    key: Option<u8>,
    count: u32,
    phase: Phase,
}

impl ModelMessage {
    fn can_be_taken(&self, now: Mono) -> bool {
        match self.phase {
            Phase::Free { from } => from <= now,
            Phase::Leased { until } => until <= now,
        }
    }
}

/// An operation on the index and the model.
#[derive(Debug, Clone)]
enum Step {
    Publish { key: Option<u8> },
    Take { max: usize, lease_ms: u64 },
    TakeAndCancel { max: usize },
    Ack { which: usize },
    Release { which: usize, delay_ms: u64 },
    SettleAndCancel { which: usize },
    AdvanceTime { ms: u64 },
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        4 => prop::option::of(0_u8..3).prop_map(|key| Step::Publish { key }),
        4 => (1_usize..6, 1_u64..50).prop_map(|(max, lease_ms)| Step::Take { max, lease_ms }),
        1 => (1_usize..6).prop_map(|max| Step::TakeAndCancel { max }),
        3 => any::<usize>().prop_map(|which| Step::Ack { which }),
        3 => (any::<usize>(), 0_u64..50)
            .prop_map(|(which, delay_ms)| Step::Release { which, delay_ms }),
        1 => any::<usize>().prop_map(|which| Step::SettleAndCancel { which }),
        2 => (1_u64..60).prop_map(|ms| Step::AdvanceTime { ms }),
    ]
}

struct Simulation {
    index: Index,
    quota: Arc<Quota>,
    model: Vec<ModelMessage>,
    /// All deliveries so far, including expired and settled ones.
    deliveries: Vec<(Sequence, u32)>,
    now: Mono,
    next: Sequence,
}

impl Simulation {
    fn new() -> Self {
        Self {
            index: Index::default(),
            quota: Quota::new(Limits::MEMORY),
            model: Vec::new(),
            deliveries: Vec::new(),
            now: Mono::default(),
            next: 1,
        }
    }

    fn later(&self, ms: u64) -> Mono {
        self.now.plus(Duration::from_millis(ms))
    }

    fn publish(&mut self, key: Option<u8>) {
        let message =
            Message { ordering_key: key.map(|key| key.to_string()), ..Message::default() };
        let quota = self.quota.count(&Arc::default(), 0, &message.headers);
        let entry = Entry::new(Arc::new(message), Timestamp(self.next), quota);
        self.index.push(self.next, entry, None);
        let phase = Phase::Free { from: self.now };
        self.model.push(ModelMessage { sequence: self.next, key, count: 0, phase });
        self.next += 1;
    }

    /// The messages that the model allows to take: those without an earlier message of the same
    /// key.
    fn available(&self) -> Vec<Sequence> {
        let is_first = |message: &ModelMessage| {
            let earlier = self.model.iter().take_while(|other| other.sequence != message.sequence);
            message.key.is_none() || !earlier.into_iter().any(|other| other.key == message.key)
        };
        self.model
            .iter()
            .filter(|message| message.can_be_taken(self.now) && is_first(message))
            .map(|message| message.sequence)
            .collect()
    }

    /// Takes messages and checks them against the model.
    fn take(&mut self, max: usize, lease_ms: u64) -> Result<Vec<TakenMessage>, TestCaseError> {
        let available = self.available();
        let lease = Lease::from(self.now, Duration::from_millis(lease_ms));
        let batch = self.index.take(max, lease, Timestamp(0));
        prop_assert_eq!(batch.len(), max.min(available.len()));
        for taken in &batch {
            prop_assert!(available.contains(&taken.sequence), "{taken:?} of {available:?}");
            let message = self.find(taken.sequence).unwrap();
            prop_assert_eq!(taken.count, message.count + 1);
        }
        Ok(batch)
    }

    fn find(&mut self, sequence: Sequence) -> Option<&mut ModelMessage> {
        self.model.iter_mut().find(|message| message.sequence == sequence)
    }

    fn take_and_confirm(&mut self, max: usize, lease_ms: u64) -> Result<(), TestCaseError> {
        let until = self.later(lease_ms);
        let batch = self.take(max, lease_ms)?;
        self.index.confirm_take(&batch);
        for taken in batch {
            self.deliveries.push((taken.sequence, taken.count));
            let message = self.find(taken.sequence).unwrap();
            message.count = taken.count;
            message.phase = Phase::Leased { until };
        }
        Ok(())
    }

    /// Begins to settle one of the deliveries so far, which `which` selects. The index and the
    /// model must agree on whether it can be settled. Returns its sequence number if it can.
    fn begin_settle(&mut self, which: usize) -> Result<Option<Sequence>, TestCaseError> {
        if self.deliveries.is_empty() {
            return Ok(None);
        }
        let (sequence, count) = self.deliveries[which % self.deliveries.len()];
        let now = self.now;
        let is_leased = self.find(sequence).is_some_and(|message| {
            message.count == count
                && matches!(message.phase, Phase::Leased { until } if until > now)
        });
        let result = self.index.begin_settle(sequence, count, now);
        prop_assert_eq!(result, if is_leased { Ok(()) } else { Err(LeaseError::Ended) });
        Ok(is_leased.then_some(sequence))
    }

    fn run(&mut self, step: Step) -> Result<(), TestCaseError> {
        match step {
            Step::Publish { key } => self.publish(key),
            Step::AdvanceTime { ms } => self.now = self.later(ms),
            Step::Take { max, lease_ms } => self.take_and_confirm(max, lease_ms)?,
            Step::TakeAndCancel { max } => {
                let batch = self.take(max, 1)?;
                self.index.cancel_take(&batch);
            }
            Step::Ack { which } => {
                if let Some(sequence) = self.begin_settle(which)? {
                    self.index.remove(sequence);
                    self.model.retain(|message| message.sequence != sequence);
                }
            }
            Step::Release { which, delay_ms } => {
                if let Some(sequence) = self.begin_settle(which)? {
                    let from = self.later(delay_ms);
                    self.index.release(sequence, (delay_ms > 0).then_some(from));
                    self.find(sequence).unwrap().phase = Phase::Free { from };
                }
            }
            Step::SettleAndCancel { which } => {
                if let Some(sequence) = self.begin_settle(which)? {
                    let count = self.find(sequence).unwrap().count;
                    let again = self.index.begin_settle(sequence, count, self.now);
                    prop_assert_eq!(again, Err(LeaseError::Settling));
                    self.index.cancel_settle(sequence);
                }
            }
        }
        self.check()
    }

    fn check(&mut self) -> Result<(), TestCaseError> {
        prop_assert_eq!(self.index.len(), self.model.len());
        let oldest = self.model.first().map(|message| Timestamp(message.sequence));
        prop_assert_eq!(self.index.oldest(), oldest);
        let keys: std::collections::BTreeSet<_> =
            self.model.iter().filter_map(|message| message.key).collect();
        prop_assert_eq!(self.index.lanes.len(), keys.len());
        let available = !self.available().is_empty();
        self.index.expire_timers(self.now);
        prop_assert_eq!(self.index.has_ready(), available);
        // The index must know when the next lease or delay ends, because waiting receivers sleep
        // until then.
        let due = self.model.iter().map(|message| match message.phase {
            Phase::Free { from } => from,
            Phase::Leased { until } => until,
        });
        prop_assert_eq!(self.index.next_due(), due.filter(|due| *due > self.now).min());
        Ok(())
    }
}

proptest! {
    /// Delivery counts are exact (C-1, C-3), and no message overtakes another with the same key
    /// (S-6).
    #[test]
    fn c_3_s_6_the_index_agrees_with_a_simple_model(steps in prop::collection::vec(step(), 1..200)) {
        let mut simulation = Simulation::new();
        for step in steps {
            simulation.run(step)?;
        }
    }
}
