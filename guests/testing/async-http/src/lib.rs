//! An async handler that uses WASI 0.3. It does what its message says, for example
//! `get localhost:8080`, and describes the result in a rejection.

#![cfg(target_family = "wasm")]

#[rustfmt::skip]
mod bindings;

use std::hint::black_box;

use bindings::exports::pumphouse::handler::incoming_handler::Guest;
use bindings::pumphouse::handler::types::{Message, Outcome, Rejection, RejectionReason};
use wasip3::clocks::monotonic_clock;
use wasip3::http::client;
use wasip3::http::types::{ErrorCode, Fields, Request, Response, Scheme};
use wasip3::sockets::types::{IpAddressFamily, TcpSocket};
use wasip3::{wit_future, wit_stream};

struct Handler;

bindings::export!(Handler with_types_in bindings);

impl Guest for Handler {
    async fn handle(message: Message) -> Result<Outcome, String> {
        let body = String::from_utf8_lossy(&message.body);
        let description = match body.split_once(' ').unwrap_or((&body, "")) {
            ("get", authority) => get(authority).await.map_err(|error| error.to_string())?,
            ("socket", _) => format!("{:?}", TcpSocket::create(IpAddressFamily::Ipv4)),
            ("fail", text) => {
                print(text).await;
                return Err("failed after printing".to_owned());
            }
            ("repeat", action) => repeat(action).await,
            _ => return Ok(Outcome::Ack),
        };
        Ok(Outcome::Reject(Rejection { reason: RejectionReason::None, description }))
    }
}

/// Returns the status and the body of the response.
async fn get(authority: &str) -> Result<String, ErrorCode> {
    let (_, no_trailers) = wit_future::new(|| Ok(None));
    let (request, _sent) = Request::new(Fields::new(), None, no_trailers, None);
    request
        .set_scheme(Some(&Scheme::Http))
        .and(request.set_authority(Some(authority)))
        .and(request.set_path_with_query(Some("/")))
        .map_err(|()| ErrorCode::HttpRequestUriInvalid)?;
    let response = client::send(request).await?;
    let status = response.get_status_code();
    let (_, no_error) = wit_future::new(|| Ok(()));
    let (body, trailers) = Response::consume_body(response, no_error);
    let body = body.collect().await;
    trailers.await?;
    Ok(format!("{status} {}", String::from_utf8_lossy(&body)))
}

async fn print(text: &str) {
    let (mut writer, reader) = wit_stream::new();
    let _written = wasip3::cli::stdout::write_via_stream(reader);
    writer.write_all(format!("{text}\n").into_bytes()).await;
}

/// Runs until the host stops it.
async fn repeat(action: &str) -> ! {
    loop {
        match action {
            "sleep" => monotonic_clock::wait_for(u64::MAX).await,
            "yield" => wit_bindgen::yield_async().await,
            "allocate" => std::mem::forget(black_box(vec![0_u8; 1 << 20])),
            "open" => std::mem::forget(wit_stream::new::<u8>()),
            _ => black_box(()),
        }
    }
}
