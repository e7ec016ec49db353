//! Uses TCP connections, and keeps them between messages. The body lists steps, separated by `;`.
//! The handler acknowledges unless a step ends the call.
//!
//! | step | what the handler does |
//! |---|---|
//! | `open HOST:PORT COUNT` | connects until it has that many connections, but never reconnects |
//! | `retry HOST:PORT` | tries to connect until that works |
//! | `close` | drops all connections |
//! | `sleep MILLISECONDS` | waits |
//! | `call NUMBER` | fails unless this is that call of the instance, counted from 1 |
//! | `try HOST:PORT…` | rejects with the result of connecting to each server |
//! | `send TEXT` | writes to all connections |
//! | `expect TEXT` | reads from all connections, and fails on another text |
//! | `read-forever`, `write-forever` | uses the first connection without end |
//! | `reject`, `defer`, `panic` | ends the call like that |

#![cfg(target_family = "wasm")]

use std::cell::{Cell, RefCell};
use std::io::{self, Read, Write};
use std::thread;
use std::time::Duration;

use pumphouse_sdk::tcp::TcpStream;
use pumphouse_sdk::{Failure, Message, Outcome};

pumphouse_sdk::handler!(handle);

thread_local! {
    static CALLS: Cell<u32> = const { Cell::new(0) };
    static STREAMS: RefCell<Vec<TcpStream>> = const { RefCell::new(Vec::new()) };
}

fn handle(message: Message) -> Result<Outcome, Failure> {
    CALLS.set(CALLS.get() + 1);
    for step in message.body_str()?.split(';') {
        let words: Vec<&str> = step.split(' ').collect();
        match words.as_slice() {
            ["try", servers @ ..] => {
                let results: Vec<_> = servers.iter().map(|server| connect(server)).collect();
                return Ok(Outcome::unacceptable(format!("{results:?}")));
            }
            ["reject"] => return Ok(Outcome::unacceptable("as requested")),
            ["defer"] => return Ok(Outcome::defer()),
            ["panic"] => panic!("as requested"),
            _ => STREAMS.with_borrow_mut(|streams| run(&words, streams))?,
        }
    }
    Ok(Outcome::ack())
}

fn run(words: &[&str], streams: &mut Vec<TcpStream>) -> io::Result<()> {
    match *words {
        ["open", server, count] => {
            while streams.len() < count.parse::<usize>().map_err(io::Error::other)? {
                streams.push(connect(server)?);
            }
        }
        ["retry", server] => {
            while connect(server).is_err() {
                thread::sleep(Duration::from_millis(100));
            }
        }
        ["close"] => streams.clear(),
        ["sleep", millis] => {
            thread::sleep(Duration::from_millis(millis.parse().map_err(io::Error::other)?));
        }
        ["call", number] => assert_eq!(CALLS.get().to_string(), number),
        ["send", text] => {
            for stream in streams {
                stream.write_all(text.as_bytes())?;
            }
        }
        ["expect", text] => {
            for stream in streams {
                let mut bytes = vec![0; text.len()];
                stream.read_exact(&mut bytes)?;
                assert_eq!(bytes, text.as_bytes());
            }
        }
        ["read-forever"] => loop {
            streams[0].read_exact(&mut [0; 16 * 1024])?;
        },
        ["write-forever"] => loop {
            streams[0].write_all(&[0; 16 * 1024])?;
        },
        _ => return Err(io::Error::other("unknown step")),
    }
    Ok(())
}

fn connect(server: &str) -> io::Result<TcpStream> {
    let (host, port) = server.rsplit_once(':').ok_or(io::ErrorKind::InvalidInput)?;
    TcpStream::connect(host.trim_matches(['[', ']']), port.parse().map_err(io::Error::other)?)
}
