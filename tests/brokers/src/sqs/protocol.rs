//! The faults that a test can simulate only with the SQS proxy.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use serde_json::{Value, json};

use super::edit::Edit;
use crate::proxy::{Applied, Protocol, Rate, RuleBuilder};

/// The HTTP API of SQS and SNS. If a request or its answer is lost, the connection closes.
#[derive(Debug)]
pub struct SqsHttp;

impl Protocol for SqsHttp {
    type Operation = String;
    /// The body. `Null` if it isn't JSON.
    type Request = Value;
    type Fault = Fault;

    /// An account's limit on `ListSubscriptionsByTopic`. See
    /// <https://docs.aws.amazon.com/general/latest/gr/sns.html#limits_sns_api>.
    const QUOTA: Option<Rate> = Some(Rate { requests: 30, period: Duration::from_secs(1) });
}

#[derive(Clone)]
pub enum Fault {
    Error { status: u16, error_header: String, body: Bytes },
    Hang,
    HeadersOnly,
    Rewrite(Arc<Edit>),
    FailEntries { first: usize, code: String, sender_fault: bool },
}

impl RuleBuilder<'_, SqsHttp> {
    /// Answers with an SQS error, such as 400 and `OverLimit`. A status from 500 on means that the
    /// server caused it.
    pub fn error(self, status: u16, code: &str, message: &str) -> Applied {
        let body = json!({ "__type": format!("com.amazonaws.sqs#{code}"), "message": message });
        let fault = if status < 500 { "Sender" } else { "Receiver" };
        let error_header = format!("{code};{fault}");
        self.inject(Fault::Error { status, error_header, body: body.to_string().into() })
    }

    /// Never answers, and doesn't forward the request. The connection stays open until the client
    /// or the proxy closes it.
    pub fn hang(self) -> Applied {
        self.inject(Fault::Hang)
    }

    /// Sends only the headers of an answer, and doesn't forward the request.
    pub fn headers_only(self) -> Applied {
        self.inject(Fault::HeadersOnly)
    }

    /// Forwards the request, and changes the answer. `edit` gets the JSON of the request and of the
    /// answer. The module [`edit`](super::edit) has common changes. An answer that isn't JSON stays
    /// unchanged.
    pub fn rewrite(self, edit: impl Fn(&Value, &mut Value) + Send + Sync + 'static) -> Applied {
        self.inject(Fault::Rewrite(Arc::new(edit)))
    }

    /// Removes the first `first` entries from a batch request, and reports them as failed. The
    /// server gets only the others.
    pub fn fail_entries(self, first: usize, code: &str, sender_fault: bool) -> Applied {
        self.inject(Fault::FailEntries { first, code: code.to_owned(), sender_fault })
    }
}
