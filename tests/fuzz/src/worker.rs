//! The fuzz target for the events that a worker sends to its host. A worker may be compromised, so
//! the host must check every value.

use std::time::Duration;

use pumphouse_contract::hold::{MAX_HOLD, MIN_HOLD};
use pumphouse_contract::{CallReport, Outcome};
use pumphouse_sandbox::protocol::{Event, Request, decode_event};
use pumphouse_sandbox::{check_answer, check_publication};

/// How long the call took on the host's clock.
const ELAPSED: Duration = Duration::from_secs(1);
const MAX_LINE_BYTES: usize = 4_096;
const MAX_LINES: usize = 32;
/// The highest usage figure that the host may accept for one call. It adds up the figures of many
/// calls, and the sum must not overflow.
const MAX_COUNT: u64 = 1 << 40;

/// Decodes the bytes as one frame from a worker, without the length prefix. Then applies the host's
/// checks, and inspects the result.
///
/// # Panics
/// If the host would use a value that no honest worker can send.
pub fn worker(data: &[u8]) {
    let Some(event) = decode_event(data) else { return };
    match event {
        Event::Finished(_, Some(answer)) => {
            // Pretends that the call had one or two messages, to match the number of outcomes if
            // possible. With any other number, the host must notice the mismatch.
            let messages = answer.result.as_ref().map_or(1, |it| it.0.len().clamp(1, 2));
            check_answer(*answer, messages, ELAPSED)
                .split(messages)
                .into_iter()
                .for_each(check_report);
        }
        Event::Request(_, Request::Publish { message, .. }) => {
            check_delay(check_publication(message).delay);
        }
        _ => {}
    }
}

fn check_report(CallReport { result, usage, output, hold, .. }: CallReport) {
    assert!(usage.cpu <= ELAPSED && usage.instantiation <= ELAPSED, "{usage:?}");
    let counts = [usage.memory_peak, usage.host_calls, usage.bytes_in, usage.bytes_out];
    assert!(counts.iter().all(|count| *count <= MAX_COUNT), "{usage:?}");
    assert!(hold.is_none_or(|hold| (MIN_HOLD..=MAX_HOLD).contains(&hold)), "{hold:?}");
    check_lines(&output);

    match result {
        Ok(Outcome::Ack | Outcome::Reject(_)) => {}
        Ok(Outcome::Defer(delay)) => check_delay(delay),
        Err(fault) => {
            check_lines(&[fault.detail]);
            check_lines(&fault.backtrace);
            check_lines(&fault.last_logs);
        }
    }
}

/// Checks that a delay fits into 64 bits of milliseconds, as every delay from a real handler does.
fn check_delay(delay: Option<Duration>) {
    assert!(u64::try_from(delay.unwrap_or_default().as_millis()).is_ok(), "{delay:?}");
}

fn check_lines(lines: &[String]) {
    assert!(lines.len() <= MAX_LINES, "{} lines", lines.len());
    for line in lines {
        assert!(line.len() <= MAX_LINE_BYTES && !line.contains(char::is_control), "{line:?}");
    }
}
