//! Checks the events that a function written for AWS Lambda gets from SQS and SNS.

use std::time::Duration;

use pumphouse_e2e::script::{handler, reject_until_redriven};
use pumphouse_e2e::{Host, TIMEOUT, TestEnv};
use serde_json::{Value, json};

use crate::common::{Broker, block_on, replace_provision};
use crate::sqs::fixture::{self, queue_arn, topic_arn};
use crate::sqs::{ENDPOINT, Sqs, send};

pumphouse_e2e::tests! {
    the_event_of_sqs_has_its_system_attributes_and_the_body_as_it_was_sent: sqs,
    the_event_of_sns_has_the_fields_of_the_envelope_also_in_a_redrive: sqs,
    with_raw_delivery_a_publisher_cannot_choose_the_topic: sqs,
    a_function_for_sns_never_gets_an_envelope_by_mistake: sqs,
    a_function_that_sets_its_visibility_and_fails_is_retried_after_that_time: sqs,
    a_rehearsal_warns_if_the_visibility_timeout_gave_far_more_time: sqs,
}

/// A configuration whose handler gets Lambda events of the kind `trigger`. `source` adds keys to
/// `source.sqs`, as in `, topic = 'orders'`, and may be empty.
fn config(sqs: &Sqs, trigger: &str, queue: &str, source: &str) -> String {
    format!(
        "{}{}lambda_trigger = '{trigger}'\n\
         [subscriptions.work]\nhandler = 'acme/work'\n\
         source.sqs = {{ queue = '{queue}'{source} }}\ndead_letter.sqs.queue = 'dead-{queue}'\n",
        sqs.section(),
        handler("10s"),
    )
}

fn start(sqs: &Sqs, trigger: &str, queue: &str, source: &str) -> (TestEnv, Host) {
    let env = sqs.env();
    env.configure(&config(sqs, trigger, queue, source));
    let host = env.start();
    (env, host)
}

fn log_event() -> Value {
    json!({ "do": "lambda-event" })
}

/// A body that looks like an SNS envelope, and also tells the test handler to log its event.
fn envelope() -> Value {
    json!({ "do": "lambda-event", "Type": "Notification", "TopicArn": "other", "Message": "inner" })
}

/// Waits for the handler's call with this index, and returns the first record of its Lambda event.
fn wait_for_record(host: &Host, index: usize) -> Value {
    let line = host.wait_for(TIMEOUT, "an event", || {
        host.log.lines().into_iter().filter(|it| it.field("context") == "lambda-event").nth(index)
    });
    serde_json::from_str::<Value>(line.field("text")).unwrap()["Records"][0].take()
}

fn wait_for_dead_letter(env: &TestEnv, host: &Host) -> String {
    host.wait_for(TIMEOUT, "a dead letter", || {
        Some(env.dead_letters(&["list", "--json"]).stdout).filter(|list| !list.is_empty())
    })
}

/// Publishes with the subject `paid`, and one attribute with the value 7.
fn publish(topic: &str, body: &Value, attribute: &str) {
    let message = json!({
        "MessageBody": body.to_string(),
        "Subject": "paid",
        "MessageAttributes": { attribute: { "DataType": "Number", "StringValue": "7" } },
    });
    block_on(fixture::publish(&ENDPOINT, topic, message));
}

fn the_event_of_sqs_has_its_system_attributes_and_the_body_as_it_was_sent() {
    let sqs = Sqs::new();
    let queue = sqs.queue("fifo");
    let (_env, host) = start(&sqs, "sqs", &queue, "");

    let text = |value| json!({ "DataType": "String", "StringValue": value });
    let input = json!({
        "MessageBody": envelope().to_string(),
        "MessageGroupId": "group",
        "MessageDeduplicationId": "once",
        "MessageAttributes": { "content-type": text("text/plain"), "SenderId": text("forged") },
    });
    let sent = block_on(fixture::send(&ENDPOINT, &queue, input));

    let record = wait_for_record(&host, 0);
    assert_eq!(record["body"], envelope().to_string());
    assert_eq!(record["messageAttributes"]["content-type"]["stringValue"], "text/plain");
    assert!(record["md5OfMessageAttributes"].is_string(), "{record:#}");
    assert_eq!(record["md5OfMessageAttributes"], sent["MD5OfMessageAttributes"]);
    assert_eq!(record["eventSourceARN"], queue_arn(&queue));

    let attributes = &record["attributes"];
    assert_eq!(attributes["SenderId"], "000000000000");
    assert_eq!(attributes["MessageDeduplicationId"], "once");
    assert!(attributes["SequenceNumber"].is_string(), "{record:#}");
}

