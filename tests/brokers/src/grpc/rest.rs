//! Forwards a connection to Pub/Sub's REST API, which the host uses only for administrator
//! operations.

use http_body_util::{Either, Full};
use hyper::body::{Bytes, Incoming};
use hyper::header::{CONTENT_TYPE, HeaderValue};
use hyper::service::service_fn;
use hyper::{Response, StatusCode};
use hyper_util::rt::TokioIo;
use serde_json::json;
use tokio::net::TcpStream;
use tokio::sync::Mutex;

use super::limits::QUOTA_EXCEEDED;
use crate::proxy::{Connection, Quota};

/// Returns when either side has closed its connection.
pub(super) async fn forward(client: Connection, server: TcpStream, quota: &Quota) {
    let handshake = hyper::client::conn::http1::handshake::<_, Incoming>(TokioIo::new(server));
    let Ok((server, to_server)) = handshake.await else { return };
    let server = &Mutex::new(server);

    let service = service_fn(|request| async move {
        if !quota.allows() {
            return Ok(quota_exceeded().map(Either::Left));
        }
        let mut server = server.lock().await;
        server.ready().await?;
        server.send_request(request).await.map(|response| response.map(Either::Right))
    });
    let to_client =
        hyper::server::conn::http1::Builder::new().serve_connection(TokioIo::new(client), service);

    let mut to_client = std::pin::pin!(to_client);
    tokio::select! {
        _ = &mut to_client => return,
        _ = to_server => to_client.as_mut().graceful_shutdown(),
    }
    // The client may still be reading the server's last response.
    let _ = to_client.await;
}

fn quota_exceeded() -> Response<Full<Bytes>> {
    let error = json!({ "code": 429, "status": "RESOURCE_EXHAUSTED", "message": QUOTA_EXCEEDED });
    let mut response = Response::new(json!({ "error": error }).to_string().into());
    *response.status_mut() = StatusCode::TOO_MANY_REQUESTS;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    response
}
