//! The benchmarks' everyday job for Spin's SQS trigger, so that both hosts run the same component.
//! With `VARIANT=parsing`, it sends no request.

#![cfg(target_family = "wasm")]

#[allow(clippy::all, reason = "generated")]
mod bindings;

use std::env;
use std::io::{Write, read_to_string};

use bindings::{Error, Guest, Message, MessageAction};
use serde::{Deserialize, Serialize};
use wasip2::http::outgoing_handler;
use wasip2::http::types::{Fields, Method, OutgoingBody, OutgoingRequest, Scheme};

type Result<T, E = Box<dyn std::error::Error>> = std::result::Result<T, E>;

#[derive(Deserialize)]
struct Order {
    id: u64,
    shipping: u64,
    items: Vec<Item>,
}

#[derive(Deserialize)]
struct Item {
    quantity: u64,
    cents: u64,
}

#[derive(Serialize)]
struct Summary {
    id: u64,
    cents: u64,
}

#[derive(Deserialize)]
struct Answer {
    accepted: bool,
}

struct Component;

bindings::export!(Component with_types_in bindings);

impl Guest for Component {
    fn handle_queue_message(message: Message) -> Result<MessageAction, Error> {
        let result = handle(&message.body.unwrap_or_default());
        result.map(|()| MessageAction::Delete).map_err(|error| Error::Other(error.to_string()))
    }
}

fn handle(body: &str) -> Result<()> {
    let order: Order = serde_json::from_str(body)?;
    let items: u64 = order.items.iter().map(|item| item.quantity * item.cents).sum();
    if items == 0 {
        return Err("the order is empty".into());
    }
    if env::var("VARIANT")? == "parsing" {
        return Ok(());
    }

    let summary = serde_json::to_vec(&Summary { id: order.id, cents: items + order.shipping })?;
    let answer: Answer = serde_json::from_str(&post(&summary)?)?;
    if answer.accepted { Ok(()) } else { Err("the service refused an order".into()) }
}

/// Returns the body of the service's answer.
fn post(json: &[u8]) -> Result<String> {
    let headers = [
        ("authorization", format!("Bearer {}", env::var("SERVICE_TOKEN")?)),
        ("content-type", "application/json".to_owned()),
        ("content-length", json.len().to_string()),
    ];
    let headers = headers.map(|(name, value)| (name.to_owned(), value.into_bytes()));
    let request = OutgoingRequest::new(Fields::from_list(&headers)?);
    let url = env::var("SERVICE_URL")?;
    request
        .set_method(&Method::Post)
        .and(request.set_scheme(Some(&Scheme::Https)))
        .and(request.set_authority(url.strip_prefix("https://")))
        .and(request.set_path_with_query(Some("/orders")))
        .or(Err("invalid URL"))?;

    let body = request.body().or(Err("no body"))?;
    let response = outgoing_handler::handle(request, None)?;
    body.write().or(Err("no stream"))?.write_all(json)?;
    OutgoingBody::finish(body, None)?;

    response.subscribe().block();
    let response = response.get().and_then(Result::ok).ok_or("no response")??;
    let body = response.consume().or(Err("no body"))?;
    Ok(read_to_string(body.stream().or(Err("no stream"))?)?)
}
