//! Application Default Credentials, a configured credentials file, or none.

use google_cloud_auth::credentials::{
    Builder, CacheableResource, Credentials, anonymous, external_account, impersonated,
    service_account, user_account,
};
use pumphouse_contract::with_causes;
use pumphouse_transport::ErrorKind;
use serde_json::Value;
use tonic::codegen::http::Extensions;
use tonic::metadata::MetadataMap;

use crate::calls::CallError;

/// Google's libraries and our connections need a default crypto provider. rustls can't choose one if several are
/// linked.
pub(crate) fn install_crypto_provider() {
    if rustls::crypto::CryptoProvider::get_default().is_none() {
        // It fails if another thread installed one first.
        let _ = rustls::crypto::ring::default_provider().install_default();
    }
}

/// Emulators need no credentials.
pub(crate) fn anonymous() -> Credentials {
    anonymous::Builder::new().build()
}

/// Uses `GOOGLE_APPLICATION_CREDENTIALS`, the file of `gcloud auth`, or the metadata server.
pub(crate) fn from_environment() -> Result<Credentials, String> {
    Builder::default().build().map_err(describe)
}

pub(crate) fn from_json(text: &str) -> Result<Credentials, String> {
    let json: Value = serde_json::from_str(text).map_err(|_| "not valid JSON".to_owned())?;
    let kind = json.get("type").and_then(Value::as_str).unwrap_or_default().to_owned();
    match kind.as_str() {
        "service_account" => service_account::Builder::new(json).build().map_err(describe),
        "authorized_user" => user_account::Builder::new(json).build().map_err(describe),
        "external_account" => external_account::Builder::new(json).build().map_err(describe),
        "impersonated_service_account" => {
            impersonated::Builder::new(json).build().map_err(describe)
        }
        other => Err(format!(
            "unknown type {other:?}; expected service_account, authorized_user, external_account or \
             impersonated_service_account"
        )),
    }
}

fn describe(error: impl std::error::Error) -> String {
    with_causes(&error)
}

/// Adds an access token to a request. Fetches a new one if necessary.
pub(crate) async fn authorize(
    credentials: &Credentials,
    metadata: &mut MetadataMap,
) -> Result<(), CallError> {
    let token = credentials.headers(Extensions::new()).await.map_err(|error| CallError {
        kind: if error.is_transient() { ErrorKind::Unavailable } else { ErrorKind::Denied },
        text: format!("can't get an access token: {error}"),
        status: None,
    })?;
    if let CacheableResource::New { data, .. } = token {
        let mut headers = std::mem::take(metadata).into_headers();
        headers.extend(data);
        *metadata = MetadataMap::from_headers(headers);
    }
    Ok(())
}
