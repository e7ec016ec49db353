//! The HTTP client of the SDK, with the usual settings for proxies and certificates.

use std::time::Duration;

use aws_sdk_sqs::config::SharedHttpClient;
use aws_smithy_http_client::proxy::ProxyConfig;
use aws_smithy_http_client::tls::rustls_provider::CryptoMode;
use aws_smithy_http_client::tls::{Provider, TlsContext, TrustStore};
use aws_smithy_http_client::{Builder, Connector};
use aws_types::os_shim_internal::{Env, Fs};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use pumphouse_broker_common::environment::variable;
use pumphouse_roots::pem::read_certificates;
use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;

use crate::SqsError;

/// Closes idle connections before a firewall or load balancer silently drops them.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);

/// Creates an HTTP client with a separate connection pool.
pub(crate) fn new_client(trust: TrustStore) -> SharedHttpClient {
    // The simpler `build_https` ignores `HTTPS_PROXY` and `NO_PROXY`.
    Builder::new().build_with_connector_fn(move |settings, components| {
        let mut builder = Connector::builder()
            .pool_idle_timeout(IDLE_TIMEOUT)
            .proxy_config(ProxyConfig::from_env())
            .tls_provider(Provider::Rustls(CryptoMode::Ring));
        builder.set_connector_settings(settings.cloned());
        builder.set_sleep_impl(components.and_then(|components| components.sleep_impl()));
        if let Ok(context) = TlsContext::builder().with_trust_store(trust.clone()).build() {
            builder = builder.tls_context(context);
        }
        builder.build()
    })
}

/// The certificates in `AWS_CA_BUNDLE` or the profile's `ca_bundle`, or else the system's. The SDK
/// ignores both settings. As in the AWS CLI, a bundle replaces the system's certificates.
pub(crate) async fn load_trust_store(profile: Option<String>) -> Result<TrustStore, SqsError> {
    let path = match variable("AWS_CA_BUNDLE") {
        Some(path) => Some(path),
        None => bundle_in_profile(profile).await,
    };
    let Some(path) = path else { return Ok(to_trust_store(&pumphouse_roots::system_roots())) };

    let invalid = |problem| SqsError::CaBundle { path: path.clone(), problem };
    let roots = read_certificates(path.as_ref()).map_err(|error| invalid(error.to_string()))?;
    for root in &roots {
        RootCertStore::empty().add(root.clone()).map_err(|error| invalid(error.to_string()))?;
    }
    Ok(to_trust_store(&roots))
}

/// We pass the certificates that the host has already loaded, so that the SDK doesn't read the files
/// again. The SDK accepts them only as PEM.
fn to_trust_store(roots: &[CertificateDer<'_>]) -> TrustStore {
    roots.iter().fold(TrustStore::empty(), |store, root| {
        let content = BASE64.encode(root);
        store.with_pem_certificate(format!(
            "-----BEGIN CERTIFICATE-----\n{content}\n-----END CERTIFICATE-----\n"
        ))
    })
}

async fn bundle_in_profile(profile: Option<String>) -> Option<String> {
    let (fs, env, files) = (Fs::real(), Env::real(), Default::default());
    let profiles = aws_config::profile::load(&fs, &env, &files, profile.map(Into::into)).await;
    profiles.ok()?.get("ca_bundle").map(str::to_owned)
}
