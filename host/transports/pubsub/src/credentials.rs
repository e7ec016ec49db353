//! Application Default Credentials, a configured credentials file, or none.

use google_cloud_auth::credentials::{
    Builder, CacheableResource, Credentials, anonymous, external_account, impersonated,
    service_account, user_account,
};
use pumphouse_contract::with_causes;
use serde_json::Value;
use tonic::metadata::MetadataMap;

use pumphouse_transport::ErrorKind;

use crate::PubsubError;
use crate::calls::Fault;

/// Google's libraries and our connections need a default crypto provider. rustls can't choose one if several are
/// linked.
pub(crate) fn ensure_crypto() {
    if rustls::crypto::CryptoProvider::get_default().is_none() {
        // It fails if another thread installed one first.
        let _ = rustls::crypto::ring::default_provider().install_default();
    }
}

/// Emulators need no credentials.
pub(crate) fn nobody() -> Credentials {
    anonymous::Builder::new().build()
}

/// Uses `GOOGLE_APPLICATION_CREDENTIALS`, the file of `gcloud auth`, or the metadata server.
pub(crate) fn of_the_environment() -> Result<Credentials, PubsubError> {
    Builder::default().build().map_err(failed)
}

pub(crate) fn of_json(text: &str) -> Result<Credentials, PubsubError> {
    let json: Value = serde_json::from_str(text)
        .map_err(|_| PubsubError::Credentials("they are no JSON of a key file".to_owned()))?;
    let kind = json.get("type").and_then(Value::as_str).unwrap_or_default().to_owned();
    match kind.as_str() {
        "service_account" => service_account::Builder::new(json).build().map_err(failed),
        "authorized_user" => user_account::Builder::new(json).build().map_err(failed),
        "external_account" => external_account::Builder::new(json).build().map_err(failed),
        "impersonated_service_account" => impersonated::Builder::new(json).build().map_err(failed),
        other => Err(PubsubError::Credentials(format!(
            "their type is {other:?}, not one of service_account, authorized_user, external_account, \
             impersonated_service_account"
        ))),
    }
}

fn failed(error: impl std::error::Error) -> PubsubError {
    PubsubError::Credentials(with_causes(&error))
}

/// Adds an access token to a request. Fetches a new one if necessary.
pub(crate) async fn authorise(
    credentials: &Credentials,
    metadata: &mut MetadataMap,
) -> Result<(), Fault> {
    let found = credentials.headers(http_extensions()).await.map_err(|error| Fault {
        kind: if error.is_transient() { ErrorKind::Unavailable } else { ErrorKind::Denied },
        text: format!("the credentials gave no token: {error}"),
        status: None,
    })?;
    if let CacheableResource::New { data, .. } = found {
        let mut headers = std::mem::take(metadata).into_headers();
        headers.extend(data);
        *metadata = MetadataMap::from_headers(headers);
    }
    Ok(())
}

fn http_extensions() -> tonic::codegen::http::Extensions {
    tonic::codegen::http::Extensions::new()
}
