//! Accepts connections and limits them, so that no client can block the others.

use std::convert::Infallible;
use std::future::Future;
use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::response::Response;
use hyper::Request;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::{Service, service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::{JoinError, JoinSet};
use tokio::time::{sleep, timeout};

use crate::stages::{Connection, Stage, Stages};
use crate::{AdminPorts, answers};

/// Maximum number of open connections: the sum of all stages, and some that are closing.
const MAX_CONNECTIONS: usize = 512;

/// How long a client may take to send its request.
pub const HEADER_TIMEOUT: Duration = Duration::from_secs(3);

/// Maximum duration of a connection. Each carries one request.
pub const CONNECTION_TIMEOUT: Duration = Duration::from_secs(10);

/// How long open connections may last after the shutdown begins.
pub const STOP_GRACE: Duration = Duration::from_secs(2);

/// How long to wait after the system refused to accept a connection.
const ACCEPT_PAUSE: Duration = Duration::from_secs(1);

/// Maximum size of the request line and headers together.
const HEADER_BYTES: usize = 16 * 1024;

/// Serves requests on `listener` until `shutdown` completes, and then finishes open ones for at most [`STOP_GRACE`].
///
/// A connection carries one request and lasts at most [`CONNECTION_TIMEOUT`]. The client must send the request's
/// headers within [`HEADER_TIMEOUT`]. The size of the body is limited. If too many connections are at the same stage
/// of a request, the oldest of them is closed. Dropping the future closes all connections.
///
/// # Errors
/// Fails if the listener's address can't be read.
pub async fn serve(
    listener: TcpListener,
    ports: AdminPorts,
    shutdown: impl Future<Output = ()> + Send,
) -> io::Result<()> {
    let address = listener.local_addr()?;
    tracing::info!(%address, "admin listener started");
    let router = answers::router(ports);
    let (stop, stopping) = watch::channel(());
    let stages = Arc::<Stages>::default();
    let mut connections = JoinSet::new();
    let mut shutdown = pin!(shutdown);
    loop {
        // Every branch is cancel safe: a connection is either accepted and spawned, or still queued.
        tokio::select! {
            () = &mut shutdown => break,
            stream = accept(&listener), if connections.len() < MAX_CONNECTIONS => {
                let place = Arc::new(Connection::new(stages.clone()));
                connections.spawn(converse(stream, router.clone(), place, stopping.clone()));
            }
            Some(ended) = connections.join_next() => note(ended),
        }
    }
    drop(listener);
    drop(stop);
    finish(connections).await;
    tracing::info!(%address, "admin listener closed");
    Ok(())
}

/// Waits for the next connection. Ignores clients that have disconnected, and retries after other errors.
async fn accept(listener: &TcpListener) -> TcpStream {
    loop {
        match listener.accept().await {
            Ok((stream, _)) => return stream,
            Err(error) if is_of_one_connection(&error) => {}
            Err(error) => {
                tracing::warn!(%error, "admin connection not accepted");
                sleep(ACCEPT_PAUSE).await;
            }
        }
    }
}

fn is_of_one_connection(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::ConnectionAborted
            | io::ErrorKind::ConnectionReset
            | io::ErrorKind::ConnectionRefused
    )
}

/// Serves one request.
async fn converse(
    stream: TcpStream,
    router: Router,
    place: Arc<Connection>,
    mut stopping: watch::Receiver<()>,
) {
    let handling = place.clone();
    let service = service_fn(move |request| handle(request, router.clone(), handling.clone()));
    let mut connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(HEADER_TIMEOUT)
        .max_buf_size(HEADER_BYTES)
        .keep_alive(false)
        .serve_connection(TokioIo::new(stream), service);
    let ended = tokio::select! {
        ended = &mut connection => ended,
        // The sender is dropped when serving ends. Requests that haven't arrived by then aren't answered.
        _ = stopping.changed() => {
            std::pin::Pin::new(&mut connection).graceful_shutdown();
            connection.await
        }
        () = place.replaced() => return abort(connection.into_parts().io.into_inner()),
        () = sleep(CONNECTION_TIMEOUT) => return abort(connection.into_parts().io.into_inner()),
    };
    if let Err(error) = ended {
        tracing::debug!(%error, "admin connection failed");
    }
}

/// Closes a slow client's connection, and discards the data that the system would still send.
fn abort(stream: TcpStream) {
    tracing::debug!("slow admin connection closed");
    let _ = stream.set_zero_linger();
}

async fn handle(
    request: Request<Incoming>,
    router: Router,
    place: Arc<Connection>,
) -> Result<Response, Infallible> {
    place.enter(Stage::Handling);
    let answer = TowerToHyperService::new(router).call(request).await;
    place.enter(Stage::Answer);
    answer
}

async fn finish(mut connections: JoinSet<()>) {
    let all = async {
        while let Some(ended) = connections.join_next().await {
            note(ended);
        }
    };
    if timeout(STOP_GRACE, all).await.is_err() {
        connections.shutdown().await;
    }
}

fn note(ended: Result<(), JoinError>) {
    if let Err(error) = ended {
        tracing::error!(%error, "admin request failed");
    }
}
