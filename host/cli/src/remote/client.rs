//! Calls the admin API of a running host.

use std::io::Read;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail};
use pumphouse_admin::DEPLOYMENT_TIMEOUT;
use pumphouse_admin::{Problem, ReadinessStatus, Status};
use pumphouse_contract::names::split_tenant_subscription;
use pumphouse_telemetry::Escaped;
use serde::Serialize;
use serde::de::DeserializeOwned;
use ureq::http::request::Builder;
use ureq::http::{Method, Request, Response, StatusCode};
use ureq::tls::{Certificate, RootCerts, TlsConfig};
use ureq::{Agent, AsSendBody, Body, Proxy, SendBody};

use crate::args::HostOptions;
use crate::remote::target::{TOKEN_VARIABLE, Target, URL_VARIABLE};

/// Maximum duration of a request. It is generous, because publishing waits until the message is on
/// the host's disk.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Enough for `pumphouse peek`, which gets up to 8 MiB of message bodies. Escaping them for JSON
/// can make them six times as large.
const MAX_RESPONSE_BYTES: u64 = 128 << 20;
/// A larger request body is sent only after the host has answered `100 Continue`. Otherwise, if the
/// host refused the request without reading the body, sending would fail and hide the host's error.
const MAX_UNANNOUNCED_BYTES: usize = 8 << 10;
const UNREADABLE: &str = "can't read the host's response";
const NO_RESULT: &str =
    "the host didn't answer; `pumphouse history` shows whether the version became active";

pub(crate) struct Client {
    agent: Agent,
    base: String,
    token: Option<String>,
    is_configured: bool,
    timeout: Duration,
}

impl Client {
    /// A client for the host that the command line names.
    pub(crate) fn find(options: &HostOptions) -> Result<Self> {
        Target::find(options).map(Self::new)
    }

    pub(crate) fn new(Target { url, token, is_configured }: Target) -> Self {
        let is_encrypted = url.starts_with("https:");
        let agent = Agent::config_builder()
            .timeout_global(Some(TIMEOUT))
            .timeout_await_100(Some(TIMEOUT))
            // Read the response of a failed request, because it contains the error.
            .http_status_as_error(false)
            // Use a proxy only with HTTPS, because with plain HTTP, the proxy could read the token.
            .proxy(if is_encrypted { Proxy::try_from_env() } else { None })
            .tls_config(if is_encrypted { tls_config() } else { TlsConfig::default() })
            .max_redirects(0)
            .build()
            .into();
        Self { agent, base: url, token, is_configured, timeout: TIMEOUT }
    }

    /// For requests that make the host start an instance of a handler, which can take minutes.
    pub(crate) fn with_deployment_timeout(self) -> Self {
        Self { timeout: DEPLOYMENT_TIMEOUT, ..self }
    }

    /// `SCHEME://HOST:PORT`.
    pub(crate) fn url(&self) -> &str {
        &self.base
    }

    /// Whether the address comes from a configuration file, and not from `--url` or the
    /// environment.
    pub(crate) fn is_configured(&self) -> bool {
        self.is_configured
    }

    pub(crate) fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T> {
        parse(&read(self.request(Method::GET, path, ())?)?)
    }

    /// The status of only the host that answers, without the other hosts that share its store.
    pub(crate) fn local_status(&self) -> Result<Status> {
        self.get("/status?local=true")
    }

    /// Like [`Self::local_status`], but has this subscription even if its tenant isn't loaded.
    pub(crate) fn local_status_with(&self, subscription: &str) -> Result<Status> {
        match split_tenant_subscription(subscription) {
            Some((_, tenant)) => self.get(&format!("/status?local=true&tenant={}", encode(tenant))),
            None => self.local_status(),
        }
    }

    /// The body of `/readyz`. Ignores the HTTP status, which is 503 if the host isn't ready.
    pub(crate) fn readiness(&self) -> Result<ReadinessStatus> {
        self.request(Method::GET, "/readyz", ())?.body_mut().read_json().context(UNREADABLE)
    }

    pub(crate) fn post<T: DeserializeOwned>(&self, path: &str, body: &impl Serialize) -> Result<T> {
        parse(&read(self.request_with_json(Method::POST, path, body)?)?)
    }

    /// Sends a request that has no body.
    pub(crate) fn post_empty<T: DeserializeOwned>(&self, path: &str) -> Result<T> {
        parse(&read(self.request(Method::POST, path, "")?)?)
    }

    /// Sends a request whose response has no body.
    pub(crate) fn put(&self, path: &str, body: &impl Serialize) -> Result<()> {
        read(self.request_with_json(Method::PUT, path, body)?).map(drop)
    }

    /// Sends a deployment or a rollback, which can take minutes.
    pub(crate) fn post_version_change<T: DeserializeOwned>(
        &self,
        path: &str,
        content_type: &str,
        size: usize,
        body: &mut dyn Read,
    ) -> Result<T> {
        let request = self
            .begin(Method::POST, path, content_type)
            .header("content-length", size)
            // If the host refuses the request, its answer arrives before the body is sent.
            .header("expect", "100-continue")
            .body(SendBody::from_reader(body))?;
        let request = self.agent.configure_request(request);
        let request = request.timeout_global(Some(DEPLOYMENT_TIMEOUT));

        let response = self.agent.run(request.build());
        parse(&read(response.context(NO_RESULT)?)?)
    }

