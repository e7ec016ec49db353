//! Takes messages over HTTP, and answers with their outcomes.

use std::convert::Infallible;
use std::io::ErrorKind;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use http_body_util::{BodyExt, Limited};
use hyper::body::Incoming;
use hyper::header::{CONTENT_TYPE, ORIGIN};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use pumphouse_config::format_size;
use pumphouse_contract::Outgoing;
use pumphouse_embedded::Limits;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc::{self, Sender};

use super::input::Input;

const DEFAULT_PORT: u16 = 9190;
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);

/// The content type that `curl -d` sends by default, whatever the body is. It is therefore not
/// copied to the message.
const CURL_CONTENT_TYPE: &str = "application/x-www-form-urlencoded";

type Refusal = (StatusCode, String);

/// Serves requests in the background. Returns the address.
pub(super) async fn listen(port: Option<u16>, inputs: Sender<Input>) -> Result<SocketAddr> {
    let bind = |port: u16| TcpListener::bind((Ipv4Addr::LOCALHOST, port));
    let listener = match bind(port.unwrap_or(DEFAULT_PORT)).await {
        Err(error) if port.is_none() && error.kind() == ErrorKind::AddrInUse => bind(0).await,
        result => result,
    };
    let listener = listener.context("can't listen for HTTP; choose another --port")?;
    let address = listener.local_addr()?;

    tokio::spawn(async move {
        loop {
            match listener.accept().await {
                Ok((stream, _)) => drop(tokio::spawn(serve(stream, inputs.clone()))),
                Err(_) => tokio::time::sleep(ACCEPT_RETRY_DELAY).await,
            }
        }
    });
    Ok(address)
}

async fn serve(stream: TcpStream, inputs: Sender<Input>) {
    let service = service_fn(move |request| respond(request, inputs.clone()));
    let mut server = http1::Builder::new();
    // An error only concerns this client.
    let _ = server.timer(TokioTimer::new()).serve_connection(TokioIo::new(stream), service).await;
}

async fn respond(
    request: Request<Incoming>,
    inputs: Sender<Input>,
) -> Result<Response<String>, Infallible> {
    let (status, text) = match send(request, &inputs).await {
        Ok(outcome) => (StatusCode::OK, outcome),
        Err(refusal) => refusal,
    };

    let mut response = Response::new(text + "\n");
    *response.status_mut() = status;
    Ok(response)
}

async fn send(request: Request<Incoming>, inputs: &Sender<Input>) -> Result<String, Refusal> {
    // Any web page can make a browser post to this address. The browser then always adds `Origin`,
    // so refuse requests that have it.
    if request.headers().contains_key(ORIGIN) {
        return Err((StatusCode::FORBIDDEN, "web pages can't send messages; use curl".to_owned()));
    }
    if request.method() != Method::POST {
        return Err((StatusCode::METHOD_NOT_ALLOWED, "send a message with POST".to_owned()));
    }

    let message = read_message(request).await?;
    let (reply, mut replies) = mpsc::channel(1);
    // If the session has ended, sending fails and drops `reply`. The code below reports that.
    let _ = inputs.send(Input::Message(Box::new(message), reply)).await;

    let no_reply = || Err(anyhow!("the handler was stopped before it answered"));
    let outcome = replies.recv().await.unwrap_or_else(no_reply);
    outcome.map_err(|error| (StatusCode::SERVICE_UNAVAILABLE, format!("{error:#}")))
}

/// The query's parameters become the message's headers.
async fn read_message(request: Request<Incoming>) -> Result<Outgoing, Refusal> {
    let (head, body) = request.into_parts();
    let max_bytes = Limits::MEMORY.message_bytes;
    let body = Limited::new(body, max_bytes).collect().await.map_err(|error| {
        let limit = format_size(max_bytes as u64);
        (StatusCode::BAD_REQUEST, format!("can't read a body of up to {limit}: {error}"))
    })?;

    let query = head.uri.query().unwrap_or_default();
    let content_type = head.headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok());
    Ok(Outgoing {
        headers: form_urlencoded::parse(query.as_bytes()).into_owned().collect(),
        content_type: content_type.filter(|text| *text != CURL_CONTENT_TYPE).map(str::to_owned),
        body: body.to_bytes(),
        ..Outgoing::default()
    })
}
