//! Uses `pumphouse:requests` in the steps that its message lists. Then it rejects the message, with
//! the results as its description. A reused instance keeps its handles.

#![cfg(target_family = "wasm")]

mod bindings;

use std::cell::RefCell;

use bindings::pumphouse::requests::client::{self, Body};
use pumphouse_sdk::{Failure, Message, Outcome};
use serde::Deserialize;
use wasip2::clocks::monotonic_clock;
use wasip2::http::types::http_error_code;
use wasip2::io::poll::Pollable;
use wasip2::io::streams::{InputStream, StreamError};

pumphouse_sdk::handler!(handle);

/// A response's body is reported up to this many bytes. Of a longer one, only the length is.
const MAX_SHOWN: usize = 500;

/// One step of the message. `Wait`, `Finish` and `Read` act on the newest pollable or stream. A
/// pollable is the handle on which a guest waits for a request or a timer.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Step {
    Start(Request),
    /// Creates a pollable that is ready after this many milliseconds.
    Timer(u64),
    Wait,
    Finish,
    /// Reads a stream to its end, and reports the length of the whole body.
    Read,
    /// Drops all handles.
    Drop,
    Repeat(usize, Vec<Step>),
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct Request {
    method: Option<String>,
    url: String,
    headers: String,
    text: Option<String>,
    /// The length of a binary body.
    bytes: Option<usize>,
    first_byte_timeout: u32,
}

#[derive(Default)]
struct State {
    pollables: Vec<Pollable>,
    /// The streams of unfinished response bodies, each with the length of the part that came with
    /// the headers.
    streams: Vec<(InputStream, usize)>,
    results: Vec<String>,
}

thread_local! {
    static STATE: RefCell<State> = RefCell::default();
}

fn handle(message: Message) -> Result<Outcome, Failure> {
    let steps: Vec<Step> = message.json()?;
    let results = STATE.with_borrow_mut(|state| {
        state.run(&steps);
        std::mem::take(&mut state.results)
    });
    Ok(Outcome::delivery_error(results.join(" | ")))
}

impl State {
    fn run(&mut self, steps: &[Step]) {
        for step in steps {
            match step {
                Step::Start(request) => self.pollables.push(start(request)),
                Step::Timer(millis) => {
                    self.pollables.push(monotonic_clock::subscribe_duration(millis * 1_000_000));
                }
                Step::Wait => self.pollables.last().expect("a pollable").block(),
                Step::Finish => self.finish(),
                Step::Read => {
                    let (stream, length) = self.streams.pop().expect("a stream");
                    self.results.push(read(&stream, length));
                }
                Step::Drop => {
                    self.pollables.clear();
                    self.streams.clear();
                }
                Step::Repeat(count, steps) => (0..*count).for_each(|_| self.run(steps)),
            }
        }
    }

    fn finish(&mut self) {
        let response = match client::finish(self.pollables.pop().expect("a pollable")) {
            Ok(response) => response,
            Err(code) => return self.results.push(format!("{code:?}")),
        };

        let length = response.body.len();
        let mut result = format!("{} {}", response.status, response.headers.replace('\n', " "));
        if length > MAX_SHOWN {
            result += &format!("{length} bytes");
        } else {
            result += &String::from_utf8_lossy(&response.body);
        }
        if let Some(stream) = response.rest {
            result += "...";
            self.streams.push((stream, length));
        }
        self.results.push(result);
    }
}

fn start(request: &Request) -> Pollable {
    let body = match (&request.text, request.bytes) {
        (Some(text), _) => Body::Text(text.clone()),
        (None, Some(length)) => Body::Bytes(vec![b'x'; length]),
        (None, None) => Body::Empty,
    };
    let method = request.method.as_deref().unwrap_or("GET");
    client::start(method, &request.url, &request.headers, &body, 0, request.first_byte_timeout)
}

fn read(stream: &InputStream, mut length: usize) -> String {
    loop {
        match stream.blocking_read(64 * 1024) {
            Ok(bytes) => length += bytes.len(),
            Err(StreamError::Closed) => return format!("{length} bytes"),
            Err(StreamError::LastOperationFailed(error)) => {
                return format!("{:?}", http_error_code(&error));
            }
        }
    }
}
