//! Uses TCP connections, and keeps them between messages. The body lists steps, separated by `;`.
//! It acknowledges unless a step ends the call.
//!
//! | step | what the handler does |
//! |---|---|
//! | `open HOST:PORT COUNT` | connects until it has that many usable connections |
//! | `try HOST:PORT…` | rejects with the result of connecting to each server |
//! | `send TEXT` | writes to all connections |
//! | `expect TEXT` | reads from all connections, and fails on another text |
//! | `read-forever`, `write-forever` | uses the first connection without end |
//! | `reject`, `panic` | ends the call like that |

#![cfg(target_family = "wasm")]

use std::cell::RefCell;
use std::io::{self, Read, Write};

use pumphouse_sdk::tcp::TcpStream;
use pumphouse_sdk::{Failure, Message, Outcome};

pumphouse_sdk::handler!(handle);

thread_local! {
    static STREAMS: RefCell<Vec<TcpStream>> = const { RefCell::new(Vec::new()) };
}

fn handle(message: Message) -> Result<Outcome, Failure> {
    for step in message.body_str()?.split(';') {
        let words: Vec<&str> = step.split(' ').collect();
        match words.as_slice() {
            ["try", servers @ ..] => {
                let results: Vec<_> = servers.iter().map(|server| connect(server)).collect();
                return Ok(Outcome::unacceptable(format!("{results:?}")));
            }
            ["reject"] => return Ok(Outcome::unacceptable("as requested")),
            ["panic"] => panic!("as requested"),
            _ => STREAMS.with_borrow_mut(|streams| run(&words, streams))?,
        }
    }
    Ok(Outcome::ack())
}

fn run(words: &[&str], streams: &mut Vec<TcpStream>) -> io::Result<()> {
    match *words {
        ["open", server, count] => {
            streams.retain(TcpStream::is_reusable);
            while streams.len() < count.parse::<usize>().map_err(io::Error::other)? {
                streams.push(connect(server)?);
            }
        }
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
