use std::sync::Arc;
use std::time::Duration;

use super::call::Answer;
use super::request::{Request, operation};
use crate::faults::{Applied, Rules, Selection};

/// Changes an answer. Also gets the request.
pub(super) type Edit = dyn Fn(&Request, &mut Answer) + Send + Sync;

#[derive(Clone)]
pub(super) enum Action {
    DropBefore,
    DropAfter,
    CloseBefore,
    CloseAfter,
    Delay(Duration),
    DelayAnswer(Duration),
    Hang,
    Answer { code: i32, remark: String },
    Twice,
    Rewrite(Arc<Edit>),
}

/// A rule without an action yet. Without a limit, it applies to all requests with its code until
/// [`heal`](super::RemotingProxy::heal).
#[must_use = "a rule begins to hold when it says what is done"]
pub struct On<'a> {
    rules: &'a Rules<Action, Request>,
    selection: Selection<Request>,
}

impl<'a> On<'a> {
    pub(super) fn new(rules: &'a Rules<Action, Request>, code: i32) -> Self {
        Self { rules, selection: Selection::of(&operation(code)) }
    }

    /// Ignores the first requests.
    pub fn skip(mut self, count: u64) -> Self {
        self.selection = self.selection.skip(count);
        self
    }

    /// Applies only to this many requests.
    pub fn times(mut self, count: u64) -> Self {
        self.selection = self.selection.times(count);
        self
    }

    /// Applies only to one request. The next one is number 1.
    pub fn nth(self, number: u64) -> Self {
        self.skip(number.saturating_sub(1)).times(1)
    }

    /// Applies only to requests that meet this condition. Others don't count for [`skip`](Self::skip) and
    /// [`times`](Self::times).
    pub fn when(mut self, condition: impl Fn(&Request) -> bool + Send + Sync + 'static) -> Self {
        self.selection = self.selection.when(condition);
        self
    }

    /// Loses the request. The server doesn't get it, and the client waits until its timeout. The connection stays open.
    pub fn drop_before(self) -> Applied {
        self.act(Action::DropBefore)
    }

    /// Forwards the request and loses the answer. The server has done the work, but the client waits until its timeout.
    /// The connection stays open.
    pub fn drop_after(self) -> Applied {
        self.act(Action::DropAfter)
    }

    /// Closes the connection, which also ends its other requests. The server doesn't get the request.
    pub fn close_before(self) -> Applied {
        self.act(Action::CloseBefore)
    }

    /// Forwards the request, and closes the connection when the answer arrives. The server has done the work, but the
    /// client gets no confirmation. This also ends the other requests on the connection.
    pub fn close_after(self) -> Applied {
        self.act(Action::CloseAfter)
    }

    /// Waits before forwarding. Later requests on the same connection don't wait.
    pub fn delay(self, duration: Duration) -> Applied {
        self.act(Action::Delay(duration))
    }

    /// Forwards the request immediately, and delays the answer. Other answers on the same connection don't wait.
    pub fn delay_answer(self, duration: Duration) -> Applied {
        self.act(Action::DelayAnswer(duration))
    }

    /// Never answers, and doesn't forward the request. Unlike with [`drop_before`](Self::drop_before), the request
    /// stays in flight until its connection ends.
    pub fn hang(self) -> Applied {
        self.act(Action::Hang)
    }

    /// Answers with this code, such as [`SYSTEM_BUSY`](super::code::SYSTEM_BUSY). The server doesn't get the request.
    pub fn answer(self, code: i32, remark: &str) -> Applied {
        self.act(Action::Answer { code, remark: remark.to_owned() })
    }

    /// Forwards the request twice in a row, like a network that repeats data. The client gets only the first answer.
    pub fn twice(self) -> Applied {
        self.act(Action::Twice)
    }

    /// Forwards the request, and changes the answer.
    pub fn rewrite(self, edit: impl Fn(&Request, &mut Answer) + Send + Sync + 'static) -> Applied {
        self.act(Action::Rewrite(Arc::new(edit)))
    }

    fn act(self, action: Action) -> Applied {
        self.rules.add(self.selection, action)
    }
}
