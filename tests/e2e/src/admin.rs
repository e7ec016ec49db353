//! Accesses the admin API of a running host.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Mutex;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

/// Timeout for one request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);

/// For each host's URL, the files that may contain its admin token.
static TOKEN_FILES: Mutex<BTreeMap<String, Vec<PathBuf>>> = Mutex::new(BTreeMap::new());

/// Registers the files that may contain the admin token of the host at `base`. Later requests to
/// that host send the token from the first file that exists.
pub(crate) fn set_token_files(base: String, files: Vec<PathBuf>) {
    TOKEN_FILES.lock().expect("the files").insert(base + "/", files);
}

/// The current admin token of the host that `url` points to. Empty if the host has none yet.
pub(crate) fn token(url: &str) -> String {
    let hosts = TOKEN_FILES.lock().expect("the files");
    let mut files =
        hosts.iter().filter(|(base, _)| url.starts_with(*base)).flat_map(|(_, files)| files);
    let token = files.find_map(|file| std::fs::read_to_string(file).ok());
    token.unwrap_or_default().trim().to_owned()
}

/// An HTTP response.
#[derive(Debug, Clone)]
pub struct Response {
    /// The HTTP status.
    pub status: u16,
    /// The body.
    pub text: String,
}

impl Response {
    /// The body as JSON, or `Null` if it isn't JSON.
    #[must_use]
    pub fn json(&self) -> Value {
        serde_json::from_str(&self.text).unwrap_or_default()
    }
}

fn agent() -> ureq::Agent {
    let config = ureq::Agent::config_builder()
        .timeout_global(Some(REQUEST_TIMEOUT))
        .http_status_as_error(false)
        .proxy(None)
        .build();
    config.into()
}

/// Sends a GET request with the host's token. Returns `None` if nothing answers.
#[must_use]
pub fn get(url: &str) -> Option<Response> {
    get_with_token(url, &token(url))
}

/// Like [`get`], but sends `token` instead of the host's token.
#[must_use]
pub fn get_with_token(url: &str, token: &str) -> Option<Response> {
    let request = agent().get(url).header("authorization", format!("Bearer {token}"));
    let mut response = request.call().ok()?;
    let text = response.body_mut().read_to_string().ok()?;
    Some(Response { status: response.status().as_u16(), text })
}

/// Sends a POST request with JSON.
#[must_use]
pub fn post(url: &str, body: &Value) -> Response {
    request("POST", url, &token(url), body)
}

/// Like [`post`], but returns `None` if nothing answers.
#[must_use]
pub fn try_post(url: &str, body: &Value) -> Option<Response> {
    try_request("POST", url, &token(url), body).ok()
}

/// Sends any request with any token. `Null` sends no body.
#[must_use]
pub fn request(method: &str, url: &str, token: &str, body: &Value) -> Response {
    try_request(method, url, token, body).expect("an answer")
}

fn try_request(
    method: &str,
    url: &str,
    token: &str,
    body: &Value,
) -> Result<Response, ureq::Error> {
    let request = ureq::http::Request::builder()
        .method(method)
        .uri(url)
        .header("authorization", format!("Bearer {token}"))
        .header("content-type", "application/json");

    let answer = match body {
        Value::Null => agent().run(request.body(()).expect("a request")),
        body => agent().run(request.body(body.to_string()).expect("a request")),
    };
    let mut response = answer?;
    let text = response.body_mut().with_config().lossy_utf8(true).read_to_string()?;
    Ok(Response { status: response.status().as_u16(), text })
}

/// Sends the code in a link of `pumphouse ui`, as the web UI does.
#[must_use]
pub fn sign_in(link: &str) -> Response {
    let (base, code) = link.split_once("/#code=").unwrap_or_else(|| panic!("no link: {link}"));
    request("POST", &format!("{base}/v1/sign-in"), "", &json!({ "code": code }))
}

/// Publishes to an embedded queue over HTTP and returns the message's id. Unlike the command
/// `publish`, this doesn't read the configuration file.
#[must_use]
pub fn publish_to(base: &str, queue: &str, body: &Value) -> String {
    let text = body.as_str().map_or_else(|| body.to_string(), str::to_owned);
    let message = json!({ "body_base64": STANDARD.encode(text) });
    let response = post(&format!("{base}/v1/queues/{queue}/messages"), &message);
    response.json()["id"].as_str().unwrap_or_else(|| panic!("{response:?}")).to_owned()
}

/// The text of `/metrics`.
#[derive(Debug, Clone)]
pub struct Metrics(pub String);

impl Metrics {
    /// The sum of all series with this name and these labels, or 0 if there are none.
    #[must_use]
    pub fn sum(&self, name: &str, labels: &[(&str, &str)]) -> f64 {
        let values = self.0.lines().filter_map(|line| {
            let (series, value) = line.split_once("} ").unwrap_or((line, ""));
            let (series_name, series_labels) = series.split_once('{')?;
            let has = |(name, value): &(&str, &str)| {
                series_labels.contains(&format!("{name}=\"{value}\""))
            };
            (series_name == name && labels.iter().all(has))
                .then(|| value.split(' ').next()?.parse::<f64>().ok())?
        });
        values.fold(0.0, |sum, value| sum + value)
    }

    /// Whether there is a series with this name.
    #[must_use]
    pub fn has(&self, name: &str) -> bool {
        self.0.lines().any(|line| line.split(['{', ' ']).next() == Some(name))
    }

    /// The value of a series without labels.
    #[must_use]
    pub fn value(&self, name: &str) -> Option<f64> {
        self.0.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.parse().ok())
    }
}
