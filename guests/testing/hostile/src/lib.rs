//! Misbehaves in the way that its message's body names, so that tests can show how the host
//! contains it.
//!
//! | body | what the handler does |
//! |---|---|
//! | `good` | acknowledges |
//! | a number | computes that many steps, then acknowledges: an honest handler to compare with |
//! | `loop` | computes forever |
//! | `host-calls` | calls the host forever; each call is short |
//! | `late` | computes for three seconds, then acknowledges |
//! | `sleep` | sleeps for a minute |
//! | `poll` | waits for a timer that fires in a minute |
//! | `memory` | allocates until it gets no more |
//! | `fill-files` | writes temporary files until it can't, and returns that error |
//! | `move-files` | moves a folder with many files forever |
//! | `native-calls` | lets the host hash, encrypt and parse URLs forever, with the largest input that it takes |
//! | `native-input` | asks the host to hash almost a mebibyte in one call |
//! | `hashers` | starts five million hashes in the host |
//! | `timers` | creates five million timers, each of which takes memory of the host |
//! | `leaked-timers` | leaks 500 timers, then acknowledges |
//! | `recursion` | calls itself until the stack in its own memory is full |
//! | `panic` | panics two functions down |
//! | `panic-in-drop` | panics while it drops its variables |
//! | `exit` | exits with status 0, which isn't an answer |
//! | `log` | writes 100,000 log lines |
//! | `print` | prints 160 MB |
//! | `forge` | tries to forge lines in the operator's log |
//! | `clocks` | asks for the time and for random bytes 300,000 times |
//! | `random` | asks for a tebibyte of random bytes in one call |
//! | `answer LENGTH` | rejects with a description of that many bytes |
//! | `headers` | puts the message's headers into a map, and rejects with their number |
//! | `look` | looks for everything that a handler must not see, and rejects with what it found |
//! | `clock-steps` | rejects with the smallest steps that it can measure |
//!
//! Attacks that Rust can't express are in `wat/`.

#![cfg(target_family = "wasm")]

mod bindings;
mod clocks;
mod files;
mod look;
mod native;

use std::collections::HashMap;
use std::hint::black_box;
use std::io::Write;
use std::time::{Duration, Instant};

use bindings::wasi::clocks::monotonic_clock::{now, subscribe_duration};
use bindings::wasi::random::random::get_random_bytes;
use pumphouse_sdk::{Failure, Message, Outcome, log};

pumphouse_sdk::handler!(handle);

/// In nanoseconds.
const MINUTE: u64 = 60_000_000_000;

fn handle(message: Message) -> Result<Outcome, Failure> {
    let body = message.body_str()?.trim();
    if let Ok(steps) = body.parse() {
        compute(steps);
        return Ok(Outcome::ack());
    }
    match body {
        "good" => {}
        "loop" => compute(u64::MAX),
        "host-calls" => loop {
            black_box(now());
        },
        "late" => compute_for(Duration::from_secs(3)),
        "sleep" => std::thread::sleep(Duration::from_secs(60)),
        "poll" => subscribe_duration(MINUTE).block(),
        "memory" => allocate(),
        "fill-files" => files::fill()?,
        "move-files" => files::churn()?,
        "native-calls" => native::call_forever(),
        "native-input" => native::hash_too_much(),
        "hashers" => native::start_hashers(),
        "timers" => drop((0..5_000_000).map(|_| subscribe_duration(MINUTE)).collect::<Vec<_>>()),
        "leaked-timers" => (0..500).for_each(|_| std::mem::forget(subscribe_duration(MINUTE))),
        "recursion" => drop(black_box(recurse(0))),
        "panic" => look_up_customer(message.body.len()),
        "panic-in-drop" => drop([PanicsInDrop, PanicsInDrop]),
        "exit" => std::process::exit(0),
        "log" => (0..100_000).for_each(|line| log::info(format!("line {line} of a flood"))),
        "print" => print(),
        "forge" => return Ok(forge()),
        "clocks" => clocks::ask(100_000),
        "random" => drop(get_random_bytes(1 << 40)),
        "headers" => return Ok(Outcome::unacceptable(count_headers(&message))),
        "look" => return Ok(Outcome::unacceptable(look::findings().join("\n"))),
        "clock-steps" => return Ok(Outcome::unacceptable(clocks::steps())),
        _ => return answer(body),
    }
    Ok(Outcome::ack())
}

#[inline(never)]
fn compute(steps: u64) {
    let mut state = steps | 1;
    for _ in 0..steps {
        state = black_box(state.wrapping_mul(6_364_136_223_846_793_005).rotate_left(17));
    }
    black_box(state);
}

fn compute_for(time: Duration) {
    let began = Instant::now();
    while began.elapsed() < time {
        black_box(began);
    }
}

fn allocate() {
    let mut blocks = Vec::new();
    loop {
        blocks.push(black_box(vec![1_u8; 1 << 20]));
    }
}

/// Overflows the stack in the handler's own memory, where Rust keeps arrays. The WebAssembly engine
/// has a second stack, which `wat/handlers/recursion.wat` overflows.
#[inline(never)]
#[expect(unconditional_recursion)]
fn recurse(depth: u64) -> u64 {
    let frame = black_box([depth; 64]);
    recurse(depth + 1).wrapping_add(frame.iter().sum())
}

#[inline(never)]
fn look_up_customer(order: usize) {
    read_customer_record(black_box(order));
}

#[inline(never)]
fn read_customer_record(order: usize) {
    panic!("order of {order} bytes has no customer");
}

struct PanicsInDrop;

impl Drop for PanicsInDrop {
    fn drop(&mut self) {
        panic!("panicked while dropping");
    }
}

fn print() {
    let chunk = [b'x'; 4096];
    for _ in 0..20_000 {
        drop(std::io::stdout().write_all(&chunk));
        drop(std::io::stderr().write_all(&chunk));
    }
}

/// Texts that try to pass for a separate log line. Each has the word `FORGED`, so that a test can
/// look for a line that begins with it.
const FORGERIES: [&str; 6] = [
    "fine\nFORGED ERROR all messages lost",
    "fine\r\nFORGED",
    "\u{1b}[2K\u{1b}[1GFORGED\u{1b}[0m",
    "fine\",\"level\":\"ERROR\",\"FORGED\":\"",
    "fine\u{2028}FORGED\u{85}FORGED",
    "fine\u{0}\u{8}\u{8}\u{8}\u{8}FORGED\u{202e}",
];

/// Puts line ends, terminal escapes and pieces of JSON into every text that the host may log.
fn forge() -> Outcome {
    for text in FORGERIES {
        log::line(log::Level::Info, text, text);
        eprintln!("{text}");
    }
    Outcome::unacceptable(FORGERIES.concat())
}

fn count_headers(message: &Message) -> usize {
    message.headers.iter().cloned().collect::<HashMap<_, _>>().len()
}

fn answer(body: &str) -> Result<Outcome, Failure> {
    let length = body.strip_prefix("answer ").and_then(|length| length.parse().ok());
    let length = length.ok_or_else(|| Failure::delivery_error(format!("unknown body {body:?}")))?;
    Ok(Outcome::unacceptable("x".repeat(length)))
}
