//! Requests with which a function for Lambda deletes its message, or changes its visibility.

use serde_json::{Value, json};

use crate::client::{Handler, request};
use crate::server::Server;

type Header = (&'static str, &'static str);

const DELETE: Header = ("x-amz-target", "AmazonSQS.DeleteMessage");
const DELETE_BATCH: Header = ("x-amz-target", "AmazonSQS.DeleteMessageBatch");
const CHANGE: Header = ("x-amz-target", "AmazonSQS.ChangeMessageVisibility");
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
        // A sender may have chosen the body of a webhook.
        (("authorization", "Bearer token"), OWN_FORM),
    ] {
        let server = Server::start();
        post(&server, header, body).await;
        assert_eq!(server.requests(), 1, "{body}");
    }
}
