//! Reads the files of test cases. `docs/reference/handlers.md` describes their keys.

use std::collections::BTreeMap;
use std::io::IsTerminal as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http::{HeaderMap, HeaderName, HeaderValue, Method, Response, StatusCode, Uri};
use ignore::WalkBuilder;
use pumphouse_contract::batch::MAX_BATCH_SIZE;
use pumphouse_contract::{Count, Message, Reason, TextError, Timestamp, text};
use pumphouse_reader::parser::{duration, integer, one_of, string};
use pumphouse_reader::{Code, Diagnostics, Parser, Problem, Report, Table, read_document};

use super::rows::DatabaseCase;
use crate::exit::InvalidConfig;
use crate::messages::{self, SavedMessage};

pub(super) struct Case {
    /// The file's path in the folder of cases, without `.toml`.
    pub(super) name: String,
    pub(super) path: PathBuf,
    /// The case's single message, or the messages of `[[batch]]`.
    pub(super) messages: Vec<CaseMessage>,
    pub(super) settings: BTreeMap<String, String>,
    pub(super) secrets: BTreeMap<String, String>,
    pub(super) exchanges: Vec<Exchange>,
    pub(super) database: DatabaseCase,
}

/// One message for the handler, with the expected result: the tables `[message]` and `[expect]`.
pub(super) struct CaseMessage {
    pub(super) saved: SavedMessage,
    pub(super) expected: Expected,
}

/// `[expect]`
pub(super) struct Expected {
    /// `ack`, `defer`, `reject` or `fault`.
    pub(super) outcome: &'static str,
    pub(super) reason: Option<Reason>,
    pub(super) error_contains: Option<String>,
    /// The messages that the handler must publish. `None` if the case doesn't check them.
    pub(super) published: Option<Vec<ExpectedMessage>>,
}

/// `[[expect.published]]`. A field that is `None` accepts any value.
pub(super) struct ExpectedMessage {
    pub(super) destination: String,
    /// The headers that the message must have. It may have others too.
    pub(super) headers: Vec<(String, String)>,
    pub(super) body: Option<Bytes>,
    pub(super) content_type: Option<String>,
    pub(super) ordering_key: Option<String>,
    pub(super) delay: Option<Duration>,
}

/// `[[http]]`: a request that the handler must send, and its response.
#[derive(Debug, Clone)]
pub(super) struct Exchange {
    pub(super) method: Method,
    pub(super) url: Uri,
    /// The headers that the request must have. It may have others too.
    pub(super) headers: HeaderMap,
    /// `None` accepts any body.
    pub(super) body: Option<Bytes>,
    pub(super) response: Response<Bytes>,
}

/// Reads the cases in the order of their names, and fails if there are none. Reports the mistakes
/// of all files together.
pub(super) fn read_all(folder: &Path, filter: Option<&str>) -> Result<Vec<Case>> {
    let mut files = list(folder)?;
    ensure!(
        !files.is_empty(),
        "{} has no test cases; add a file such as order.toml with the lines \
         `message.body = \"hello\"` and `expect.outcome = \"ack\"`",
        folder.display()
    );
    if let Some(filter) = filter {
        files.retain(|name, _| name.contains(filter));
        let advice =
            if filter.ends_with(".wasm") { "; name a component with --component" } else { "" };
        ensure!(
            !files.is_empty(),
            "no case in {} has {filter:?} in its name{advice}",
            folder.display()
        );
    }

    let is_terminal = std::io::stderr().is_terminal();
    let (mut cases, mut mistakes) = (Vec::new(), Vec::new());
    for (name, path) in files {
        match text::read_file(&path).map(|text| parse(name, &path, &text)) {
            Ok(Ok(case)) => cases.push(case),
            Ok(Err(found)) if is_terminal => mistakes.push(found.render(true)),
            Ok(Err(found)) => mistakes.push(found.to_string()),
            Err(error) => mistakes.push(format!("can't read {}: {error}", path.display())),
        }
    }
    ensure!(mistakes.is_empty(), InvalidConfig(mistakes.join("\n")));
    Ok(cases)
}

