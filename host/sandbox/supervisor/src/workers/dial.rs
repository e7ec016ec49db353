//! Opens and ends the connections of a worker. A worker can't open sockets, so the host connects,
//! passes the socket on, and keeps a copy.

use std::collections::HashMap;
use std::future::pending;
use std::sync::{Arc, Weak};
use std::time::Duration;

use pumphouse_net::{Connector, GrantedSocket};
use pumphouse_protocol::network::{DialError, Refusal, SocketRequest};
use pumphouse_protocol::{Command, Id, Reply};
use tokio::sync::{OwnedSemaphorePermit, watch};
use tokio::time::timeout;
use tokio_util::task::JoinMap;

use super::connection::Frame;
use super::socket::WorkerSocket;
use super::state::TcpAccess;
use super::worker::Worker;
use crate::tcp::{ConnectionPermit, InstanceConnections};

const MAX_DIAL_TIME: Duration = Duration::from_secs(300);
/// While a request waits for its rule's `max_connections`, it checks at this interval whether calls
/// are waiting for each other's connections. It doesn't check immediately, because a call may still
/// end without the connection that it has asked for.
const DEADLOCK_INTERVAL: Duration = Duration::from_secs(1);

/// The connections of one worker, by the id of their request. Dropping this ends them.
pub(super) struct Connections {
    worker: Arc<Worker>,
    tasks: JoinMap<Id, ()>,
    /// The permits that count TCP connections towards `max_connections`. They are kept outside the
    /// tasks, because after the handler has closed a socket, its task goes on to discard the
    /// server's remaining data. If the task still held the permit, a handler that reconnects
    /// meanwhile would count as having two connections.
    tcp_permits: HashMap<Id, ConnectionPermit>,
}

impl Connections {
    pub(super) fn new(worker: Arc<Worker>) -> Self {
        Self { worker, tasks: JoinMap::new(), tcp_permits: HashMap::new() }
    }

    pub(super) fn dial_http(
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
        let worker = self.worker.clone();
        self.tasks.spawn(id, async move {
            if let Some(_guard) = connect_and_reply(worker, id, connect, reply_permit).await {
                // Keep the connection open until `close` aborts this task.
                pending::<()>().await;
            }
        });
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

        // Use at most half of the call's deadline, so that the handler has time to react to a
        // failure.
        let max_time = (deadline / 2).min(MAX_DIAL_TIME);
        let (rule, mut signal) = (permit.rule.clone(), permit.signal.clone());
        let instance = Arc::downgrade(&instance);
        let connect = Box::pin(async move {
            if !timeout(max_time, wait_until_allowed(&mut signal, instance)).await.unwrap_or(false)
            {
                return Err(DialError::LimitReached);
            }
            connector.connect_tcp(&rule, &host, max_time).await
        });

        let open = connect_and_reply(self.worker.clone(), id, connect, reply_permit);
        self.tasks.spawn(id, run_tcp_connection(open, permit.signal.clone()));
        self.tcp_permits.insert(id, permit);
    }

    pub(super) fn close(&mut self, id: Id) {
        // The task of a TCP connection notices that its permit is gone, and drains the socket.
        if self.tcp_permits.remove(&id).is_none() {
            self.tasks.abort(&id);
        }
    }

    fn forget_ended(&mut self) {
        while let Some((id, _)) = self.tasks.try_join_next() {
            self.tcp_permits.remove(&id);
        }
    }
}

/// Waits until the connection's rule has room for it. Returns false if the request is dropped
/// first.
async fn wait_until_allowed(
    signal: &mut watch::Receiver<()>,
    instance: Weak<InstanceConnections>,
) -> bool {
    loop {
        if let Ok(result) = timeout(DEADLOCK_INTERVAL, signal.changed()).await {
            return result.is_ok();
        }
        instance.upgrade().inspect(|instance| instance.break_deadlocks());
    }
}

/// Keeps a connection open as long as it has its permit.
async fn run_tcp_connection(
    open: impl Future<Output = Option<CloseGuard>>,
    mut signal: watch::Receiver<()>,
) {
    let guard = tokio::select! {
        biased;
        () = wait_until_revoked(&mut signal) => None,
        guard = open => guard,
    };
    let Some(CloseGuard { worker, socket }) = &guard else { return };

    // This can fail if the connection is already broken. The handler's next read then reports that.
    let _ = socket.enable_keepalive();
    wait_until_revoked(&mut signal).await;
    worker.charge(socket.drain()).await;
}

async fn wait_until_revoked(signal: &mut watch::Receiver<()>) {
    while signal.changed().await.is_ok() {}
}

/// Connects, and sends the socket or the error to the worker. Returns `None` after an error.
async fn connect_and_reply(
    worker: Arc<Worker>,
    id: Id,
    connect: impl Future<Output = Result<GrantedSocket, DialError>>,
    reply_permit: OwnedSemaphorePermit,
) -> Option<CloseGuard> {
    let frame = |reply| Frame::new(&Command::Reply(id, reply)).holding(reply_permit);
    let GrantedSocket { stream, is_private, permit } = match worker.charge(connect).await {
        Ok(connected) => connected,
        Err(error) => {
            worker.send(frame(Reply::NotConnected(error)));
            return None;
        }
    };

    let socket = Arc::new(WorkerSocket::new(stream, permit));
    worker.state.lock().sockets.add(&socket);
    worker.send(frame(Reply::Connected { is_private }).with_file(socket.clone()));
    Some(CloseGuard { worker, socket })
}

/// Dropping this ends the connection.
struct CloseGuard {
    worker: Arc<Worker>,
    socket: Arc<WorkerSocket>,
}

impl Drop for CloseGuard {
    fn drop(&mut self) {
        self.worker.close_socket(&self.socket);
    }
}
