//! Fails each message unless it has the setting `OLD`, and otherwise logs `done`. Like a handler in
//! Python or JavaScript, it also has work to do whenever an instance starts:
//!
//! | with this setting | an instance starts only if |
//! |---|---|
//! | `CHECK_AT_START` | it has the setting `OLD` |
//! | `SERVER` | it can connect to that `ADDRESS:PORT` |
//!
//! To get a version that needs another setting, a test replaces the name `OLD` in the component's
//! file.

#![cfg(target_family = "wasm")]

mod bindings;

use std::env::var;
use std::hint::black_box;
use std::net::SocketAddr;

use pumphouse_sdk::tcp::TcpStream;
use pumphouse_sdk::{Failure, Message, Outcome, log};

pumphouse_sdk::handler!(handle);
bindings::export!(Loader with_types_in bindings);

struct Loader;

impl bindings::exports::pumphouse::load::loader::Guest for Loader {
    fn load() -> Result<(), String> {
        start()
    }
}

fn handle(_: Message) -> Result<Outcome, Failure> {
    start()?;
    check_setting()?;
    log::info("done");
    Ok(Outcome::ack())
}

fn start() -> Result<(), String> {
    if var("CHECK_AT_START").is_ok() {
        check_setting()?;
    }
    if let Ok(server) = var("SERVER") {
        let server: SocketAddr = server.parse().map_err(|_| "SERVER is no address")?;
        let connection = TcpStream::connect(&server.ip().to_string(), server.port());
        connection.map_err(|error| format!("can't log in: {error}"))?;
    }
    Ok(())
}

fn check_setting() -> Result<(), String> {
    // Tests search the component's file for this text, so the compiler must keep it in one piece.
    let name = black_box("needs:OLD").split(':').next_back().unwrap_or_default();
    var(name).map(drop).map_err(|_| format!("{name} is missing"))
}
