//! The HTTP client that sends spans to an OpenTelemetry collector.

use std::sync::Arc;

use opentelemetry_http::{Bytes, HttpClient, HttpError, Request, Response};
use ureq::tls::{Certificate, RootCerts, TlsConfig};
use ureq::{Agent, Proxy};

use crate::settings::{Settings, SettingsError};
use crate::warning::WarningLimiter;

const MAX_RESPONSE_BYTES: u64 = 64 * 1024;

/// A blocking HTTP client. Blocking is fine, because it runs on the exporter's own thread.
#[derive(Debug)]
pub(crate) struct Client {
    agent: Agent,
    warnings: WarningLimiter,
}

impl Client {
    pub(crate) fn new(settings: &Settings) -> Result<Self, SettingsError> {
        let mut config = Agent::config_builder()
            .timeout_global(Some(settings.timeout))
            .http_status_as_error(false)
            // The headers may contain an API key. So follow no redirect to another server, and use
            // a proxy only with HTTPS, where it can't read the headers.
            .max_redirects(0)
            .proxy(None);

        if settings.endpoint.scheme_str() == Some("https") {
            config = config.proxy(Proxy::try_from_env()).tls_config(tls_config(settings)?);
        }
        Ok(Self { agent: config.build().into(), warnings: WarningLimiter::default() })
    }

    fn send(&self, request: Request<Bytes>) -> Result<Response<Bytes>, ureq::Error> {
        let (head, body) = request.into_parts();
        let (head, mut body) = self.agent.run(Request::from_parts(head, &*body))?.into_parts();

        let body = body.with_config().limit(MAX_RESPONSE_BYTES).read_to_vec()?;
        Ok(Response::from_parts(head, body.into()))
    }
}

#[async_trait::async_trait]
impl HttpClient for Client {
    async fn send_bytes(&self, request: Request<Bytes>) -> Result<Response<Bytes>, HttpError> {
        let result = self.send(request);

        let problem = match &result {
            Ok(response) if response.status().is_success() => return Ok(result?),
            Ok(response) => format!("the collector answered {}", response.status()),
            Err(error) => format!("the collector didn't answer over HTTP: {error}"),
        };
        if self.warnings.may_warn() {
            tracing::warn!(problem, "export of spans failed");
        }
        Ok(result?)
    }
}

/// Trusts the configured certificates, or else the system's.
fn tls_config(settings: &Settings) -> Result<TlsConfig, SettingsError> {
    let roots = match &settings.certificate {
        Some((variable, path)) => pumphouse_roots::pem::read_certificates(path)
            .map_err(|_| SettingsError::new(variable, "expected a readable PEM file"))?,
        None => pumphouse_roots::system_roots(),
    };

    let roots = roots.iter().map(|der| Certificate::from_der(der).to_owned());
    #[expect(deprecated, reason = "we keep ring; see ADR 110")]
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let config = TlsConfig::builder().root_certs(RootCerts::from(roots));
    Ok(config.unversioned_rustls_crypto_provider(provider).build())
}
