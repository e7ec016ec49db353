//! The TCP connections of one instance of a handler. They stay open between the instance's calls,
//! but make progress only during a call.

use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::task::{Context, Poll};

use parking_lot::Mutex;
use pumphouse_contract::Outcome;
use pumphouse_contract::ports::BoxFuture;
use pumphouse_net::shorten_names;
use pumphouse_protocol::network::{DialError, Refusal, TcpRule};

use super::client::TcpClient;
use super::connection::{Dial, Shared, TcpConnection};
use super::types::FailureKind;
use crate::dialer::Socket;
use crate::log::RequestLog;
use crate::traffic::Traffic;

const NO_TEST_SERVER: &str = "has no test server";

/// Asks the host for the sockets of one call.
pub trait TcpDialer: Send + Sync {
    /// The first poll sends the request. Dropping the future withdraws it.
    fn dial(&self, host: String, port: u16) -> BoxFuture<'static, Result<Socket, DialError>>;
}

/// Opens an instance's connections, and counts their memory and traffic.
pub struct TcpConnections {
    shared: Arc<Shared>,
    open: Mutex<Vec<TcpConnection>>,
    /// Whether any call has tried to connect to a granted server.
    has_connected: AtomicBool,
}

impl TcpConnections {
    /// Reports denied connections to `log`.
    pub fn new(client: Arc<TcpClient>, log: Arc<dyn RequestLog>) -> Self {
        let shared = Shared {
            client,
            log,
            traffic: Traffic::default(),
            last_refusal: Mutex::default(),
            is_used_by_call: AtomicBool::new(false),
        };
        Self {
            shared: Arc::new(shared),
            open: Mutex::default(),
            has_connected: AtomicBool::new(false),
        }
    }

    /// Starts to connect. This never fails: if the server is denied or can't be reached, the
    /// returned connection's functions report that.
    pub fn connect(&self, dialer: &dyn TcpDialer, host: &str, port: u16) -> TcpConnection {
        let (_, host) = shorten_names("", host);
        let dial = self.dial(dialer, &host, port);
        let connection = TcpConnection::new(self.shared.clone(), host, port, dial);

        let mut open = self.open.lock();
        open.retain(|connection| connection.memory().is_some());
        open.push(connection.clone());
        connection
    }

    /// Whether a rule of `grants.tcp` matches this host, with any port.
    pub fn is_granted(&self, host: &str) -> bool {
        let (_, host) = shorten_names("", host);
        self.shared.client.rules.iter().any(|rule| rule.host.matches(&host))
    }

    fn dial(
        &self,
        dialer: &dyn TcpDialer,
        host: &str,
        port: u16,
    ) -> Result<Dial, (FailureKind, String)> {
        let client = &self.shared.client;
        let is_granted = TcpRule::find(&client.rules, host, port).is_some();
        let address = match &client.mock {
            Some(mock) => mock.redirect(host, port, is_granted),
            None => Some((host.to_owned(), port)),
        };
        if !is_granted {
            return Err(client.explain(&Refusal::NoRule.into(), host, port));
        }

        // Set this even if the attempt fails. Some client libraries never try to connect again, so
        // after a failed call `allows_reuse` must have the instance replaced.
        self.has_connected.store(true, Relaxed);
        self.shared.is_used_by_call.store(true, Relaxed);
        let address = address.ok_or_else(|| (FailureKind::Denied, NO_TEST_SERVER.to_owned()))?;
        let Ok(permit) = client.dials.clone().try_acquire_owned() else {
            return Err(client.explain(&DialError::LimitReached, host, port));
        };

        let socket = dialer.dial(address.0, address.1);
        Ok(Box::pin(async move {
            let _permit = permit;
            socket.await
        }))
    }

    /// Lets the connections connect and send. Call it whenever the guest waits or yields.
    pub fn poll(&self, cx: &mut Context<'_>) {
        for connection in &*self.open.lock() {
            connection.poll_background(cx);
        }
    }

    /// Waits until the kernel has all bytes that the connections have accepted.
    pub async fn flush(&self) {
        poll_fn(|cx| {
            self.poll(cx);
            let is_sending = self.open.lock().iter().any(TcpConnection::has_unsent_data);
            if is_sending { Poll::Pending } else { Poll::Ready(()) }
        })
        .await;
    }

    /// Whether the instance may get another message after this call. `outcome` is `None` if the
    /// call ended in a fault.
    ///
    /// A call that didn't succeed may leave a connection in a bad state. The next message could
    /// then read this message's reply, inherit its transaction, or find a client that never
    /// reconnects.
    pub fn allows_reuse(&self, outcome: Option<&Outcome>) -> bool {
        if !self.has_connected.load(Relaxed) {
            return true;
        }
        match outcome {
            Some(Outcome::Ack) => true,
            // A rejection that used no connection keeps the instance. Otherwise a flood of invalid
            // messages would need a new instance for each.
            Some(Outcome::Reject(_)) => !self.shared.is_used_by_call.load(Relaxed),
            Some(Outcome::Defer(_)) | None => false,
        }
    }

    /// Closes the connections that this call may have left in a bad state. The server then rolls
    /// back an open transaction, so that the instance's last call can't commit it.
    pub fn close_used_by_call(&self) {
        self.open.lock().iter().for_each(TcpConnection::close_if_used_by_call);
    }

    /// Reports the servers that haven't answered this call. Call it if the call has failed.
    pub fn report_silent_servers(&self) {
        self.open.lock().iter().for_each(TcpConnection::report_if_silent);
    }

    /// Forgets the traffic and the refusals of the previous call.
    pub fn begin_call(&self) {
        self.open.lock().iter().for_each(TcpConnection::begin_call);
        self.shared.traffic.reset();
        self.shared.is_used_by_call.store(false, Relaxed);
        *self.shared.last_refusal.lock() = None;
    }

    /// Estimates how many bytes the host holds for the connections.
    pub fn memory(&self) -> u64 {
        self.open.lock().iter().filter_map(TcpConnection::memory).sum::<usize>() as u64
    }

    /// The bytes that the guest has written in this call.
    pub fn bytes_sent(&self) -> u64 {
        self.shared.traffic.sent()
    }

    /// The bytes that the guest has read in this call.
    pub fn bytes_received(&self) -> u64 {
        self.shared.traffic.received()
    }

    /// Explains this call's last denied connection. Many client libraries replace our error with
    /// their own, so the handler's author wouldn't see the advice otherwise.
    pub fn last_refusal(&self) -> Option<String> {
        self.shared.last_refusal.lock().clone()
    }

    /// The host's certificate authorities, as DER. Empty without a grant.
    pub fn certificate_authorities(&self) -> Vec<Vec<u8>> {
        self.shared.client.roots.der.iter().map(|der| der.to_vec()).collect()
    }
}
