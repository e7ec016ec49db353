use std::sync::Arc;
use std::time::Duration;

use crate::faults::{Applied, Rules, Selection};

/// Changes a message of the response. Also gets the first message of the request.
pub(super) type Edit = dyn Fn(&[u8], Vec<u8>) -> Vec<u8> + Send + Sync;

#[derive(Clone)]
pub(super) enum Action {
    Status { code: u32, message: String },
    DropBefore,
    DropAfter,
    Delay(Duration),
    Hang,
    Rewrite(Arc<Edit>),
}

/// A rule without an action yet. Without a limit, it applies to all calls of its method until
/// [`heal`](super::GrpcProxy::heal).
#[must_use = "a rule begins to hold when it says what is done"]
pub struct On<'a> {
    rules: &'a Rules<Action>,
    selection: Selection,
}

impl<'a> On<'a> {
    pub(super) fn new(rules: &'a Rules<Action>, method: &str) -> Self {
        Self { rules, selection: Selection::of(method) }
    }

    /// Ignores the first calls.
    pub fn skip(mut self, count: u64) -> Self {
        self.selection = self.selection.skip(count);
        self
    }

    /// Applies only to this many calls.
    pub fn times(mut self, count: u64) -> Self {
        self.selection = self.selection.times(count);
        self
    }

    /// Applies only to one call. The next one is number 1.
    pub fn nth(self, number: u64) -> Self {
        self.skip(number.saturating_sub(1)).times(1)
    }

    /// Applies only to calls whose first message, in protobuf format, meets this condition. Other calls don't count for
    /// [`skip`](Self::skip) and [`times`](Self::times). The message is empty if the call has none, and is not
    /// decompressed.
    pub fn when(mut self, condition: impl Fn(&[u8]) -> bool + Send + Sync + 'static) -> Self {
        self.selection = self.selection.when(condition);
        self
    }

    /// Answers with this gRPC status. The server doesn't get the call.
    pub fn status(self, code: u32, message: &str) -> Applied {
        self.act(Action::Status { code, message: message.to_owned() })
    }

    /// Resets the call (`RST_STREAM`, `INTERNAL_ERROR`). The server doesn't get it.
    pub fn drop_before(self) -> Applied {
        self.act(Action::DropBefore)
    }

    /// Forwards the call, waits for the whole answer, and then resets the call. The server has done the work, but the
    /// client gets no confirmation. For a stream, waits only for the headers.
    pub fn drop_after(self) -> Applied {
        self.act(Action::DropAfter)
    }

    /// Waits before forwarding.
    pub fn delay(self, duration: Duration) -> Applied {
        self.act(Action::Delay(duration))
    }

    /// Never answers, and doesn't forward the call. It stays open until the client cancels it or its connection closes.
    /// A stream can also be ended by [`reset_streams`](super::GrpcProxy::reset_streams).
    pub fn hang(self) -> Applied {
        self.act(Action::Hang)
    }

    /// Forwards the call, and changes every message of the answer. `edit` gets the first message of the request and the
    /// message to change, both in protobuf format. Compressed messages aren't changed.
    pub fn rewrite(
        self,
        edit: impl Fn(&[u8], Vec<u8>) -> Vec<u8> + Send + Sync + 'static,
    ) -> Applied {
        self.act(Action::Rewrite(Arc::new(edit)))
    }

    fn act(self, action: Action) -> Applied {
        self.rules.add(self.selection, action)
    }
}
