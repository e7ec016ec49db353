//! Calls to SQS, SNS and Pub/Sub by plain HTTP, without a signature.
//!
//! Tests use them to act as other programs, and to inspect queues and topics.

use std::fmt::Write;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::Request;
use hyper::header::CONTENT_TYPE;
use hyper_util::client::legacy::Client;
use hyper_util::rt::TokioExecutor;
use serde_json::{Value, json};
use tokio::time::timeout;

use crate::Error;

// Longer than the maximum wait of a receive, which is 20 s.
const CALL_TIMEOUT: Duration = Duration::from_secs(40);

// Ten messages of the largest size, with escapes.
const MAX_RESPONSE_SIZE: usize = 16 * 1024 * 1024;

/// An answer of SQS or Pub/Sub.
#[derive(Debug, Clone)]
pub struct Answer {
    /// The HTTP status.
    pub status: u16,
    /// The JSON body. `Null` if it is empty.
    pub body: Value,
}

/// An answer of SNS.
#[derive(Debug, Clone)]
pub struct XmlAnswer {
    /// The HTTP status.
    pub status: u16,
    /// The body as text.
    pub body: String,
}

/// Calls an SQS operation, such as `SendMessage`, with the JSON protocol. Takes at most 40 s. An
/// error status isn't an `Err`.
///
/// # Errors
/// There is no answer, or it isn't JSON.
pub async fn sqs(endpoint: &str, operation: &str, input: &Value) -> Result<Answer, Error> {
    let request = Request::post(format!("{endpoint}/"))
        .header(CONTENT_TYPE, "application/x-amz-json-1.0")
        .header("x-amz-target", format!("AmazonSQS.{operation}"))
        .body(Full::from(input.to_string()))
        .map_err(failed(endpoint))?;
    answer(endpoint, request).await
}

/// Counts the messages of an SQS queue, including those that are in flight or delayed.
///
/// # Errors
/// There is no answer, or the queue doesn't exist.
pub async fn sqs_depth(endpoint: &str, queue: &str) -> Result<u64, Error> {
    let url = format!("{endpoint}/000000000000/{queue}");
    let input = json!({ "QueueUrl": url, "AttributeNames": ["All"] });
    let body = sqs(endpoint, "GetQueueAttributes", &input).await?.body;
    let count = |suffix| {
        let attribute =
            body.pointer(&format!("/Attributes/ApproximateNumberOfMessages{suffix}"))?;
        attribute.as_str()?.parse::<u64>().ok()
    };
    let depth: Option<u64> = ["", "NotVisible", "Delayed"].into_iter().map(count).sum();
    depth.ok_or_else(|| failed(endpoint)(format!("no depth of {queue} in {body}")))
}

/// Calls the REST API of Pub/Sub. Takes at most 40 s. An error status isn't an `Err`.
///
/// `method` is an HTTP method. `path` starts after `/v1/`, for example `projects/P/topics/T` or
/// `projects/P/subscriptions/S:pull`. Message data is base64. If `input` is `Null`, the request has
/// no body.
///
/// # Errors
/// There is no answer, the answer isn't JSON, or `method` or `path` is invalid.
pub async fn pubsub(
    endpoint: &str,
    method: &str,
    path: &str,
    input: &Value,
) -> Result<Answer, Error> {
    let body = if input.is_null() { String::new() } else { input.to_string() };
    let request = Request::builder()
        .method(method)
        .uri(format!("{endpoint}/v1/{path}"))
        .header(CONTENT_TYPE, "application/json")
        .body(Full::from(body))
        .map_err(failed(endpoint))?;
    answer(endpoint, request).await
}

async fn answer(endpoint: &str, request: Request<Full<Bytes>>) -> Result<Answer, Error> {
    let (status, body) = call(endpoint, request).await?;
    let body = if body.is_empty() {
        Value::Null
    } else {
        serde_json::from_slice(&body).map_err(failed(endpoint))?
    };
    Ok(Answer { status, body })
}

/// Calls an SNS action, such as `Publish`, with the query protocol. Takes at most 40 s. An error
/// status isn't an `Err`.
///
/// # Errors
/// There is no answer.
pub async fn sns(
    endpoint: &str,
    action: &str,
    parameters: &[(&str, &str)],
) -> Result<XmlAnswer, Error> {
    let mut form = format!("Action={action}&Version=2010-03-31");
    for (name, value) in parameters {
        form = form + "&" + &percent_encode(name) + "=" + &percent_encode(value);
    }
    let request = Request::post(format!("{endpoint}/"))
        .header(CONTENT_TYPE, "application/x-www-form-urlencoded")
        .body(Full::from(form))
        .map_err(failed(endpoint))?;
    let (status, body) = call(endpoint, request).await?;
    Ok(XmlAnswer { status, body: String::from_utf8_lossy(&body).into_owned() })
}

/// Returns the HTTP status of a GET request. This checks that a server is up if it has no better
/// request for that.
pub(crate) async fn status(endpoint: &str, path: &str) -> Result<u16, Error> {
    let request = Request::get(format!("{endpoint}{path}")).body(Full::default());
    let (status, _) = call(endpoint, request.map_err(failed(endpoint))?).await?;
    Ok(status)
}

async fn call(endpoint: &str, request: Request<Full<Bytes>>) -> Result<(u16, Bytes), Error> {
    let client = Client::builder(TokioExecutor::new()).pool_max_idle_per_host(0).build_http();
    let exchange = async {
        let response = client.request(request).await.map_err(failed(endpoint))?;
        let status = response.status().as_u16();
        let body = Limited::new(response.into_body(), MAX_RESPONSE_SIZE).collect().await;
        let body = body.map_err(|error| failed(endpoint)(error))?;
        Ok((status, body.to_bytes()))
    };
    timeout(CALL_TIMEOUT, exchange).await.map_err(failed(endpoint))?
}

fn failed<E: ToString>(endpoint: &str) -> impl Fn(E) -> Error {
    move |error| Error::Call { endpoint: endpoint.to_owned(), detail: error.to_string() }
}

fn percent_encode(text: &str) -> String {
    text.bytes().fold(String::with_capacity(text.len()), |mut out, byte| {
        if byte.is_ascii_alphanumeric() || b"-_.~".contains(&byte) {
            out.push(char::from(byte));
        } else {
            // Writing to a string can't fail.
            let _ = write!(out, "%{byte:02X}");
        }
        out
    })
}