fn the_event_of_sns_has_the_fields_of_the_envelope_also_in_a_redrive() {
    let sqs = Sqs::new();
    let name = sqs.queue("standard");
    let source = format!(", topic = '{name}', envelope = 'enveloped'");
    let (env, host) = start(&sqs, "sns", &name, &source);

    let body = json!({ "do": "lambda-event", "then": reject_until_redriven(&json!("ack")) });
    publish(&name, &body, "Subject");
    let first = wait_for_record(&host, 0)["Sns"].take();
    assert_eq!(first["Message"], body.to_string());
    assert_eq!(first["TopicArn"], topic_arn(&name));
    assert_eq!(first["Subject"], "paid");
    assert_eq!(first["Signature"], "EXAMPLE");
    assert_eq!(
        first["MessageAttributes"],
        json!({ "Subject": { "Type": "String", "Value": "7" } })
    );

    wait_for_dead_letter(&env, &host);
    let _ = env.dead_letters(&["redrive", "--all"]).ok();
    let second = wait_for_record(&host, 1)["Sns"].take();
    for name in ["MessageId", "TopicArn", "Subject", "Message"] {
        assert_eq!(second[name], first[name], "{name}");
    }
    // The redriven event has a new timestamp, because a function may skip events that look old.
    assert!(second["Timestamp"].as_str() > first["Timestamp"].as_str(), "{second:#}");
}

fn with_raw_delivery_a_publisher_cannot_choose_the_topic() {
    let sqs = Sqs::new();
    let name = sqs.queue("standard");
    let (_env, host) = start(&sqs, "sns", &name, &format!(", topic = '{name}'"));

    publish(&name, &envelope(), "snsTopicArn");
    let sns = wait_for_record(&host, 0)["Sns"].take();
    assert_eq!(sns["TopicArn"], topic_arn(&name));
    assert_eq!(sns["Message"], envelope().to_string());
    assert_eq!(sns["MessageAttributes"]["snsTopicArn"]["Value"], "7");
}

fn a_function_for_sns_never_gets_an_envelope_by_mistake() {
    let sqs = Sqs::new();
    let queue = sqs.queue("standard");
    let mut envelope = envelope();
    envelope["TopicArn"] = topic_arn(&queue).into();

    // With `provision = "assume"`, the host knows only the topic's name. It doesn't check whether
    // the topic delivers raw messages or envelopes.
    let topic = format!(", topic = '{queue}'");
    for (provision, source) in [("create", ""), ("create", &*topic), ("assume", &*topic)] {
        let env = sqs.env();
        let line = format!("provision = {provision:?}");
        env.configure(&replace_provision(&config(&sqs, "sns", &queue, source), &line));
        let host = env.start();

        send(&queue, "", &envelope);
        host.wait_until(TIMEOUT, "the advice", || host.log.text().contains("source.sqs.envelope"));
        send(&queue, "", &log_event());
        assert_eq!(wait_for_record(&host, 0)["Sns"]["Message"], log_event().to_string());
        host.stop();
    }
}

fn a_function_that_sets_its_visibility_and_fails_is_retried_after_that_time() {
    let sqs = Sqs::new();
    let (env, queue) = (sqs.env(), sqs.queue("standard"));
    let config = config(&sqs, "sqs", &queue, "").replace("conformance.wasm", "http.wasm").replace(
        "lambda_trigger",
        "grants.http = [{ host = 'http://sqs.example.com', methods = ['POST'] }]\nlambda_trigger",
    );
    env.configure(&(config + "max_deliveries = 2\nretry.backoff = '0s'\n"));
    let host = env.start();

    let input = json!({ "ReceiptHandle": "pumphouse-receipt-m-0", "VisibilityTimeout": 4 });
    let request = json!({
        "method": "POST",
        "authority": "sqs.example.com",
        "headers": [["x-amz-target", "AmazonSQS.ChangeMessageVisibility"]],
        "text": input.to_string(),
    });
    send(&queue, "", &json!({ "requests": [request], "fail": true }));
    wait_for_dead_letter(&env, &host);

    let mut calls = host.log.lines();
    calls.retain(|line| line.is_from_guest() && line.field("text").contains(r#""status":200"#));
    let [first, second] = calls.as_slice() else { panic!("{}", host.log.text()) };
    let delay = second.at().duration_since(first.at()).unsigned_abs();
    assert!(delay >= Duration::from_secs(4), "{delay:?}");
}

fn a_rehearsal_warns_if_the_visibility_timeout_gave_far_more_time() {
    const WARNING: &str = "warning: a failing message uses up its 3 deliveries within 3s, but had \
        40s with the queue's visibility timeout of 20s";
    let sqs = Sqs::new();
    let (env, queue) = (sqs.env(), sqs.queue("standard"));
    block_on(fixture::create_queue(&ENDPOINT, &queue, json!({ "VisibilityTimeout": "20" })));

    let rehearse = |keys: &str| {
        env.configure(&(config(&sqs, "sqs", &queue, "") + keys));
        env.command("check", &["--connect"]).ok().stdout
    };
    let output = rehearse("max_deliveries = 3");
    assert!(output.contains(WARNING), "{output}");
    for keys in ["max_deliveries = 3\nretry.backoff = '10s'", "max_deliveries = 20", ""] {
        assert!(!rehearse(keys).contains("visibility timeout"), "{keys}");
    }
}
