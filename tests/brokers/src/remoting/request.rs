use std::time::Instant;

use bytes::Bytes;

use super::code;
use super::frame::{Fields, Header};
use crate::faults;

/// A server behind the proxy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Server {
    /// The name server.
    Namesrv,
    /// The broker with this number. The first is 0.
    Broker(usize),
}

/// A request that the proxy received, even if it wasn't forwarded.
#[derive(Debug, Clone)]
pub struct Request {
    /// The server that the client called.
    pub server: Server,
    /// The request code, one of [`code`].
    pub code: i32,
    /// Whether the client expects no answer.
    pub is_one_way: bool,
    /// The header fields. Those of `SEND_MESSAGE_V2` have names of one letter.
    pub fields: Fields,
    /// The body. Cut off after 16 KiB in [`requests`](super::RemotingProxy::requests).
    pub body: Bytes,
    /// When the request had arrived completely.
    pub at: Instant,
}

impl Request {
    pub(super) fn new(server: Server, header: &Header, body: &Bytes) -> Self {
        Self {
            server,
            code: header.code,
            is_one_way: header.is_one_way(),
            fields: header.fields.clone(),
            body: body.clone(),
            at: Instant::now(),
        }
    }

    /// A header field such as `topic`.
    #[must_use]
    pub fn field(&self, name: &str) -> Option<&str> {
        self.fields.get(name).map(String::as_str)
    }

    /// A copy for the journal.
    pub(super) fn kept(&self) -> Self {
        Self { body: faults::kept(&self.body), ..self.clone() }
    }
}

/// The name of a code in rules and in the journal.
pub(super) fn operation(code: i32) -> String {
    if code == code::ANY { faults::ANY.to_owned() } else { code.to_string() }
}
