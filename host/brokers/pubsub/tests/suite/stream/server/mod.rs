//! A Pub/Sub server that follows a script. It counts deliveries as Pub/Sub does: a message's count
//! starts at 1, and rises each time the message is sent again.
//!
//! It keeps the order of a key as Pub/Sub does: after it has sent a message again, it sends the
//! later ones again too. It sends no response to a new stream until it has a message. Like the
//! emulator, it ignores the client's flow control, unless a test sets `has_flow_control`.

mod grpc;
mod model;

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

pub(crate) use model::{Call, Model, Sent};
use pumphouse_test_support::wait_until;
use tokio::net::TcpListener;
use tokio::sync::Notify;
use tokio::task::JoinHandle;
use tonic::transport::Server;
use tonic::transport::server::TcpIncoming;
use tonic::{Code, Status};

/// The result of one call.
#[derive(Debug, Clone)]
pub(crate) enum Script {
    /// It takes effect, but returns this error.
    SucceedsButReturns(Code),
    /// It has no effect and returns this error.
    Fails(Code),
}

#[derive(Debug, Clone)]
pub(crate) enum End {
    Clean,
    With(Code),
}

#[derive(Default)]
pub(crate) struct Scripts {
    pub(crate) acknowledge: VecDeque<Script>,
    pub(crate) modify: VecDeque<Script>,
    pub(crate) streams: VecDeque<Script>,
    /// Whether all calls remain unanswered.
    pub(crate) silent: bool,
    pub(crate) administrator_calls: usize,
    pub(crate) is_quota_used_up: bool,
    /// The last call of `end_streams`: its `generation`, and how streams must end. Each call raises
    /// `generation`, and ends only the streams that were opened with a lower one.
    pub(crate) ended: Option<(u64, End)>,
    pub(crate) generation: u64,
}

#[derive(Default)]
pub(crate) struct Shared {
    pub(crate) model: Mutex<Model>,
    pub(crate) scripts: Mutex<Scripts>,
    pub(crate) changed: Notify,
}

impl Shared {
    pub(crate) fn model(&self) -> MutexGuard<'_, Model> {
        self.model.lock().unwrap()
    }

    pub(crate) fn scripts(&self) -> MutexGuard<'_, Scripts> {
        self.scripts.lock().unwrap()
    }
}

pub(crate) struct ScriptedServer {
    pub(crate) shared: Arc<Shared>,
    address: SocketAddr,
    task: JoinHandle<()>,
}

impl ScriptedServer {
    pub(crate) async fn start() -> Self {
        let shared = Arc::new(Shared::default());
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let service = grpc::Service(shared.clone());
        let task = tokio::spawn(async move {
            let incoming = TcpIncoming::from(listener);
            // Google's limit on the calls of one connection.
            let server = Server::builder().max_concurrent_streams(100);
            server.serve_with_incoming(service, incoming).await.unwrap();
        });
        Self { shared, address, task }
    }

    pub(crate) fn endpoint(&self) -> String {
        format!("http://{}", self.address)
    }

    /// An empty key means no order.
    pub(crate) fn publish(&self, key: &str, data: &[&str]) {
        for data in data {
            self.shared.model().publish(key, data);
        }
        self.shared.changed.notify_waiters();
    }

    pub(crate) fn script_acknowledge(&self, script: Script) {
        self.shared.scripts().acknowledge.push_back(script);
    }

    pub(crate) fn script_modify(&self, script: Script) {
        self.shared.scripts().modify.push_back(script);
    }

    pub(crate) fn script_stream(&self, script: Script) {
        self.shared.scripts().streams.push_back(script);
    }

    pub(crate) fn set_silent(&self, silent: bool) {
        self.shared.scripts().silent = silent;
        self.shared.changed.notify_waiters();
    }

    pub(crate) fn end_streams(&self, end: End) {
        let mut scripts = self.shared.scripts();
        scripts.generation += 1;
        let generation = scripts.generation;
        scripts.ended = Some((generation, end));
        drop(scripts);
        self.shared.changed.notify_waiters();
    }

    /// Sends a message again although its lease has not ended.
    pub(crate) fn send_again(&self, data: &str) {
        self.shared.model().send_again(data);
        self.shared.changed.notify_waiters();
    }

    /// Every delivery so far, with its count.
    pub(crate) fn sent(&self) -> Vec<Sent> {
        self.shared.model().sent.clone()
    }

    pub(crate) fn count(&self, data: &str) -> i32 {
        self.shared.model().count(data)
    }

    pub(crate) fn calls(&self) -> Vec<Call> {
        self.shared.model().calls.clone()
    }

    pub(crate) fn streams(&self) -> usize {
        self.calls().iter().filter(|call| matches!(call, Call::Stream(..))).count()
    }

    /// The `ModifyAckDeadline` calls so far, each with the bodies of its messages and its seconds.
    pub(crate) fn modified(&self) -> Vec<(Vec<String>, i32)> {
        let calls = self.calls().into_iter();
        calls
            .filter_map(|call| match call {
                Call::Modify(data, seconds) => Some((data, seconds)),
                Call::Acknowledge(_) | Call::Stream(..) => None,
            })
            .collect()
    }

    /// The messages that aren't acknowledged.
    pub(crate) fn unacked(&self) -> Vec<String> {
        self.shared.model().unacked()
    }

    pub(crate) async fn wait_until(&self, what: &str, condition: impl Fn(&Self) -> bool) {
        if let Err(error) = wait_until(Duration::from_mins(1), what, || condition(self)).await {
            panic!("{error}; sent {:?}; calls {:?}", self.sent(), self.calls());
        }
    }
}

impl Drop for ScriptedServer {
    fn drop(&mut self) {
        self.task.abort();
    }
}

pub(crate) fn status(code: Code) -> Status {
    Status::new(code, "as the script says")
}
