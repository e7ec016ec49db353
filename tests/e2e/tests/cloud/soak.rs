//! Runs the soak test with an operator on two hosts that share SQS queues.

use pumphouse_e2e::soak::{self, ORDERED, Queues};
use pumphouse_e2e::{TIMEOUT, wait_until};
use pumphouse_test_brokers::unique;
use serde_json::json;

use crate::common::new_env;
use crate::sqs::{SERVER, call, depth};

pumphouse_e2e::tests! {
    an_operator_of_two_hosts_on_sqs_loses_nothing_and_stalls_nobody,
}

fn an_operator_of_two_hosts_on_sqs_loses_nothing_and_stalls_nobody() {
    soak::run(&Sqs { prefix: unique("soak") }, &[new_env("", ""), new_env("", "")]);
}

struct Sqs {
    prefix: String,
}

impl Sqs {
    fn name(&self, queue: &str) -> String {
        let suffix = if queue.ends_with(ORDERED) { ".fifo" } else { "" };
        format!("{}-{queue}{suffix}", self.prefix)
    }
}

impl Queues for Sqs {
    fn section(&self) -> String {
        let endpoint = SERVER.endpoint();
        format!(
            "[sqs]\nregion = \"us-east-1\"\nendpoint = \"{endpoint}\"\nprovision = \"create\"\n"
        )
    }

    fn endpoint(&self, queue: &str) -> String {
        format!("sqs.queue = \"{}\"", self.name(queue))
    }

    fn send(&self, queue: &str, key: Option<&str>, body: &str) {
        let mut input = json!({ "MessageBody": body });
        if let Some(key) = key {
            input["MessageGroupId"] = key.into();
            input["MessageDeduplicationId"] = unique("message").into();
        }
        call(&self.name(queue), "SendMessage", input);
    }

    fn is_empty(&self, queue: &str) -> bool {
        depth(&self.name(queue)) == 0
    }

    fn dead_letters(&self, subscription: &str) -> Vec<String> {
        let name = self.name(&soak::dead_letters_of(subscription));
        let mut bodies = Vec::new();
        wait_until(3 * TIMEOUT, &format!("all messages of {name}"), || {
            let response = call(&name, "ReceiveMessage", json!({ "MaxNumberOfMessages": 10 }));
            for message in response["Messages"].as_array().into_iter().flatten() {
                bodies.push(message["Body"].as_str().unwrap().to_owned());
                call(&name, "DeleteMessage", json!({ "ReceiptHandle": message["ReceiptHandle"] }));
            }
            depth(&name) == 0
        });
        bodies
    }
}
