//! The handler's side of the comparison with the real runtimes. It builds a project, and runs each
//! case in a new instance on a real host.

use std::collections::{BTreeSet, HashMap};
use std::path::Path;
use std::time::Duration;

use pumphouse_e2e::{BUILD_TIMEOUT, Host, TestEnv, build_project, publish_to, wait_until};
use serde_json::{Value, json};

use crate::servers::Servers;
use crate::side::{Message, Side, is_lifecycle};

/// Longer than the default, so that a busy machine doesn't change a verdict.
const DEADLINE: Duration = Duration::from_secs(120);

/// The prefix of every dead letter's error here.
const ONLY_DELIVERY_FAILED: &str = "max_deliveries reached: delivery 1 of 1 failed ";

pub(crate) struct HandlerSide<'a> {
    env: &'a TestEnv,
    host: Option<Host>,
    /// How many messages the test has published to each subscription.
    delivered: HashMap<String, u64>,
}

impl<'a> HandlerSide<'a> {
    /// Fails with the program's error if it refuses to build or to start the project.
    pub(crate) fn start(
        env: &'a TestEnv,
        folder: &Path,
        cases: &[String],
        servers: &Servers,
    ) -> Result<Self, String> {
        let output = build_project(env, folder);
        if output.code != 0 {
            assert_eq!(output.code, 1, "the build has crashed: {output:#?}");
            return Err(format!("build: {}", first_error(&output.stderr)));
        }

        let names = BTreeSet::from_iter(cases.iter().map(|case| subscription_of(case)));
        let grants = servers.grants();
        env.configure(&String::from_iter(names.iter().map(|name| configuration(name, &grants))));

        let mut host = env.spawn();
        let mut problem = None;
        wait_until(BUILD_TIMEOUT, "a start", || {
            assert!(host.is_running(), "the host has ended:\n{}", host.log.text());
            let status = host.status();
            let mut handlers = status["handlers"].as_array().into_iter().flatten();
            problem = handlers.find_map(|handler| handler["problem"].as_str()).map(str::to_owned);
            problem.is_some() || host.is_working()
        });
        match problem {
            Some(problem) => Err(format!("start: {problem}")),
            None => Ok(Self { env, host: Some(host), delivered: HashMap::new() }),
        }
    }

    /// The messages in a queue, each with its parsed body.
    fn peek(&self, subscription: &str, suffix: &str) -> Vec<(Value, Value)> {
        let with_body = |message: Value| {
            let body = message["body"].as_str().expect("a text");
            (serde_json::from_str(body).expect("JSON"), message)
        };
        self.env.peek(&format!("{subscription}-{suffix}")).into_iter().map(with_body).collect()
    }
}

impl Side for HandlerSide<'_> {
    const NAME: &'static str = "handler";

    fn deliver(&mut self, message: &Message<'_>) {
        let host = self.host.as_ref().expect("a running host");
        let name = subscription_of(message.case);
        let delivered = self.delivered.entry(name.clone()).or_default();
        *delivered += 1;

        let _ = publish_to(&self.env.admin(), &name, &json!(message));
        host.wait_until(2 * DEADLINE, message.case, || {
            let status = host.status_of("subscriptions", &name);
            let count = |key: &str| status[key].as_u64().unwrap_or_default();
            count("handled") + count("rejected") >= *delivered && count("in_flight") == 0
        });
    }

    fn stop(&mut self, cases: &[String]) -> Vec<Result<Vec<String>, String>> {
        let peek_all =
            |suffix| Vec::from_iter(self.delivered.keys().flat_map(|it| self.peek(it, suffix)));
        let (results, dead_letters) = (peek_all("results"), peek_all("failed"));
        assert_eq!(self.host.take().expect("a running host").stop(), 0);

        let text = |value: &Value| value.as_str().expect("a text").to_owned();
        let results_of = |case: &String| {
            if let Some((_, failed)) = dead_letters.iter().find(|(body, _)| body["case"] == *case) {
                let error = text(&failed["headers"]["rejectionMessage"]);
                return Err(error.replace(ONLY_DELIVERY_FAILED, "call "));
            }
            let own = results.iter().filter(|(body, _)| body["case"] == *case);
            Ok(own.map(|(body, _)| text(&body["result"])).collect())
        };
        cases.iter().map(results_of).collect()
    }
}

/// The name of the subscription and handler that run a case. A case whose name starts with
/// `lifecycle` gets a separate subscription, so that it keeps its instance between messages. Other
/// cases share one if their names are equal up to the first dot. One subscription for all would be
/// simpler, but `peek` shows only 100 results.
fn subscription_of(case: &str) -> String {
    let topic = case.split('.').next().unwrap_or(case);
    let name = if is_lifecycle(case) { case } else { topic };
    name.to_lowercase().replace(['.', '_'], "-")
}

fn configuration(name: &str, grants: &str) -> String {
    let (reuses_instances, deadline) = (is_lifecycle(name), DEADLINE.as_secs());
    format!(
        r#"[tenants.acme.handlers.{name}]
component = "handler.wasm"
reuse_instances = {reuses_instances}
limits.deadline = "{deadline}s"
grants.publish.results.embedded.queue = "{name}-results"
{grants}

[subscriptions.{name}]
source.embedded.queue = "{name}"
handler = "acme/{name}"
concurrency = 1
max_deliveries = 1
dead_letter.embedded.queue = "{name}-failed"

"#
    )
}

/// Leaves out the progress that a build prints before its error.
fn first_error(output: &str) -> &str {
    output.find("error").map_or(output, |start| &output[start..])
}