/// The paths of the cases by name.
fn list(folder: &Path) -> Result<BTreeMap<String, PathBuf>> {
    let mut files = BTreeMap::new();
    if !folder.exists() {
        return Ok(files);
    }

    // Skip hidden files, because editors keep hidden copies of open files.
    for entry in
        WalkBuilder::new(folder).standard_filters(false).hidden(true).follow_links(true).build()
    {
        let path = entry.with_context(|| format!("can't read {}", folder.display()))?.into_path();
        if let Some(name) = path.strip_prefix(folder)?.to_string_lossy().strip_suffix(".toml") {
            files.insert(name.to_owned(), path.clone());
        }
    }
    Ok(files)
}

fn parse(name: String, path: &Path, text: &str) -> Result<Case, Diagnostics> {
    let report = Report::new(path, text);
    let case = read_document(&report, |root| {
        let mut exchanges = Vec::new();
        root.table_list("http", |table| exchanges.extend(read_exchange(table)));
        let messages = read_messages(root);
        let settings = root.named_values("settings", any_text());
        let secrets = root.named_values("secrets", any_text());
        let has_only_acks = messages.iter().flatten().all(|it| it.expected.outcome == "ack");
        let database = DatabaseCase::read(&root.table("database"), has_only_acks);
        let (path, messages) = (path.to_owned(), messages?);
        Some(Case { name, path, messages, settings, secrets, exchanges, database })
    });

    let mistakes = report.finish();
    match case.flatten() {
        Some(case) if mistakes.is_empty() => Ok(case),
        _ => Err(mistakes),
    }
}

/// A case has `message` and `expect` either at its top, or in each table of `batch`.
fn read_messages(root: &Table<'_>) -> Option<Vec<CaseMessage>> {
    let read = |table: &Table<'_>, number: usize| {
        let saved = read_message(&table.table("message"), number);
        Some(CaseMessage { saved, expected: read_expected(&table.table("expect"))? })
    };

    let mut messages = Vec::new();
    root.table_list("batch", |table| messages.push(read(table, messages.len() + 1)));
    if messages.is_empty() {
        messages.push(read(root, 1));
    } else if messages.len() > MAX_BATCH_SIZE {
        let problem = format!("a batch can have at most {MAX_BATCH_SIZE} messages");
        root.key_error("batch", Problem::wrong_value(problem));
    }
    messages.into_iter().collect()
}

/// Reads `[message]`. `number` is the message's position in the case, and gives it the default id
/// `test-NUMBER`.
fn read_message(table: &Table<'_>, number: usize) -> SavedMessage {
    if table.has("file") {
        return read_message_file(table).unwrap_or_default();
    }

    let date = string("a date such as \"2026-12-24T18:00:00Z\"", |text| {
        Timestamp::parse(text).ok_or_else(|| TextError::new(format!("invalid date {text:?}")))
    });

    let message = Message {
        body: read_body(table).unwrap_or_default(),
        headers: read_headers(table).into_iter().collect(),
        id: table.optional("id", any_text()).unwrap_or_else(|| format!("test-{number}")),
        content_type: table.optional("content_type", any_text()),
        ordering_key: table.optional("ordering_key", any_text()),
        published_at: table.optional("published_at", date),
    };
    SavedMessage {
        message,
        source: table.optional("source", any_text()).unwrap_or_default(),
        count: Count(table.optional("delivery_count", integer(0..=u32::MAX)).unwrap_or(0)),
        ..SavedMessage::default()
    }
}

/// `message.file`, in any format that `invoke` reads.
fn read_message_file(table: &Table<'_>) -> Option<SavedMessage> {
    table.set_unknown_key_hint("`file` has the whole message, so remove the other keys".to_owned());
    let path = table.optional_path("file")?;

    let problem = match messages::read(&path).map(<[_; 1]>::try_from) {
        Ok(Ok([saved])) => return Some(saved),
        Ok(Err(all)) => {
            format!("{} has {} messages, but a case needs one", path.display(), all.len())
        }
        Err(error) => {
            format!("can't read a message from {}: {}", path.display(), error.root_cause())
        }
    };
    table.error("file", Problem::wrong_value(problem));
    None
}

