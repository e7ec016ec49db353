//! Runs the soak test with an operator on the embedded broker.

use pumphouse_e2e::soak::{self, Queues};
use pumphouse_e2e::{TestEnv, post};
use serde_json::json;

use crate::soak::peek;

pub(crate) fn an_operator_loses_nothing_and_stalls_nobody() {
    let envs = [TestEnv::with_host("", "")];
    soak::run(&Embedded(&envs[0]), &envs);
}

struct Embedded<'a>(&'a TestEnv);

impl Queues for Embedded<'_> {
    fn section(&self) -> String {
        String::new()
    }

    fn endpoint(&self, queue: &str) -> String {
        format!("embedded.queue = \"{queue}\"")
    }

    fn send(&self, queue: &str, key: Option<&str>, body: &str) {
        let url = format!("{}/v1/queues/{queue}/messages", self.0.admin());
        let response = post(&url, &json!({ "body": body, "ordering_key": key }));
        assert_eq!(response.status, 201, "{response:?}");
    }

    fn is_empty(&self, queue: &str) -> bool {
        peek(self.0, queue).is_empty()
    }

    /// A peek would show only the first hundred.
    fn dead_letters(&self, subscription: &str) -> Vec<String> {
        let file = format!("rest-of-{subscription}.json");
        let _ =
            self.0.dead_letters(&["discard", "--subscription", subscription, "--save", &file]).ok();
        assert!(self.is_empty(&soak::dead_letters_of(subscription)));
        soak::saved_bodies(&self.0.path(&file))
    }
}