    /// Sends a request without a body, and ignores the response's body.
    pub(crate) fn send(&self, method: Method, path: &str) -> Result<()> {
        read(self.request(method, path, "")?).map(drop)
    }

    /// Sends a request without a body. `None` if the response has no body either.
    pub(crate) fn send_for_optional<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
    ) -> Result<Option<T>> {
        let body = read(self.request(method, path, "")?)?;
        if body.is_empty() { Ok(None) } else { parse(&body).map(Some) }
    }

    fn request(&self, method: Method, path: &str, body: impl AsSendBody) -> Result<Response<Body>> {
        let request = self.begin(method, path, "application/json").body(body)?;
        self.run(request)
    }

    fn request_with_json(
        &self,
        method: Method,
        path: &str,
        body: &impl Serialize,
    ) -> Result<Response<Body>> {
        let body = serde_json::to_vec(body)?;
        let mut request = self.begin(method, path, "application/json");
        if body.len() > MAX_UNANNOUNCED_BYTES {
            request = request.header("expect", "100-continue");
        }
        self.run(request.body(body)?)
    }

    fn run(&self, request: Request<impl AsSendBody>) -> Result<Response<Body>> {
        let request = self.agent.configure_request(request).timeout_global(Some(self.timeout));
        self.agent.run(request.build()).map_err(|error| self.explain(error))
    }

    fn begin(&self, method: Method, path: &str, content_type: &str) -> Builder {
        let mut request = Request::builder()
            .method(method)
            .uri(format!("{}{path}", self.base))
            .header("content-type", content_type);
        if let Some(token) = &self.token {
            request = request.header("authorization", format!("Bearer {token}"));
        }

        // The host's audit log records this name.
        if let Ok(user) = std::env::var("SUDO_USER").or_else(|_| std::env::var("USER")) {
            request = request.header("from", encode(&user));
        }
        request
    }

    /// Says why a request got no response.
    fn explain(&self, error: ureq::Error) -> anyhow::Error {
        let base = &self.base;
        let no_answer = |text| NoAnswer { text, may_have_arrived: may_have_arrived(&error) };
        let problem = match tls_error(&error) {
            Some(rustls::Error::InvalidCertificate(_)) => format!(
                "can't trust the certificate of {base}; if a private authority has signed it, put \
                 that authority's PEM file in SSL_CERT_FILE"
            ),
            Some(_) => format!("no TLS connection to {base}; does the host have `admin.tls`?"),
            None if self.is_configured => {
                return anyhow!(no_answer(format!(
                    "no host answers at {base} ({error})\nstart one with `pumphouse run` in another \
                     terminal, or set {URL_VARIABLE} and {TOKEN_VARIABLE}"
                )));
            }
            None => format!("no host answers at {base}"),
        };
        let problem = no_answer(problem);
        anyhow::Error::new(error).context(problem)
    }
}

/// Why a request got no response.
#[derive(Debug)]
pub(crate) struct NoAnswer {
    text: String,
    /// Whether the host may have carried it out.
    pub(crate) may_have_arrived: bool,
}

impl std::fmt::Display for NoAnswer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.text)
    }
}

fn may_have_arrived(error: &ureq::Error) -> bool {
    match error {
        _ if tls_error(error).is_some() => false,
        ureq::Error::Io(error) => error.kind() != std::io::ErrorKind::ConnectionRefused,
        ureq::Error::HostNotFound | ureq::Error::ConnectionFailed => false,
        _ => true,
    }
}

/// Trusts the system's authorities, or those in `SSL_CERT_FILE` and `SSL_CERT_DIR`.
fn tls_config() -> TlsConfig {
    let roots = pumphouse_roots::system_roots();
    #[expect(deprecated, reason = "we keep ring; see ADR 110")]
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    TlsConfig::builder()
        .root_certs(RootCerts::from(roots.iter().map(|der| Certificate::from_der(der).to_owned())))
        .unversioned_rustls_crypto_provider(provider)
        .build()
}

fn tls_error(error: &ureq::Error) -> Option<&rustls::Error> {
    match error {
        ureq::Error::Rustls(error) => Some(error),
        ureq::Error::Io(error) => error.get_ref()?.downcast_ref(),
        _ => None,
    }
}

/// Returns the body, or the host's error.
fn read(mut response: Response<Body>) -> Result<String> {
    let status = response.status();
    let body = response.body_mut().with_config().limit(MAX_RESPONSE_BYTES);
    let text = body.read_to_string().context(UNREADABLE)?;
    if status == StatusCode::UNAUTHORIZED {
        bail!(
            "the token is missing, wrong, expired or revoked; put a valid one in \
             {TOKEN_VARIABLE}, or run the command as the host's user and with its configuration"
        );
    }

    if !status.is_success() {
        let explanation = match serde_json::from_str(&text) {
            Ok(Problem { detail, .. }) => detail,
            // The response may come from a proxy.
            Err(_) => format!("unexpected response: {status}\n{text}"),
        };
        let lines = Vec::from_iter(explanation.lines().map(|line| Escaped(line).to_string()));
        bail!("{}", lines.join("\n"));
    }
    Ok(text)
}

fn parse<T: DeserializeOwned>(text: &str) -> Result<T> {
    serde_json::from_str(text).context(UNREADABLE)
}

/// Encodes a value for the query of a URL.
pub(crate) fn encode(text: &str) -> String {
    form_urlencoded::byte_serialize(text.as_bytes()).collect()
}
