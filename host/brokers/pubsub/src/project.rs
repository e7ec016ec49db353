//! Finds the Google Cloud project of topics and subscriptions that are given only by their id.

use std::time::Duration;

use pumphouse_broker_common::environment::variable;
use pumphouse_contract::text;
use reqwest::{Client, StatusCode};
use serde_json::Value;

use crate::{PubsubSettings, credentials};

/// The environment variables that name a project: the emulator's, then those of Google's libraries
/// and of `gcloud`.
const VARIABLES: [&str; 4] =
    ["PUBSUB_PROJECT_ID", "GOOGLE_CLOUD_PROJECT", "GCLOUD_PROJECT", "CLOUDSDK_CORE_PROJECT"];

/// The fields of a credentials file that name a project: a service account's own, or the one that
/// pays for a user's calls.
const FIELDS: [&str; 2] = ["project_id", "quota_project_id"];

/// Overrides the metadata server's host.
const METADATA_HOST: &str = "GCE_METADATA_HOST";
const DEFAULT_METADATA_HOST: &str = "metadata.google.internal";

/// Requests to the metadata server need this header, and its responses have it too.
const FLAVOR: (&str, &str) = ("Metadata-Flavor", "Google");

/// Short, because outside Google Cloud there is no metadata server, and the request only delays the
/// start.
const METADATA_TIMEOUT: Duration = Duration::from_secs(2);

/// Tries the settings, the environment, the credentials and the metadata server, in this order. An
/// emulator needs no credentials, so the last two are skipped.
pub(crate) async fn find(settings: &PubsubSettings, is_emulator: bool) -> Option<String> {
    let from_env = || VARIABLES.iter().find_map(|name| variable(name));
    let configured = settings.project.clone().filter(|value| !value.is_empty()).or_else(from_env);
    if configured.is_some() || is_emulator {
        return configured;
    }
    match from_credentials_file(settings).await {
        Some(project) => Some(project),
        None => from_metadata_server().await,
    }
}

fn from_json(text: &str) -> Option<String> {
    let fields: Value = serde_json::from_str(text).ok()?;
    let configured = |name: &&str| fields.get(name)?.as_str().filter(|value| !value.is_empty());
    FIELDS.iter().find_map(configured).map(str::to_owned)
}

/// Reads the configured file, or the one that Google's tools would use.
async fn from_credentials_file(settings: &PubsubSettings) -> Option<String> {
    let path = settings.credentials_file.clone().or_else(credentials::default_file)?;
    let bytes = tokio::fs::read(path).await.ok()?;
    from_json(&text::read(&*bytes).ok()?)
}

async fn from_metadata_server() -> Option<String> {
    let client = metadata_client().ok()?;
    read_metadata(&client, "project/project-id").await.ok()?
}

pub(crate) fn metadata_client() -> reqwest::Result<Client> {
    Client::builder().no_proxy().timeout(METADATA_TIMEOUT).build()
}

/// Returns `None` if the server has no such value.
pub(crate) async fn read_metadata(client: &Client, path: &str) -> reqwest::Result<Option<String>> {
    let host = variable(METADATA_HOST).unwrap_or_else(|| DEFAULT_METADATA_HOST.to_owned());
    let url = format!("http://{host}/computeMetadata/v1/{path}");
    let response = client.get(url).header(FLAVOR.0, FLAVOR.1).send().await?;
    if response.status() == StatusCode::NOT_FOUND {
        return Ok(None);
    }

    let response = response.error_for_status()?;
    // Some networks answer for every host name, so trust only a response with Google's header.
    let is_google = response.headers().get(FLAVOR.0).is_some_and(|value| value == FLAVOR.1);
    let text = if is_google { response.text().await? } else { return Ok(None) };
    let value = text.trim();
    if value.is_empty() { Ok(None) } else { Ok(Some(value.to_owned())) }
}

/// Converts an id to `projects/PROJECT/COLLECTION/ID`. Full names stay unchanged.
pub(crate) fn full_name(project: &str, collection: &str, name: &str) -> String {
    if name.starts_with("projects/") {
        return name.to_owned();
    }
    format!("projects/{project}/{collection}/{name}")
}

/// The project in a full name. `None` for an id.
pub(crate) fn from_name(name: &str) -> Option<&str> {
    let (project, _) = name.strip_prefix("projects/")?.split_once('/')?;
    if project.is_empty() { None } else { Some(project) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_provide_their_project_or_their_quota_project() {
        let cases = [
            (r#"{"type":"service_account","project_id":"p","quota_project_id":"q"}"#, Some("p")),
            (r#"{"type":"authorized_user","quota_project_id":"q"}"#, Some("q")),
            (r#"{"project_id":""}"#, None),
            (r#"{"project_id":7}"#, None),
            ("no json", None),
        ];
        for (text, expected) in cases {
            assert_eq!(from_json(text).as_deref(), expected, "{text}");
        }
    }

    #[test]
    fn ids_belong_to_the_project_and_full_names_stay() {
        assert_eq!(full_name("p", "topics", "t"), "projects/p/topics/t");
        assert_eq!(full_name("p", "topics", "projects/q/topics/t"), "projects/q/topics/t");
        assert_eq!(full_name("p", "subscriptions", "s"), "projects/p/subscriptions/s");
        assert_eq!(from_name("projects/q/topics/t"), Some("q"));
        for name in ["t", "projects/", "projects/q", "projects//topics/t"] {
            assert_eq!(from_name(name), None, "{name}");
        }
    }
}
