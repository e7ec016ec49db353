//! Decides whether an interrupted transaction is repeated, or counts as a failed call (T-3, T-4).
//!
//! `Interruption` in `pumphouse-contract` lists the causes.

use std::time::Duration;

use pumphouse_contract::ports::Interruption;
use pumphouse_contract::{Backoff, Count, Fault, FaultKind, Jitter};

use super::attempt::Attempt;
use super::blame::MAX_OUTAGES;
use super::database::HandlerDatabase;
use crate::health::OUTAGE_RETRY_DELAY;
use crate::incoming::random_jitter;
use crate::waiter::{Recalled, Until};

/// How many times one delivery is tried again after a conflict.
const MAX_CONFLICTS: u8 = 10;

const CONFLICT_BACKOFF: Backoff =
    Backoff { base: Duration::from_millis(10), max: Duration::from_secs(1), jitter: Jitter::Full };
/// The delay before a call is repeated after an outage. The waiting message still counts towards
/// `concurrency`, so the subscription soon stops receiving if every transaction fails.
const OUTAGE_BACKOFF: Backoff =
    Backoff { base: OUTAGE_RETRY_DELAY, max: Duration::from_secs(15), jitter: Jitter::None };

pub(super) enum AfterInterruption {
    /// Call the handler again after this delay.
    RetryIn(Duration),
    /// Treat the call as if it had failed like this.
    Fail(Fault),
}

pub(super) async fn count_interruption(
    interruption: &Interruption,
    database: Option<&HandlerDatabase>,
    attempt: &mut Attempt<'_>,
) -> Result<AfterInterruption, Recalled> {
    let why = match interruption {
        Interruption::Conflict(why) => return Ok(count_conflict(why, attempt)),
        Interruption::Outage(why) | Interruption::Disk(why) => why,
    };

    if let Some(database) = database {
        attempt.transaction_problem = Some(database.record_interruption(why));

        let is_to_blame = database.is_to_blame(attempt.incoming, interruption);
        if attempt.waiter.idle(Until::Abort, is_to_blame).await? {
            let detail =
                format!("the transaction keeps failing although the database works: {why}");
            return Ok(AfterInterruption::Fail(Fault::new(FaultKind::Error, detail)));
        }
    }
    Ok(count_outage(why, attempt))
}

fn count_conflict(why: &str, attempt: &mut Attempt<'_>) -> AfterInterruption {
    if attempt.conflicts >= MAX_CONFLICTS {
        let detail = format!("the transaction keeps conflicting with others: {why}");
        return AfterInterruption::Fail(Fault::new(FaultKind::Error, detail));
    }

    attempt.conflicts += 1;
    AfterInterruption::RetryIn(
        CONFLICT_BACKOFF.after(Count(attempt.conflicts.into()), random_jitter()),
    )
}

fn count_outage(why: &str, attempt: &mut Attempt<'_>) -> AfterInterruption {
    if attempt.outages >= MAX_OUTAGES {
        // Blame the host, because that kind of fault never makes the message a dead letter. It must
        // not become one: its last commit may have succeeded, with only the answer lost.
        let detail = format!("the database keeps failing during the transaction: {why}");
        return AfterInterruption::Fail(Fault::new(FaultKind::Host, detail));
    }

    let delay = OUTAGE_BACKOFF.after(Count(attempt.outages.into()), random_jitter());
    attempt.outages += 1;
    AfterInterruption::RetryIn(delay)
}
