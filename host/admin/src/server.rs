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

use crate::http::stages::{Stage, StageTracker, Stages};
use crate::http::tls::{self, Stream, Tls};
use crate::http::{CONNECTION_TIMEOUT, DEPLOYMENT_TIMEOUT, HEADER_TIMEOUT, SHUTDOWN_TIMEOUT};
use crate::ports::{AdminPorts, Metrics, ReadinessCheck};
use crate::routes;

/// Maximum number of open connections. It is the sum of the limits in `http/stages.rs`, plus room
/// for some connections that are closing.
const MAX_CONNECTIONS: usize = 512;

/// How long to wait after the system refused to accept a connection.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_secs(1);

/// Maximum size of the request line and headers together.
const MAX_HEADER_BYTES: usize = 16 * 1024;

/// Serves requests on `listener` until `shutdown` completes. Then finishes open requests, for at
/// most [`SHUTDOWN_TIMEOUT`].
///
/// A connection carries one request and lasts at most [`CONNECTION_TIMEOUT`]. A deployment, a
/// rollback or a change of a setting gets more time. The client must send the request's headers
/// within [`HEADER_TIMEOUT`]. The size of the body is limited. So is the number of connections at
/// each stage of a request, such as sending the headers or reading the response. If a stage is
/// full, the client with the most connections there loses its oldest one. Dropping the future
/// closes all connections.
///
/// # Errors
/// Fails if the listener's address can't be read.
pub async fn serve(
    listener: TcpListener,
    tls: Option<Tls>,
    ports: AdminPorts,
    shutdown: impl Future<Output = ()> + Send,
) -> io::Result<()> {
    let address = listener.local_addr()?;
    tracing::info!(%address, tls = tls.is_some(), "admin API started");
    serve_routes(listener, tls, routes::router(ports), shutdown).await;
    tracing::info!(%address, "admin API closed");
    Ok(())
}

/// Like [`serve`], with only the metrics and the health checks. It asks for no token.
pub async fn serve_metrics(
    listener: TcpListener,
    metrics: Metrics,
    readiness: ReadinessCheck,
    shutdown: impl Future<Output = ()> + Send,
) {
    serve_routes(listener, None, routes::metrics_router(metrics, readiness), shutdown).await;
}

async fn serve_routes(
    listener: TcpListener,
    tls: Option<Tls>,
    router: Router,
    shutdown: impl Future<Output = ()> + Send,
) {
    let (stop, stopping) = watch::channel(());
    let stages = Arc::<Stages>::default();
    let mut connections = JoinSet::new();
    let mut shutdown = pin!(shutdown);
    loop {
        // Every branch is cancel safe: a connection is either accepted and spawned, or still
        // queued.
        tokio::select! {
            () = &mut shutdown => break,
            stream = accept(&listener), if connections.len() < MAX_CONNECTIONS => {
                let tracker = Arc::new(StageTracker::new(stages.clone()));
                let router = router.clone();
                let stopping = stopping.clone();
                connections.spawn(serve_connection(stream, tls.clone(), router, tracker, stopping));
            }
            Some(result) = connections.join_next() => log_panic(result),
        }
    }

    drop(listener);
    drop(stop);
    drain(connections).await;
}

/// Waits for the next connection. Ignores clients that have disconnected, and retries after other
/// errors.
async fn accept(listener: &TcpListener) -> TcpStream {
    loop {
        match listener.accept().await {
            Ok((stream, _)) => return stream,
            Err(error) if is_client_error(&error) => {}
            Err(error) => {
                tracing::warn!(%error, "admin connection not accepted");
                sleep(ACCEPT_RETRY_DELAY).await;
            }
        }
    }
}

fn is_client_error(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::ConnectionAborted
            | io::ErrorKind::ConnectionReset
            | io::ErrorKind::ConnectionRefused
    )
}

/// Serves one request.
async fn serve_connection(
    stream: TcpStream,
    tls: Option<Tls>,
    router: Router,
    tracker: Arc<StageTracker>,
    mut stopping: watch::Receiver<()>,
) {
    let service_tracker = tracker.clone();
    let Ok(peer) = stream.peer_addr() else { return };
    let Some(stream) = handshake(stream, tls, &tracker).await else { return };
    let service = service_fn(move |mut request: Request<Incoming>| {
        request.extensions_mut().insert(peer);
        handle(request, router.clone(), service_tracker.clone())
    });

    let mut connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(HEADER_TIMEOUT)
        .max_buf_size(MAX_HEADER_BYTES)
        .keep_alive(false)
        .serve_connection(TokioIo::new(stream), service);

    let result = tokio::select! {
        result = &mut connection => result,
        // The sender is dropped when serving ends. Requests that haven't arrived by then aren't
        // answered.
        _ = stopping.changed() => {
            std::pin::Pin::new(&mut connection).graceful_shutdown();
            connection.await
        }
        () = tracker.evicted() => return abort(&connection.into_parts().io.into_inner()),
        () = time_out(&tracker) => return abort(&connection.into_parts().io.into_inner()),
    };

    if let Err(error) = result {
        tracing::debug!(%error, "admin connection failed");
    }
}

async fn time_out(tracker: &StageTracker) {
    sleep(CONNECTION_TIMEOUT).await;
    if tracker.is_deployment() {
        sleep(DEPLOYMENT_TIMEOUT).await;
    }
}

async fn handshake(stream: TcpStream, tls: Option<Tls>, tracker: &StageTracker) -> Option<Stream> {
    let Some(tls) = tls else { return Some(Stream::Left(stream)) };

    let result = tokio::select! {
        result = timeout(HEADER_TIMEOUT, tls.accept(stream)) => result.ok()?,
        () = tracker.evicted() => return None,
    };
    result.inspect_err(|error| tracing::debug!(%error, "admin handshake failed")).ok()
}

/// Prepares to close a slow client's connection: makes the system discard the unsent data, instead
/// of keeping it in memory for that client.
fn abort(stream: &Stream) {
    tracing::debug!("slow admin connection closed");
    let _ = tls::socket(stream).set_zero_linger();
}

async fn handle(
    mut request: Request<Incoming>,
    router: Router,
    tracker: Arc<StageTracker>,
) -> Result<Response, Infallible> {
    tracker.enter(Stage::Handling);
    request.extensions_mut().insert(tracker.clone());
    let response = TowerToHyperService::new(router).call(request).await;
    tracker.enter(Stage::Response);
    response
}

async fn drain(mut connections: JoinSet<()>) {
    let all = async {
        while let Some(result) = connections.join_next().await {
            log_panic(result);
        }
    };
    if timeout(SHUTDOWN_TIMEOUT, all).await.is_err() {
        connections.shutdown().await;
    }
}

fn log_panic(result: Result<(), JoinError>) {
    if let Err(error) = result {
        tracing::error!(%error, "admin request failed");
    }
}
