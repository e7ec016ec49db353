//! Opens the connections that a worker asks for, and ends them.

use std::collections::HashMap;
use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use pumphouse_net::{Connection, Connector};
use pumphouse_protocol::network::{DialError, Refusal, SocketRequest};
use pumphouse_protocol::{Command, Id, Reply};
use tokio::sync::{OwnedSemaphorePermit, watch};
use tokio::time::timeout;
use tokio_util::task::JoinMap;

use super::connection::Frame;
use super::socket::WorkerSocket;
use super::state::TcpAccess;
use super::worker::Worker;
use crate::tcp::ConnectionPermit;

const MAX_DIAL_TIME: Duration = Duration::from_secs(300);

/// The connections of one worker, by the id of their request. Dropping this ends them.
pub(super) struct Connections {
    worker: Arc<Worker>,
    tasks: JoinMap<Id, ()>,
    /// Not in the tasks, which end a moment later. A guest that reconnects would count twice.
    tcp_permits: HashMap<Id, ConnectionPermit>,
}

impl Connections {
    pub(super) fn new(worker: Arc<Worker>) -> Self {
        Self { worker, tasks: JoinMap::new(), tcp_permits: HashMap::new() }
    }

    pub(super) fn dial(
        &mut self,
        id: Id,
        connector: Arc<Connector>,
        mut request: SocketRequest,
        reply_permit: OwnedSemaphorePermit,
    ) {
        self.forget_ended();
        request.timeout = request.timeout.min(MAX_DIAL_TIME);
        // Boxed, so that an open connection doesn't keep the memory for connecting.
        let connect = Box::pin(async move { connector.connect(request).await });
        self.tasks.spawn(id, keep_open(self.worker.clone(), id, connect, reply_permit));
    }

    pub(super) fn dial_tcp(
        &mut self,
        id: Id,
        access: TcpAccess,
        host: String,
        port: u16,
        reply_permit: OwnedSemaphorePermit,
    ) {
        self.forget_ended();
        let TcpAccess { instance, connector, deadline } = access;
        let Some(permit) = instance.request(&host, port) else {
            let reply = Command::Reply(id, Reply::NotConnected(Refusal::NoRule.into()));
            return self.worker.send(Frame::new(&reply).holding(reply_permit));
        };

        // Leaves the guest time to handle the failure.
        let max_time = (deadline / 2).min(MAX_DIAL_TIME);
        let (rule, mut signal) = (permit.rule.clone(), permit.signal.clone());
        let connect = Box::pin(async move {
            if !matches!(timeout(max_time, signal.changed()).await, Ok(Ok(()))) {
                return Err(DialError::LimitReached);
            }
            connector.connect_tcp(&rule, &host, max_time).await
        });

        let revoked = wait_until_closed(permit.signal.clone());
        let connection = keep_open(self.worker.clone(), id, connect, reply_permit);
        self.tcp_permits.insert(id, permit);
        self.tasks.spawn(id, async move {
            tokio::select! {
                biased;
                () = revoked => {}
                () = connection => {}
            }
        });
    }

    pub(super) fn close(&mut self, id: Id) {
        self.tasks.abort(&id);
        self.tcp_permits.remove(&id);
    }

    fn forget_ended(&mut self) {
        while let Some((id, _)) = self.tasks.try_join_next() {
            self.tcp_permits.remove(&id);
        }
    }
}

async fn wait_until_closed(mut signal: watch::Receiver<()>) {
    while signal.changed().await.is_ok() {}
}

/// Connects, replies, and keeps the connection open until the future is dropped.
async fn keep_open(
    worker: Arc<Worker>,
    id: Id,
    connect: impl Future<Output = Result<Connection, DialError>>,
    reply_permit: OwnedSemaphorePermit,
) {
    let frame = |reply| Frame::new(&Command::Reply(id, reply)).holding(reply_permit);
    let Connection { stream, is_private, permit } = match worker.charge(connect).await {
        Ok(connected) => connected,
        Err(error) => return worker.send(frame(Reply::NotConnected(error))),
    };

    let socket = Arc::new(WorkerSocket::new(stream, permit));
    worker.state.lock().sockets.add(&socket);
    worker.send(frame(Reply::Connected { is_private }).with_file(socket.clone()));
    let _close_on_drop = CloseGuard(worker, socket);
    pending().await
}

struct CloseGuard(Arc<Worker>, Arc<WorkerSocket>);

impl Drop for CloseGuard {
    fn drop(&mut self) {
        self.0.close_socket(&self.1);
    }
}