fn read_expected(table: &Table<'_>) -> Option<Expected> {
    let outcomes = ["ack", "defer", "reject", "fault"].map(|word| (word, word));
    let outcome = table.required("outcome", one_of(outcomes));
    let reason = table.optional("reason", one_of(Reason::ALL.map(|it| (it.label(), it))));
    let error_contains = table.optional("error_contains", string("text", |text| Ok(text.into())));
    let mut published = Vec::new();
    table.table_list("published", |table| published.extend(read_published(table)));
    table.require(None);
    let outcome = outcome?;

    let contradict = |key, outcomes| {
        let message =
            format!("this key needs the outcome {outcomes}, but the outcome is \"{outcome}\"");
        table.key_error(key, Problem::new(Code::Contradiction, message));
    };
    if reason.is_some() && outcome != "reject" {
        contradict("reason", "\"reject\"");
    }
    if error_contains.is_some() && !matches!(outcome, "reject" | "fault") {
        contradict("error_contains", "\"reject\" or \"fault\"");
    }
    if !published.is_empty() && outcome != "ack" {
        contradict("published", "\"ack\"");
    }

    let published = table.has("published").then_some(published);
    Some(Expected { outcome, reason, error_contains, published })
}

fn read_published(table: &Table<'_>) -> Option<ExpectedMessage> {
    let destination = table.required("destination", any_text());
    let (headers, body) = (read_headers(table), read_body(table));
    let content_type = table.optional("content_type", any_text());
    let ordering_key = table.optional("ordering_key", any_text());
    let delay = table.optional("delay", duration(Duration::ZERO..=Duration::from_hours(365 * 24)));

    let destination = destination?;
    Some(ExpectedMessage { destination, headers, body, content_type, ordering_key, delay })
}

fn read_exchange(table: &Table<'_>) -> Option<Exchange> {
    let method = string("a method such as \"POST\"", |text| {
        text.to_ascii_uppercase()
            .parse::<Method>()
            .map_err(|_| TextError::new(format!("invalid method {text:?}")))
    });
    let url = string("http or https URL", |text| {
        let url = text.parse::<Uri>().ok();
        let url = url.filter(|url| matches!(url.scheme_str(), Some("http" | "https")));
        url.ok_or_else(|| TextError::new(format!("invalid URL {text:?}")))
    });
    let method = table.optional("method", method).unwrap_or(Method::GET);
    let url = table.required("url", url);

    let request = table.table("request");
    let (headers, body) = (read_http_headers(&request), read_body(&request));
    let response = read_response(&table.table("response"));
    Some(Exchange { method, url: url?, headers, body, response })
}

fn read_response(table: &Table<'_>) -> Response<Bytes> {
    let status = table.optional("status", integer(200..=599));
    let status = status.and_then(|status| StatusCode::from_u16(status).ok());

    let mut response = Response::new(read_body(table).unwrap_or_default());
    *response.status_mut() = status.unwrap_or(StatusCode::OK);
    *response.headers_mut() = read_http_headers(table);
    response
}

fn read_body(table: &Table<'_>) -> Option<Bytes> {
    let base64 = string("base64", |text| {
        STANDARD.decode(text).map_err(|error| TextError::new(format!("invalid base64: {error}")))
    });
    let text = table.optional("body", any_text());
    let binary = table.optional("body_base64", base64);

    if text.is_some() && binary.is_some() {
        let problem = Problem::new(Code::Contradiction, "`body` is set too; remove one of them");
        table.key_error("body_base64", problem);
    }
    text.map(String::into_bytes).or(binary).map(Bytes::from)
}

/// Reads `headers`. A list of values means that the header occurs several times.
fn read_headers(table: &Table<'_>) -> Vec<(String, String)> {
    let values = Parser::new("a string, or a list of strings", |value| match value.as_array() {
        Some(items) => items.iter().map(as_text).collect(),
        None => as_text(value).map(|text| vec![text]),
    });

    let headers = table.named_values("headers", values).into_iter();
    headers
        .flat_map(|(name, values)| values.into_iter().map(move |it| (name.clone(), it)))
        .collect()
}

fn read_http_headers(table: &Table<'_>) -> HeaderMap {
    let mut headers = HeaderMap::new();
    for (name, value) in read_headers(table) {
        if let (Ok(name), Ok(value)) = (HeaderName::try_from(&name), HeaderValue::try_from(value)) {
            headers.append(name, value);
        } else {
            let message = format!("the header {name:?} has a character that HTTP doesn't allow");
            table.key_error("headers", Problem::wrong_value(message));
        }
    }
    headers
}

/// A parser for any string. Unlike the parser `string`, it accepts an empty one.
fn any_text() -> Parser<String> {
    Parser::new("a string", as_text)
}

fn as_text(value: &toml_span::Value<'_>) -> Result<String, Problem> {
    let problem = || Problem::new(Code::WrongType, "put the value in quotes, such as '{\"a\": 1}'");
    value.as_str().map(str::to_owned).ok_or_else(problem)
}
