//! Tests the requests to SQS with which a handler written for AWS Lambda deletes its own message,
//! or changes its visibility timeout. The host answers these itself. It recognizes them by the
//! receipt handles that it made up, which begin with `pumphouse-receipt`. `AQEB` stands for a real
//! handle.

use std::time::Duration;

use pumphouse_contract::{Fault, FaultKind, Outcome};
use serde_json::{Value, json};

use crate::client::{Handler, request, text};
use crate::server::Server;

type Header = (&'static str, &'static str);

const DELETE: Header = ("x-amz-target", "AmazonSQS.DeleteMessage");
const DELETE_BATCH: Header = ("x-amz-target", "AmazonSQS.DeleteMessageBatch");
const CHANGE: Header = ("x-amz-target", "AmazonSQS.ChangeMessageVisibility");
const CHANGE_BATCH: Header = ("x-amz-target", "AmazonSQS.ChangeMessageVisibilityBatch");
const SIGNED: Header =
    ("authorization", "AWS4-HMAC-SHA256 Credential=A/20261224/eu-west-1/sqs/aws4_request");

const OWN: &str = r#"{"ReceiptHandle": "pumphouse-receipt-m-0"}"#;
const OWN_FORM: &str = "Action=DeleteMessageBatch&DeleteMessageBatchRequestEntry.1.Id=a\
    &DeleteMessageBatchRequestEntry.1.ReceiptHandle=pumphouse-receipt-m-0";

async fn post(server: &Server, (name, value): Header, body: &'static str) -> String {
    let mut request = request("POST", &server.url("/"), body);
    request.headers_mut().insert(name, value.parse().unwrap());
    Handler::of(server).send(request).await
}

#[tokio::test]
async fn a_function_that_deletes_its_message_succeeds_without_reaching_sqs() {
    let server = Server::start();
    assert_eq!(post(&server, DELETE, OWN).await, "{}");
    assert_eq!(post(&server, CHANGE, OWN).await, "{}");

    let batch = r#"{"Entries": [{"Id": "a", "ReceiptHandle": "pumphouse-receipt-m-0"}]}"#;
    let answer: Value = serde_json::from_str(&post(&server, DELETE_BATCH, batch).await).unwrap();
    assert_eq!(answer, json!({ "Successful": [{ "Id": "a" }], "Failed": [] }));

    let answer = post(&server, SIGNED, OWN_FORM).await;
    assert!(answer.contains("<DeleteMessageBatchResultEntry><Id>a</Id>"), "{answer}");
    assert_eq!(server.requests(), 0);
}

/// Sends this request in a call that ends with `result`. Returns the result after the host has
/// adjusted it to the request.
async fn result_after(
    header: Header,
    body: &'static str,
    result: Result<Outcome, Fault>,
) -> Result<Outcome, Fault> {
    let outcomes = outcomes_after(header, body, result.map(|outcome| vec![outcome])).await;
    outcomes.map(|mut outcomes| outcomes.remove(0))
}

async fn outcomes_after(
    (name, value): Header,
    body: &'static str,
    mut result: Result<Vec<Outcome>, Fault>,
) -> Result<Vec<Outcome>, Fault> {
    let server = Server::start();
    let mut request = request("POST", &server.url("/"), body);
    request.headers_mut().insert(name, value.parse().unwrap());

    let mut call = Handler::of(&server).call();
    text(call.start(request).await.unwrap()).await;
    call.state.take_message_requests().apply_to(&mut result);
    result
}

#[tokio::test]
async fn the_visibility_that_a_function_sets_is_the_delay_of_its_retry() {
    let batch =
        r#"{"Entries": [{"ReceiptHandle": "pumphouse-receipt-m-0", "VisibilityTimeout": 7}]}"#;
    let form =
        "Action=ChangeMessageVisibility&ReceiptHandle=pumphouse-receipt-m-0&VisibilityTimeout=9";
    for (header, body, seconds) in [
        (
            CHANGE,
            r#"{"ReceiptHandle": "pumphouse-receipt-m-0", "VisibilityTimeout": 20}"#,
            Some(20),
        ),
        (CHANGE, OWN, Some(0)),
        (CHANGE_BATCH, batch, Some(7)),
        (SIGNED, form, Some(9)),
        (CHANGE, r#"{"ReceiptHandle": "pumphouse-receipt-m-0", "VisibilityTimeout": 43201}"#, None),
        (CHANGE, r#"{"ReceiptHandle": "AQEB", "VisibilityTimeout": 20}"#, None),
    ] {
        let delay = seconds.map(Duration::from_secs);
        let failed = result_after(header, body, Err(Fault::new(FaultKind::Error, "boom"))).await;
        assert_eq!(failed.unwrap_err().retry_delay, delay, "{body}");

        let deferred = result_after(header, body, Ok(Outcome::Defer(None))).await;
        assert_eq!(deferred, Ok(Outcome::Defer(delay)), "{body}");
        assert_eq!(result_after(header, body, Ok(Outcome::Ack)).await, Ok(Outcome::Ack));
    }
}

#[tokio::test]
async fn each_message_of_a_batch_has_its_own_visibility() {
    let json = r#"{"Entries": [
        {"ReceiptHandle": "pumphouse-receipt-m.1-0", "VisibilityTimeout": 7},
        {"ReceiptHandle": "pumphouse-receipt-n-0.2", "VisibilityTimeout": 9}
    ]}"#;
    let form = "Action=ChangeMessageVisibilityBatch\
        &Entry.1.ReceiptHandle=pumphouse-receipt-m.1-0&Entry.1.VisibilityTimeout=7\
        &Entry.2.ReceiptHandle=pumphouse-receipt-n-0.2&Entry.2.VisibilityTimeout=9";
    let expected = [Some(7), None, Some(9)].map(|it| Outcome::Defer(it.map(Duration::from_secs)));

    for (header, body) in [(CHANGE_BATCH, json), (SIGNED, form)] {
        let outcomes = outcomes_after(header, body, Ok(vec![Outcome::Defer(None); 3])).await;
        assert_eq!(outcomes.unwrap(), expected, "{body}");
    }
}

#[tokio::test]
async fn a_fault_says_that_deleting_the_message_had_no_effect() {
    for (header, body, is_deleted) in
        [(DELETE, OWN, true), (SIGNED, OWN_FORM, true), (CHANGE, OWN, false)]
    {
        let result = result_after(header, body, Err(Fault::new(FaultKind::Error, "boom"))).await;
        let detail = result.unwrap_err().detail;
        assert_eq!(detail.contains("only returning removes it"), is_deleted, "{detail}");
    }
}

#[tokio::test]
async fn requests_for_other_messages_and_services_are_sent() {
    let mixed =
        r#"{"Entries": [{"ReceiptHandle": "pumphouse-receipt-m-0"}, {"ReceiptHandle": "AQEB"}]}"#;
    for (header, body) in [
        (DELETE, r#"{"ReceiptHandle": "AQEB"}"#),
        (DELETE_BATCH, mixed),
        (DELETE_BATCH, r#"{"Entries": []}"#),
        (("x-amz-target", "AmazonSQS.SendMessage"), OWN),
        (SIGNED, "Action=DeleteMessage&ReceiptHandle=AQEB"),
        // A request that isn't signed for SQS is sent, even if its body looks like one for SQS. A
        // message's sender may have chosen that body.
        (("authorization", "Bearer token"), OWN_FORM),
    ] {
        let server = Server::start();
        post(&server, header, body).await;
        assert_eq!(server.requests(), 1, "{body}");
    }
}
