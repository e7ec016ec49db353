//! Keeps a handler's recent failed requests for its status: those that the host denied, and those
//! that the server failed.

use std::collections::VecDeque;
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_contract::Timestamp;
use pumphouse_contract::activity::{FailedRequest, MAX_FAILED_REQUESTS};
use pumphouse_contract::concurrency::Trouble;
use pumphouse_protocol::common::escape;
use pumphouse_protocol::network::ServerFailure;

/// A failure is listed for this long after its last occurrence.
const KEEP_FOR: Duration = Duration::from_mins(15);
/// Enough for any host name and its port.
const MAX_SERVER_BYTES: usize = 260;

const RATE_ADVICE: &str =
    "; set the subscription's `messages_rate` or `concurrency`, or let the handler call `hold`";

/// The most recent failure comes first.
#[derive(Debug, Default)]
pub(super) struct FailedRequests(Mutex<VecDeque<FailedRequest>>);

impl FailedRequests {
    /// Adds a failure, or counts it again if it is listed already. Denied requests and other
    /// failures each get half of the list, so that failing servers can't displace the denials.
    pub(super) fn record(&self, is_denied: bool, detail: String, at: Timestamp) {
        let mut all = self.0.lock();
        all.retain(|it| at.since(it.at) <= KEEP_FOR);

        let same = all.iter().position(|it| it.is_denied == is_denied && it.detail == detail);
        let times = same.and_then(|index| all.remove(index)).map_or(1, |it| it.times + 1);
        all.push_front(FailedRequest { is_denied, detail, times, at });

        let mut of_this_kind = 0;
        all.retain(|it| {
            of_this_kind += usize::from(it.is_denied == is_denied);
            it.is_denied != is_denied || of_this_kind <= MAX_FAILED_REQUESTS / 2
        });
    }

    pub(super) fn take(&self) -> Vec<FailedRequest> {
        std::mem::take(&mut *self.0.lock()).into()
    }

    pub(super) fn list(&self, now: Timestamp) -> Vec<FailedRequest> {
        self.0.lock().iter().filter(|it| now.since(it.at) <= KEEP_FOR).cloned().collect()
    }
}

/// Describes a server's failure, as the tenant's worker process reports it. Returns `None` for an
/// HTTP status that isn't a failure, which only a compromised worker would report.
pub(super) fn describe(server: &str, failure: ServerFailure) -> Option<String> {
    let server = escape(server, MAX_SERVER_BYTES);
    Some(match failure {
        ServerFailure::Lookup => format!("the DNS lookup for {server} failed"),
        ServerFailure::Refused => format!("{server} refused the connection"),
        ServerFailure::Unreachable => format!("{server} was unreachable"),
        ServerFailure::Tls => format!("the TLS connection to {server} failed"),
        ServerFailure::Closed => format!("{server} closed the connection without an answer"),
        ServerFailure::Timeout => format!("{server} didn't answer in time"),
        ServerFailure::Status(429) => format!("{server} answered 429{RATE_ADVICE}"),
        ServerFailure::Status(status @ 400..=599) => format!("{server} answered {status}"),
        ServerFailure::Status(_) => return None,
    })
}

/// `None` if the server is well, and has only refused this request, as with 404.
pub(super) fn as_trouble(failure: ServerFailure) -> Option<Trouble> {
    match failure {
        ServerFailure::Status(429) => Some(Trouble::Throttling),
        ServerFailure::Status(..500) => None,
        _ => Some(Trouble::Failure),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failing_servers_displace_each_other_but_no_denial() {
        let requests = FailedRequests::default();
        requests.record(true, "denied".into(), Timestamp(0));
        (0..100).for_each(|number| requests.record(false, number.to_string(), Timestamp(0)));
        requests.record(false, "95".into(), Timestamp(0));

        let list = requests.list(Timestamp(0));
        let details: Vec<_> = list.iter().map(|it| it.detail.as_str()).collect();
        assert_eq!(details, ["95", "99", "98", "97", "96", "94", "93", "92", "denied"]);
        assert_eq!(list[0].times, 2);
    }

    #[test]
    fn a_failure_is_forgotten_when_it_stops_occurring() {
        let requests = FailedRequests::default();
        requests.record(true, "denied".into(), Timestamp(0));
        let end = KEEP_FOR.as_millis() as u64;
        assert_eq!(requests.list(Timestamp(end)).len(), 1);
        assert_eq!(requests.list(Timestamp(end + 1)), []);
    }

    #[test]
    fn a_workers_claims_are_checked_and_bounded() {
        assert_eq!(describe("a:1", ServerFailure::Status(200)), None);
        assert_eq!(describe("a:1", ServerFailure::Status(600)), None);

        let text = describe(&"\n\u{1b}x".repeat(10_000), ServerFailure::Refused).unwrap();
        assert!(text.len() < 300 && !text.contains(char::is_control), "{text}");
    }
}
