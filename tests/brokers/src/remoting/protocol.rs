//! The faults that a test can simulate only with the RocketMQ proxy.

use std::sync::Arc;

use super::call::Answer;
use super::frame::Fields;
use crate::proxy::{Applied, Protocol, RuleBuilder};

/// A request that the proxy received, even if it wasn't forwarded.
#[derive(Debug, Clone)]
pub struct Request {
    /// The request code, one of [`code`](super::code).
    pub code: i32,
    pub(super) fields: Fields,
}

impl Request {
    /// Returns a header field such as `topic`. The fields of `SEND_MESSAGE_V2` have names of one
    /// letter.
    #[must_use]
    pub fn field(&self, name: &str) -> Option<&str> {
        self.fields.get(name).map(String::as_str)
    }
}

/// Changes an answer. Also gets the request.
pub(super) type Edit = dyn Fn(&Request, &mut Answer) + Send + Sync;

/// RocketMQ's protocol. If a request or its answer is lost, the connection stays open, and the
/// client waits until its timeout.
#[derive(Debug)]
pub struct Remoting;

impl Protocol for Remoting {
    type Operation = i32;
    type Request = Request;
    type Fault = Fault;
}

#[derive(Clone)]
pub enum Fault {
    CloseBefore,
    Answer { code: i32, remark: String },
    Rewrite(Arc<Edit>),
}

impl RuleBuilder<'_, Remoting> {
    /// Closes the connection, which also ends its other requests. The server doesn't get the
    /// request.
    pub fn close_before(self) -> Applied {
        self.inject(Fault::CloseBefore)
    }

    /// Answers with this code, such as [`SYSTEM_BUSY`](super::code::SYSTEM_BUSY). The server
    /// doesn't get the request.
    pub fn answer(self, code: i32, remark: &str) -> Applied {
        self.inject(Fault::Answer { code, remark: remark.to_owned() })
    }

    /// Forwards the request, and changes the answer.
    pub fn rewrite(self, edit: impl Fn(&Request, &mut Answer) + Send + Sync + 'static) -> Applied {
        self.inject(Fault::Rewrite(Arc::new(edit)))
    }
}
