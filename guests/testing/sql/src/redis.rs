//! Counts a customer's orders in Redis, with TLS, on a connection that it keeps.

use std::io::{BufRead, BufReader, Write};
use std::sync::Mutex;

use pumphouse_sdk::tcp::TcpStream;
use pumphouse_sdk::{Failure, Message, Outcome};
use serde_json::Value;

static KEPT: Mutex<Option<TcpStream>> = Mutex::new(None);

pub(crate) fn count_order(message: &Message, port: u16) -> Result<Outcome, Failure> {
    let mut kept = KEPT.lock().unwrap();
    if !kept.as_ref().is_some_and(TcpStream::is_reusable) {
        kept.insert(TcpStream::connect("localhost", port)?).start_tls()?;
    }
    let stream = kept.as_mut().unwrap();

    let order: Value = message.json()?;
    let command = format!("INCR orders:{}\r\n", order["customer"].as_str().unwrap());
    stream.write_all(command.as_bytes())?;

    let mut reply = String::new();
    BufReader::new(stream).read_line(&mut reply)?;
    if reply.starts_with(':') { Ok(Outcome::ack()) } else { Err(Failure::Error(reply)) }
}
