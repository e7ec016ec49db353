//! Outgoing HTTP. The host checks every request against the handler's grant.
//!
//! Guests use `wasi:http`. For each request, the host finds the matching rule (`target`), looks up the server's
//! addresses (`lookup`), checks all of them (`address`) and connects to one of them (`connect`). There is no second
//! lookup that could return another address. The host doesn't follow redirects: a guest that follows one sends a new
//! request, which is checked again. Size and time are limited (`body`), and all requests end with the call.

mod address;
mod body;
mod connect;
mod errors;
mod exchange;
mod grant;
mod hooks;
mod lookup;
mod target;

use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use rustls::ClientConfig;

pub use grant::{HttpGrant, HttpHost, HttpHostError, HttpRule, HttpScheme};
pub(crate) use hooks::{HttpCall, add_to_linker};

/// The resources that all handlers share for outgoing HTTP.
#[derive(Debug)]
pub(crate) struct Outside {
    lookups: lookup::Lookups,
    trust: Vec<PathBuf>,
    /// Created for the first handler that needs it, because reading the system's certificates takes milliseconds.
    tls: OnceLock<Arc<ClientConfig>>,
}

impl Outside {
    /// Trusts the certificates in `trust` in addition to the system's.
    pub(crate) fn new(trust: Vec<PathBuf>) -> Self {
        Self { lookups: lookup::Lookups::default(), trust, tls: OnceLock::new() }
    }

    /// Creates the client for one version of a handler. May read files.
    ///
    /// # Errors
    /// A rule requires TLS, but there is no trusted certificate authority.
    pub(crate) fn reach(&self, handler: &str, grant: &HttpGrant) -> Result<Reach, String> {
        let secure = grant.rules.iter().any(|rule| rule.scheme == HttpScheme::Https);
        let tls = secure.then(|| self.tls()).transpose()?;
        let tenant = handler.split_once('/').map_or("", |(tenant, _)| tenant);
        let resolver = self.lookups.of_tenant(tenant);
        Ok(Reach { handler: handler.into(), grant: grant.clone(), resolver, tls })
    }

    /// Doesn't store failures, so the next deployment tries again.
    fn tls(&self) -> Result<Arc<ClientConfig>, String> {
        if let Some(config) = self.tls.get() {
            return Ok(config.clone());
        }
        let config = Arc::new(connect::trusting(&self.trust)?);
        Ok(self.tls.get_or_init(|| config).clone())
    }
}

/// The client of one version of a handler.
#[derive(Debug)]
pub(crate) struct Reach {
    handler: Arc<str>,
    grant: HttpGrant,
    resolver: lookup::Resolver,
    tls: Option<Arc<ClientConfig>>,
}
