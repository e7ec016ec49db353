//! Tests that no call repeats an HTTP write that has followed the handler's own commit.

use pumphouse_pump::may_repeat_write;

use super::{assert_rejected, handle, rejections};
use crate::common::Setup;
use crate::common::ledger::{Ending, Has, Ledger};

/// Each of these normally leads to another call.
const FAILURES: [Ending; 6] = [
    Ending::Trap,
    Ending::Defer,
    Ending::Aborted,
    Ending::Deadlock,
    Ending::CommitRefused,
    Ending::CommitLost,
];

fn writing(ledger: &Ledger, ending: Ending) -> Setup {
    ledger.records().writes_after_commit = true;
    ledger.records().endings.push_back(ending);
    ledger.setup(Has::Database)
}

#[tokio::test(start_paused = true)]
async fn t_9_a_failure_after_the_write_is_a_dead_letter_that_names_both_choices() {
    for ending in FAILURES {
        let ledger = Ledger::default();
        let setup = writing(&ledger, ending);

        handle(&setup, "a").await;

        assert_rejected(&setup, r#"to "manual" to keep such commits, or to "per_call" to retry"#);
        let records = ledger.records();
        assert_eq!((records.calls.len(), records.rows_of("a")), (1, 0), "{ending:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn t_9_the_operator_can_ask_for_retries() {
    for ending in FAILURES {
        let ledger = Ledger::default();
        let mut setup = writing(&ledger, ending);
        setup.binding().grants.repeats_writes = true;

        handle(&setup, "a").await;

        let records = ledger.records();
        assert_eq!((records.calls.len(), records.rows_of("a")), (2, 1), "{ending:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn t_9_the_active_version_does_not_repeat_a_canarys_write() {
    for ending in [Ending::Trap, Ending::Reject] {
        let mut ledger = Ledger::default();
        ledger.add_canary();
        let setup = writing(&ledger, ending);

        handle(&setup, "a").await;

        assert_rejected(&setup, "not retried");
        assert_eq!(ledger.records().calls.len(), 1, "{ending:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn t_9_a_rejection_after_the_write_warns_a_redrive() {
    let ledger = Ledger::default();
    let setup = writing(&ledger, Ending::Reject);

    handle(&setup, "a").await;

    let rejections = rejections(&setup);
    assert!(matches!(&rejections[..], [only] if may_repeat_write(only)), "{rejections:?}");
    assert!(!rejections[0].contains("not retried"), "the handler's rejection must stay one");
}
