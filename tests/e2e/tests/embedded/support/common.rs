//! Helpers that the tests with the embedded broker share.

use std::collections::BTreeSet;

use pumphouse_e2e::TestEnv;
use pumphouse_e2e::script::handler;
use serde_json::Value;

/// The configuration of the handler `acme/work` and the subscription `work`. `extra` adds lines to
/// the subscription.
pub(crate) fn work(extra: &str) -> String {
    handler("2s")
        + &format!(
            "\n[subscriptions.work]\nsource = {{ embedded.queue = \"work\" }}\nhandler = \"acme/work\"\n{extra}\n"
        )
}

pub(crate) fn set(ids: &[String]) -> BTreeSet<String> {
    ids.iter().cloned().collect()
}

/// A header of a message from [`TestEnv::peek`].
pub(crate) fn header<'a>(message: &'a Value, name: &str) -> &'a str {
    message["headers"][name].as_str().unwrap_or_default()
}

/// For each dead letter in a queue, the id of its original message.
pub(crate) fn originals(env: &TestEnv, queue: &str) -> Vec<String> {
    let waiting = env.peek(queue);
    waiting.iter().map(|copy| header(copy, "originalMessageId").to_owned()).collect()
}
