//! Reads messages and commands from standard input.

use std::path::Path;

use anyhow::{Context, Result, anyhow};
use pumphouse_contract::Outgoing;
use tokio::sync::mpsc;

use super::input::{Input, Reply};
use super::screen;
use crate::input::lines;
use crate::messages;

/// Starts reading on a separate thread, because a read from a terminal can't be cancelled.
pub(super) fn start(inputs: mpsc::Sender<Input>) -> Result<()> {
    let thread = std::thread::Builder::new().name("pumphouse-keyboard".to_owned());
    thread.spawn(move || read(&inputs)).context("can't start a thread")?;
    Ok(())
}

/// Passes on all lines of standard input, waits for the outcomes of their messages, and then ends
/// the session. Returns `None` if the session has already ended.
fn read(inputs: &mpsc::Sender<Input>) -> Option<()> {
    let (reply, mut replies) = mpsc::channel(1);
    for line in lines(std::io::stdin().lock()) {
        let report = |error: &_| screen::error(&format!("can't read standard input: {error}"));
        let Ok(line) = line.inspect_err(report) else { break };
        match parse(&line, &reply) {
            Ok(parsed) => parsed.into_iter().try_for_each(|it| inputs.blocking_send(it).ok())?,
            Err(error) => screen::error(&error.to_string()),
        }
    }

    // Each message holds a clone of `reply` until it has an outcome. So the channel closes when all
    // of them have one.
    drop(reply);
    while replies.blocking_recv().is_some() {}
    inputs.blocking_send(Input::End).ok()
}

fn parse(line: &str, reply: &Reply) -> Result<Vec<Input>> {
    let send = |message: Outgoing| Input::Message(Box::new(message), reply.clone());

    if let Some(path) = line.strip_prefix('@') {
        return Ok(read_file(path.trim())?.into_iter().map(send).collect());
    }
    match line.strip_prefix('!').map(str::trim) {
        Some("ui") => Ok(vec![Input::OpenUi]),
        Some(number) => Ok(vec![Input::Again(parse_number(number)?, reply.clone())]),
        None => {
            let body = line.strip_prefix('\\').unwrap_or(line).to_owned().into();
            Ok(vec![send(Outgoing { body, ..Outgoing::default() })])
        }
    }
}

fn parse_number(text: &str) -> Result<Option<u64>> {
    if text.is_empty() {
        return Ok(None);
    }
    let number =
        text.parse().context(r"expected `!`, `!NUMBER` or `!ui`; start a body with `\!`")?;
    Ok(Some(number))
}

fn read_file(path: &str) -> Result<Vec<Outgoing>> {
    // Prefix `./`, so that `-` names a file instead of standard input.
    let saved = messages::read(&Path::new(".").join(path)).map_err(|error| {
        let cause = error.root_cause();
        anyhow!(r#"can't read messages such as {{"body": "text"}} from {path}: {cause}"#)
    })?;
    Ok(saved.into_iter().map(|saved| saved.into_original().message.into()).collect())
}
