//! Deliveries and their results, as `pumphouse tail` and `pumphouse invoke` print them.

use pumphouse_contract::activity::DeliveryRecord;
use pumphouse_contract::{CallReport, FaultKind, Outcome};
use serde::{Deserialize, Serialize};

/// The deliveries since the previous request.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct DeliveryList {
    pub deliveries: Vec<Delivery>,
    /// The value of `after` for the next request.
    pub next: u64,
    /// The number of deliveries whose records the host dropped before the client read them.
    pub skipped: u64,
}

/// The JSON format of a [`DeliveryRecord`], which explains the fields.
#[derive(Debug, Serialize, Deserialize)]
pub struct Delivery {
    pub at: String,
    pub subscription: String,
    pub handler: String,
    /// Whether one handler gets all messages of the subscription.
    pub has_single_handler: bool,
    pub message_id: String,
    pub version: String,
    pub delivery_count: u32,
    pub published: Vec<PublishedMessage>,
    #[serde(default)]
    pub published_count: usize,
    #[serde(flatten)]
    pub result: CallResult,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub duration_seconds: Option<f64>,
    /// Missing unless the call had several messages.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub batch_size: Option<usize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub output: Option<Vec<String>>,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct PublishedMessage {
    pub destination: String,
    pub idempotency_key: String,
    pub body_bytes: usize,
}

/// The result of a call or a delivery. A call has either an outcome or a fault. A delivery may have
/// both: its outcome is then what the host did about the fault.
#[derive(Debug, Serialize, Deserialize)]
pub struct CallResult {
    #[serde(flatten)]
    pub outcome: Option<JsonOutcome>,
    #[serde(flatten)]
    pub fault: Option<JsonFault>,
    /// The length of the *hold* that the handler has asked for: its subscription starts no new
    /// calls for this long.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hold_ms: Option<u64>,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(tag = "outcome", rename_all = "lowercase")]
pub enum JsonOutcome {
    Ack,
    Defer { after_ms: Option<u64> },
    Reject { reason: String, description: String },
}

#[derive(Debug, Serialize, Deserialize)]
pub struct JsonFault {
    pub fault: String,
    pub detail: String,
}

impl Delivery {
    pub(crate) fn new(record: &DeliveryRecord, has_single_handler: bool) -> Self {
        let call = record.call.as_ref();
        let fault = call.and_then(|call| call.fault.as_ref());
        let published = record.published.iter().map(|message| PublishedMessage {
            destination: message.destination.to_string(),
            idempotency_key: message.idempotency_key.clone(),
            body_bytes: message.body_bytes,
        });

        Self {
            at: record.at.rfc3339(),
            subscription: record.subscription.to_string(),
            handler: record.handler.to_string(),
            has_single_handler,
            message_id: record.message_id.clone(),
            version: record.version.clone(),
            delivery_count: record.count.0,
            published: published.collect(),
            published_count: record.published_count,
            result: CallResult {
                outcome: Some(JsonOutcome::from(&record.outcome)),
                fault: fault.map(|(kind, detail)| JsonFault::new(*kind, detail)),
                hold_ms: None,
            },
            duration_seconds: call.map(|call| call.took.as_secs_f64()),
            batch_size: call.map(|call| call.batch_size).filter(|size| *size > 1),
            output: call.map(|call| call.output.clone()),
        }
    }
}

impl From<&CallReport> for CallResult {
    fn from(CallReport { result, hold, .. }: &CallReport) -> Self {
        Self {
            outcome: result.as_ref().ok().map(JsonOutcome::from),
            fault: result.as_ref().err().map(|fault| JsonFault::new(fault.kind, &fault.detail)),
            hold_ms: hold.map(|hold| hold.as_millis() as u64),
        }
    }
}

impl From<&Outcome> for JsonOutcome {
    fn from(outcome: &Outcome) -> Self {
        match outcome {
            Outcome::Ack => Self::Ack,
            Outcome::Defer(after) => {
                Self::Defer { after_ms: after.map(|after| after.as_millis() as u64) }
            }
            Outcome::Reject(rejection) => Self::Reject {
                reason: rejection.reason.label().to_owned(),
                description: rejection.description.clone(),
            },
        }
    }
}

impl JsonFault {
    fn new(kind: FaultKind, detail: &str) -> Self {
        Self { fault: kind.label().to_owned(), detail: detail.to_owned() }
    }
}
