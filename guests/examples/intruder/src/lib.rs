//! The quickstart's untrusted tenant. Each message names something that the handler must not get.
//! It acknowledges the message only if the attempt succeeds.

use std::hint::black_box;

use pumphouse_sdk::{Failure, Message, Outcome, Request, fetch, secret};

const MIB: usize = 1024 * 1024;

pumphouse_sdk::handler!(handle);

fn handle(message: Message) -> Result<Outcome, Failure> {
    match message.body_str()?.split_once(' ') {
        Some(("secret", name)) => drop(secret(name)?),
        Some(("file", path)) => drop(std::fs::read(path)?),
        Some(("fetch", url)) => drop(fetch(Request::get(url))?),
        Some(("allocate", size)) => drop(black_box(vec![1_u8; size.parse::<usize>()? * MIB])),
        _ => return Err(Failure::unacceptable("expected secret, file, fetch or allocate")),
    }
    Ok(Outcome::ack())
}
