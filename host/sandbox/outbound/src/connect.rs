//! Gets a socket from the host, and starts TLS and HTTP on it.

use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use pumphouse_net::Target;
use pumphouse_protocol::network::{HttpRule, HttpScheme, SocketRequest};
use rustls::ClientConfig;
use tokio::net::TcpStream;
use tokio::task::coop;
use tokio::time::{Instant, timeout_at};
use tokio_util::io::InspectReader;
use wasmtime_wasi_http::Error;

use crate::connection::{HttpConnection, Stream};
use crate::dialer::{Dialer, Socket};
use crate::errors::Failure;
use crate::tls;

/// Tokio's cooperative budget lets a task take 128 steps before it must yield. `count_steps` counts
/// this many received bytes as one step.
const BYTES_PER_STEP: usize = 2 * 1024;

/// Opens the connections of one handler.
#[derive(Debug)]
pub(crate) struct HttpConnector {
    /// `None` if no rule allows HTTPS.
    pub(crate) tls: Option<Arc<ClientConfig>>,
    pub(crate) dialer: Box<dyn Dialer>,
}

impl HttpConnector {
    pub(crate) async fn connect(
        &self,
        target: &Target,
        rule: &HttpRule,
        deadline: Instant,
    ) -> Result<HttpConnection, Failure> {
        let Target { scheme, host, port } = target.clone();
        let timeout = deadline.saturating_duration_since(Instant::now());
        let allows_private = rule.allows_private();
        let request = SocketRequest { scheme, host, port, allows_private, timeout };
        let Socket { stream, is_private, guard } = self.dialer.dial(request).await?;

        let stream = TcpStream::from_std(stream).map_err(|_| Error::DestinationUnavailable)?;
        let stream = InspectReader::new(stream, move |received| {
            // Moves the guard into the closure, so that it is dropped together with the stream.
            let _owned_by_the_stream = &guard;
            count_steps(received);
        });
        let stream: Box<dyn Stream> = match target.scheme {
            HttpScheme::Http => Box::new(stream),
            HttpScheme::Https => {
                let config = self.tls.clone().ok_or(Error::ConfigurationError)?;
                let stream = timeout_at(deadline, tls::connect(config, &target.host, stream)).await;
                stream.map_err(|_| Error::ConnectionTimeout)??
            }
        };
        Ok(HttpConnection::new(stream, target.clone(), is_private).await?)
    }
}

/// Charges received bytes to the task's Tokio budget, so that the task yields sooner.
///
/// Wasmtime can interrupt a guest, but not our code that parses a response. Tokio counts each read
/// as one step, however large it is. So a server that sends endlessly would otherwise keep the
/// thread from other guests for 128 full buffers at a time.
pub(crate) fn count_steps(received: &[u8]) {
    let mut cx = Context::from_waker(Waker::noop());
    for _ in 0..received.len() / BYTES_PER_STEP {
        let Poll::Ready(step) = coop::poll_proceed(&mut cx) else { return };
        step.made_progress();
    }
}
