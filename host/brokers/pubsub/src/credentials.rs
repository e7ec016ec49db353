//! Loads the host's Google credentials: Application Default Credentials, a configured file, or none
//! for an emulator.

use std::fmt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use google_cloud_auth::credentials::{
    Builder, CacheableResource, Credentials, CredentialsProvider, anonymous, external_account,
    external_account_authorized_user, impersonated, service_account, user_account,
};
use google_cloud_gax::error::CredentialsError;
use pumphouse_broker_common::environment::{WatchedFiles, variable};
use pumphouse_contract::{TextError, text, text_error, with_causes};
use serde_json::Value;
use tokio::sync::Mutex;
use tokio::time::Instant;
use tonic::codegen::http::{Extensions, HeaderMap};
use tonic::metadata::MetadataMap;

use crate::calls::{CallError, from_credentials};

pub(crate) const KEY_FILE: &str = "GOOGLE_APPLICATION_CREDENTIALS";
/// The variable that moves the configuration folder of `gcloud`. Google's library for Rust ignores
/// it, so we read it ourselves.
const GCLOUD_FOLDER: &str = "CLOUDSDK_CONFIG";
/// The project that pays for requests, instead of the one in the credentials.
const QUOTA_PROJECT: &str = "GOOGLE_CLOUD_QUOTA_PROJECT";
/// Where `gcloud auth application-default login` saves the credentials, in its folder.
const USER_FILE: &str = "application_default_credentials.json";

/// How soon credentials that were refused are tried again.
const RETRY_INTERVAL: Duration = Duration::from_secs(10);

/// Emulators need no credentials.
pub(crate) fn anonymous() -> Credentials {
    anonymous::Builder::new().build()
}

/// Returns credentials that reload themselves when their file changes. They come from the
/// configured file. Without one, they come from `GOOGLE_APPLICATION_CREDENTIALS`, the file of
/// `gcloud auth`, or the metadata server.
pub(crate) async fn rotating(configured_file: Option<PathBuf>) -> Result<Credentials, TextError> {
    let watched = configured_file.clone().or_else(default_file);
    let files = WatchedFiles::new(watched.into_iter().collect()).await;
    let credentials = load(configured_file.as_deref())?;

    let state =
        LoadedCredentials { configured_file, files, credentials, loaded_at: Instant::now() };
    Ok(RotatingCredentials(Mutex::new(state)).into())
}

/// The credentials file that Google's tools would use. It may not exist.
pub(crate) fn default_file() -> Option<PathBuf> {
    if let Some(path) = variable(KEY_FILE) {
        return Some(path.into());
    }
    let folder = match variable(GCLOUD_FOLDER) {
        Some(folder) => PathBuf::from(folder),
        None if cfg!(windows) => PathBuf::from(variable("APPDATA")?).join("gcloud"),
        None => PathBuf::from(variable("HOME")?).join(".config/gcloud"),
    };
    Some(folder.join(USER_FILE))
}

fn load(configured_file: Option<&Path>) -> Result<Credentials, TextError> {
    // Google's library would read the variable's file too, but only as plain UTF-8.
    let named = configured_file.map(Path::to_owned).or_else(|| variable(KEY_FILE).map(Into::into));
    if let Some(path) = named {
        let text = text::read_file(&path).map_err(describe);
        let credentials = text.and_then(|text| from_json(&text));
        return credentials.map_err(|problem| text_error!("{}: {problem}", path.display()));
    }

    if variable(GCLOUD_FOLDER).is_some()
        && let Some(Ok(text)) = default_file().map(text::read_file)
    {
        return from_json(&text);
    }
    Builder::default().build().map_err(describe)
}

/// Loads the credentials again when their file changes, and after they were refused. Google's
/// library alone would read the file only once, and never ask for another token after a refusal.
struct RotatingCredentials(Mutex<LoadedCredentials>);

struct LoadedCredentials {
    configured_file: Option<PathBuf>,
    files: WatchedFiles,
    credentials: Credentials,
    loaded_at: Instant,
}

impl LoadedCredentials {
    fn reload(&mut self) {
        self.loaded_at = Instant::now();
        match load(self.configured_file.as_deref()) {
            Ok(credentials) => self.credentials = credentials,
            Err(error) => {
                tracing::warn!(
                    error = error.to_string(),
                    "Google credentials not reloaded; the old ones stay in use"
                )
            }
        }
    }
}

impl RotatingCredentials {
    async fn current(&self) -> Credentials {
        let mut state = self.0.lock().await;
        if state.files.have_changed().await {
            tracing::info!("Google credentials file changed");
            state.reload();
        }
        state.credentials.clone()
    }
}

impl CredentialsProvider for RotatingCredentials {
    async fn headers(
        &self,
        extensions: Extensions,
    ) -> Result<CacheableResource<HeaderMap>, CredentialsError> {
        let result = self.current().await.headers(extensions).await;
        if result.as_ref().is_err_and(|error| !error.is_transient()) {
            let mut state = self.0.lock().await;
            if state.loaded_at.elapsed() >= RETRY_INTERVAL {
                state.reload();
            }
        }
        result
    }

    async fn universe_domain(&self) -> Option<String> {
        self.current().await.universe_domain().await
    }
}

impl fmt::Debug for RotatingCredentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RotatingCredentials").finish_non_exhaustive()
    }
}

fn from_json(text: &str) -> Result<Credentials, TextError> {
    let json: Value = serde_json::from_str(text).map_err(|_| "not valid JSON")?;
    let kind = json.get("type").and_then(Value::as_str).unwrap_or_default().to_owned();
    // The builders have the same methods, but no common trait.
    macro_rules! build {
        ($kind:ident) => {{
            let mut builder = $kind::Builder::new(json);
            if let Some(project) = variable(QUOTA_PROJECT) {
                builder = builder.with_quota_project_id(project);
            }
            builder.build().map_err(describe)
        }};
    }

    match kind.as_str() {
        "service_account" => build!(service_account),
        "authorized_user" => build!(user_account),
        "external_account" => build!(external_account),
        "external_account_authorized_user" => build!(external_account_authorized_user),
        "impersonated_service_account" => build!(impersonated),
        other => Err(text_error!(
            "unknown type {other:?}; expected service_account, authorized_user, external_account, \
             external_account_authorized_user or impersonated_service_account"
        )),
    }
}

pub(crate) fn describe(error: impl std::error::Error) -> TextError {
    TextError::new(with_causes(&error))
}

/// Adds an access token to a request. Fetches a new one if necessary.
pub(crate) async fn authorize(
    credentials: &Credentials,
    metadata: &mut MetadataMap,
) -> Result<(), CallError> {
    let token = credentials.headers(Extensions::new()).await;
    let token = token.map_err(|error| from_credentials(&error))?;
    if let CacheableResource::New { data, .. } = token {
        let mut headers = std::mem::take(metadata).into_headers();
        headers.extend(data);
        *metadata = MetadataMap::from_headers(headers);
    }
    Ok(())
}
