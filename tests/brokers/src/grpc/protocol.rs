//! The faults that a test can simulate only with the gRPC proxy.

use std::sync::Arc;

use super::limits::ADMINISTRATOR_QUOTA;
use crate::proxy::{Applied, Protocol, Rate, RuleBuilder};

/// Changes a message of the response. Also gets the first message of the request.
pub(super) type Edit = dyn Fn(&[u8], Vec<u8>) -> Vec<u8> + Send + Sync;

/// The gRPC protocol for the proxy. If a rule loses a request or its answer, the call is reset
/// (`RST_STREAM`, `INTERNAL_ERROR`). For a stream, losing the answer means resetting it as soon as
/// the server has sent its headers.
#[derive(Debug)]
pub struct Grpc;

impl Protocol for Grpc {
    type Operation = String;
    /// The first message in protobuf format, not decompressed. Empty if the call has none.
    type Request = [u8];
    type Fault = Fault;

    const QUOTA: Option<Rate> = Some(ADMINISTRATOR_QUOTA);
}

#[derive(Clone)]
pub enum Fault {
    Status { code: u32, message: String },
    Hang,
    Rewrite(Arc<Edit>),
}

impl RuleBuilder<'_, Grpc> {
    /// Answers with this gRPC status. The server doesn't get the call.
    pub fn status(self, code: u32, message: &str) -> Applied {
        self.inject(Fault::Status { code, message: message.to_owned() })
    }

    /// Never answers, and doesn't forward the call. It stays open until the client cancels it or
    /// its connection closes.
    pub fn hang(self) -> Applied {
        self.inject(Fault::Hang)
    }

    /// Forwards the call, and changes every message of the answer. `edit` gets the first message of
    /// the request and the message to change, both in protobuf format. Compressed messages aren't
    /// changed.
    pub fn rewrite(
        self,
        edit: impl Fn(&[u8], Vec<u8>) -> Vec<u8> + Send + Sync + 'static,
    ) -> Applied {
        self.inject(Fault::Rewrite(Arc::new(edit)))
    }
}
