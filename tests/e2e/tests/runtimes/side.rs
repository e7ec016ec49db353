//! Gives both sides the same messages with the same pauses. A case's effects are the requests that
//! it sends to a recording server.

use std::thread::sleep;
use std::time::Duration;

use serde::Serialize;

use crate::servers::Servers;

const LIFECYCLE_MESSAGES: usize = 3;
const PAUSE_BETWEEN_MESSAGES: Duration = Duration::from_millis(500);
/// Long enough for a real runtime on a busy machine to finish its background work.
const PAUSE_BEFORE_STOP: Duration = Duration::from_secs(3);

/// The message that a case gets. `effects` is the URL that records its effects.
#[derive(Serialize)]
pub(crate) struct Message<'a> {
    pub(crate) case: &'a str,
    number: usize,
    effects: String,
}

/// Whether the case gets several messages, in one process or instance.
pub(crate) fn is_lifecycle(case: &str) -> bool {
    case.starts_with("lifecycle")
}

/// The real runtime, or a handler.
pub(crate) trait Side {
    /// The side's name in the URL for effects, which keeps the two sides' effects apart.
    const NAME: &'static str;

    /// Returns when the message has been handled, or has failed.
    fn deliver(&mut self, message: &Message<'_>);

    /// Stops, and returns for each case its messages' results, or its first error.
    fn stop(&mut self, cases: &[String]) -> Vec<Result<Vec<String>, String>>;
}

/// What a case did, if none of its messages failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Observation {
    /// One for each message.
    pub(crate) results: Vec<String>,
    pub(crate) effects: Vec<String>,
}

pub(crate) type Outcome = Result<Observation, String>;

/// Returns one outcome for each case.
pub(crate) fn observe<S: Side>(side: &mut S, cases: &[String], servers: &Servers) -> Vec<Outcome> {
    let mut deliver = |case: &str, number| {
        side.deliver(&Message { case, number, effects: servers.effects_url(S::NAME, case) });
    };

    let (lifecycle, others): (Vec<_>, Vec<_>) = cases.iter().partition(|case| is_lifecycle(case));
    for case in others {
        deliver(case, 0);
    }
    if !lifecycle.is_empty() {
        for number in 0..LIFECYCLE_MESSAGES {
            for case in &lifecycle {
                deliver(case, number);
            }
            sleep(PAUSE_BETWEEN_MESSAGES);
        }
        sleep(PAUSE_BEFORE_STOP);
    }

    let observe = |(results, case): (Result<_, _>, &String)| {
        results.map(|results| Observation { results, effects: servers.effects(S::NAME, case) })
    };
    side.stop(cases).into_iter().zip(cases).map(observe).collect()
}
