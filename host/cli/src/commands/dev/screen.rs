//! All output of `dev`. Escapes the text that comes from handlers and senders, so that it can't
//! control the terminal.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use pumphouse_build::AlreadyReported;
use pumphouse_contract::text::shorten;
use pumphouse_contract::{Count, Decision, Fault, MissingGrant};
use pumphouse_pump::AddressedMessage;
use pumphouse_telemetry::Escaped;
use tracing::Level;

use crate::commands::ui::Link;
use crate::exit::print;
use crate::host::is_terminal;
use crate::local::show::address;
use crate::local::{DATABASE_HINT, LocalCall};
use crate::output::render::{count, first_messages};

const MAX_BODY_BYTES: usize = 100;

/// The values are ANSI codes.
#[derive(Clone, Copy)]
enum Style {
    Bold = 1,
    Dim = 2,
    Red = 31,
    Green = 32,
    Yellow = 33,
    Cyan = 36,
}

fn paint(style: Style, text: &str) -> String {
    let has_colors = is_terminal() && std::env::var_os("NO_COLOR").is_none_or(|it| it.is_empty());
    if has_colors { format!("\x1b[{}m{text}\x1b[0m", style as u8) } else { text.to_owned() }
}

pub(super) fn help(address: SocketAddr, ui: Option<&Link>) {
    print(format!(
        "
Type a line to send it as a message. Save a file to rebuild. Ctrl-C stops.
  @FILE   sends the messages in a file, such as message.json
  !       sends the last message again, and !3 sends #3
  !ui     opens the web UI with a new link
  From another terminal: curl -d 'BODY' http://{address}"
    ));
    if let Some(ui) = ui {
        link(ui);
    }
}

/// Prints a sign-in link for the web UI. The link stops working at the next build, because the new
/// host doesn't know the old host's sign-in codes.
pub(super) fn link(link: &Link) {
    let limits = format!("(works once, for {} or until you save)", link.lifetime());
    print(format!("  Web UI: {} {}", link.url, paint(Style::Dim, &limits)));
}

pub(super) fn status(text: &str) {
    print(paint(Style::Cyan, text));
}

pub(super) fn error(text: &str) {
    print(paint(Style::Red, &Escaped(text).to_string()));
}

pub(super) fn changed(files: &BTreeSet<PathBuf>) {
    let what = match files.first() {
        Some(file) if files.len() == 1 => Escaped(&file.to_string_lossy()).to_string(),
        _ => count(files.len() as u64, "file"),
    };
    status(&format!("\n{what} changed, building"));
}

pub(super) fn not_replaced(error: &anyhow::Error, has_old_version: bool) {
    let is_reported = error.is::<AlreadyReported>();
    if !is_reported {
        print(paint(Style::Red, format!("✗ {error:#}").trim_end()));
    }
    status(match (has_old_version, is_reported) {
        (true, _) => "the old version keeps running",
        (false, true) => "save to try again",
        (false, false) => "save to try again, or restart to set a variable",
    });
}

pub(super) fn not_repeated(number: u64) {
    let why = format!("#{number} may have changed a server or the database, so it isn't repeated");
    status(&format!("{why}; !{number} sends it again"));
}

pub(super) fn start_of_call() {
    print("");
}

/// Prints a message's number, followed by the start of its body or, for a retry, the number of the
/// delivery. A call starts with one such line for each of its messages.
pub(super) fn message(number: u64, count: Count, body: &[u8]) {
    let about = match count.deliveries() {
        1 => start_of(body),
        delivery => paint(Style::Dim, &format!("delivery {delivery}")),
    };
    print(format!("{} {about}", paint(Style::Bold, &format!("#{number}"))));
}

fn start_of(body: &[u8]) -> String {
    let Ok(text) = str::from_utf8(body) else {
        return paint(Style::Dim, &format!("{} bytes", body.len()));
    };
    let words: Vec<_> = text.split_whitespace().take(MAX_BODY_BYTES).collect();
    Escaped(&shorten(&words.join(" "), MAX_BODY_BYTES)).to_string()
}

/// Prints the messages that a call has published. `granted` has the destinations that a real host
/// would accept.
pub(super) fn published(call: &LocalCall, granted: Option<&[String]>) {
    let line = |addressed: &AddressedMessage| {
        format!("{} {}", paint(Style::Cyan, &address(addressed)), start_of(&addressed.message.body))
    };
    for line in first_messages(&call.published, line) {
        print(format!("  → {line}"));
    }
    if !call.dropped.is_empty() {
        let messages = count(call.dropped.len() as u64, "message");
        print(paint(Style::Dim, &format!("  → {messages} dropped, because the outcome isn't ack")));
    }

    let mut names = call.published.iter().map(|message| &*message.destination);
    if let Some(granted) = granted
        && let Some(name) = names.find(|name| !granted.iter().any(|other| other == name))
    {
        print(format!(
            "    hint: a host needs `grants.publish.{}` in pumphouse.toml",
            Escaped(name)
        ));
    }
}

pub(super) fn log(level: Level, text: &str) {
    let label = match level {
        Level::INFO => String::new(),
        Level::ERROR => paint(Style::Red, "ERROR "),
        Level::WARN => paint(Style::Yellow, "WARN "),
        _ => paint(Style::Dim, &format!("{level} ")),
    };
    print(format!("  {} {label}{}", paint(Style::Dim, "│"), Escaped(text)));
}

/// The last line of a delivery. `text` is already escaped.
pub(super) fn outcome(decision: &Decision, fault: Option<&Fault>, text: &str, took: Duration) {
    let (style, mark) = match decision {
        Decision::Ack => (Style::Green, '✓'),
        Decision::Release { .. } if fault.is_none() => (Style::Yellow, '↻'),
        Decision::Release { .. } | Decision::Reject(..) => (Style::Red, '✗'),
    };
    let took = paint(Style::Dim, &format!("{:.1}ms", took.as_secs_f64() * 1000.0));
    print(format!("  {}  {took}", paint(style, &format!("{mark} {text}"))));

    if fault.is_some_and(|fault| fault.missing_grant == Some(MissingGrant::SettingOrSecret)) {
        print(
            "    hint: `dev` doesn't get the values on your host; add the line to this project's pumphouse.toml",
        );
    }
}

pub(super) fn failed_batch(fault: &Fault) {
    let text =
        format!("↻ the batch failed, so each message runs alone: {}", Escaped(&fault.detail));
    print(format!("  {}", paint(Style::Yellow, &text)));
    backtrace(fault.frames_to_show());
}

pub(super) fn missing_database(call: &LocalCall) {
    if call.needs_database {
        print(format!("    hint: {DATABASE_HINT}"));
    }
}

pub(super) fn backtrace(frames: &[String]) {
    for frame in frames {
        print(format!("      {}", paint(Style::Dim, &Escaped(frame).to_string())));
    }
}
