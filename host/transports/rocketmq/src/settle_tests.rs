use super::*;
use crate::calls::kind;

#[test]
fn what_a_failed_settlement_means() {
    for (code, expected) in [
        (Some(1), SettleFailure::Retry),
        (Some(2), SettleFailure::Retry),
        (Some(215), SettleFailure::Retry),
        (Some(14), SettleFailure::Retry),
        (None, SettleFailure::Retry),
        (Some(17), SettleFailure::Gone),
        (Some(26), SettleFailure::Gone),
        (Some(208), SettleFailure::Gone),
        (Some(13), SettleFailure::Refused),
        (Some(16), SettleFailure::Refused),
    ] {
        let kind = code.map_or(ErrorKind::Unavailable, kind);
        let fault = Fault { kind, text: String::new(), code };
        assert_eq!(failure(&fault), expected, "{code:?}");
    }
}

/// If the broker refuses a release, it can be repeated. After other errors, the broker may have done it.
#[test]
fn a_release_that_may_have_been_done_is_in_doubt() {
    for (code, doubtful) in [
        (Some(2), false),
        (Some(14), false),
        (Some(17), false),
        (Some(208), false),
        (Some(215), false),
        (Some(1), true),
        (Some(999), true),
        (None, true),
    ] {
        let kind = code.map_or(ErrorKind::Unavailable, kind);
        let failed = Failed::from(Fault { kind, text: String::new(), code });
        assert_eq!(failed.doubtful, doubtful, "{code:?}");
    }
}

#[test]
fn a_delay_is_rounded_up_and_bounded() {
    let days = Duration::from_secs(24 * 60 * 60);
    for (after, expected) in [
        (Duration::ZERO, 0),
        (Duration::from_nanos(1), 1),
        (Duration::from_millis(15), 15),
        (Duration::from_micros(15_001), 16),
        (4 * days, 3 * 24 * 60 * 60 * 1_000),
        (Duration::MAX, 3 * 24 * 60 * 60 * 1_000),
    ] {
        assert_eq!(delay(after), expected);
    }
}
