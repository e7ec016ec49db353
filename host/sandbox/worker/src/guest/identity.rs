//! The credentials of a handler's AWS role and Google service account, in the process that runs the
//! handler. The supervisor gets them from the clouds and sends them here.

use std::fmt;
use std::sync::{Arc, OnceLock};

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use pumphouse_contract::ports::{
    BoxFuture, GoogleToken, GoogleTokenError, GoogleTokenKind, project_of_account,
};
use pumphouse_outbound::{AwsEndpoint, GoogleAccount};
use pumphouse_protocol::common::TokenCache;
use pumphouse_protocol::{IdentityData, VersionGrants};

use super::redactor::Redactor;

/// The variables for the Google project. Google's libraries read the first two. Functions that were
/// written for Google's older runtimes read the third.
pub(super) const PROJECT_VARIABLES: [&str; 3] =
    ["GOOGLE_CLOUD_PROJECT", "GCLOUD_PROJECT", "GCP_PROJECT"];
const GOOGLE_REGION_VARIABLES: [&str; 2] = ["GOOGLE_CLOUD_REGION", "FUNCTION_REGION"];

/// Asks the supervisor for a token of one version's service account.
pub(crate) trait TokenSource: Send + Sync {
    fn fetch(&self, kind: GoogleTokenKind) -> BoxFuture<'_, Result<GoogleToken, GoogleTokenError>>;
}

/// The part of a handler's identity that the calls of one version use.
pub(crate) struct Identity {
    pub(super) aws: Option<Arc<AwsEndpoint>>,
    pub(super) aws_account: Option<String>,
    pub(super) google: Option<Arc<ServiceAccount>>,
    /// Masks the current and the previous credentials in logs. It is rebuilt whenever new ones
    /// arrive.
    pub(super) redactor: Arc<ArcSwap<Redactor>>,
    credentials: Arc<Mutex<Credentials>>,
    aws_region: OnceLock<String>,
}

impl Identity {
    pub(crate) fn new(
        data: &IdentityData,
        grants: &VersionGrants,
        source: Box<dyn TokenSource>,
    ) -> Self {
        let credentials = Credentials::default();
        let redactor = credentials.redactor.clone();
        let credentials = Arc::new(Mutex::new(credentials));

        let aws = data.aws_token.clone().map(|token| Arc::new(AwsEndpoint::with_token(token)));
        let google = data.google_account.as_ref().map(|email| {
            let own_project = grants.first_value(&PROJECT_VARIABLES).map(str::to_owned);
            Arc::new(ServiceAccount {
                email: email.clone(),
                project: own_project.or_else(|| project_of_account(email)),
                host_project: OnceLock::new(),
                region: grants.first_value(&GOOGLE_REGION_VARIABLES).map(str::to_owned),
                credentials: credentials.clone(),
                source: tokio::sync::Mutex::new(source),
            })
        });

        let (aws_account, aws_region) = (data.aws_account.clone(), OnceLock::new());
        let identity = Self { aws, aws_account, google, redactor, credentials, aws_region };
        identity.set(data);
        identity
    }

    /// Gives the current credentials to the guest, and masks all of them.
    pub(crate) fn set(&self, data: &IdentityData) {
        // Mask them before the guest can see them.
        let mut credentials = self.credentials.lock();
        credentials.renewed = data.clone();
        credentials.update_redactor();

        if let Some(endpoint) = &self.aws
            && let Some(keys) = data.aws_keys.first()
        {
            endpoint.set_keys(keys);
            self.aws_region.get_or_init(|| keys.region.clone());
        }
        if let Some(account) = &self.google
            && let Some(project) = data.google_tokens.iter().find_map(|it| it.host_project.as_ref())
        {
            account.host_project.get_or_init(|| project.clone());
        }
    }

    /// The host's region. `None` before the first keys of a role.
    pub(super) fn aws_region(&self) -> Option<&str> {
        self.aws_region.get().map(String::as_str)
    }
}

#[derive(Default)]
struct Credentials {
    /// The credentials that the supervisor renews in advance.
    renewed: IdentityData,
    /// The further Google tokens that calls have asked for.
    on_demand: TokenCache,
    redactor: Arc<ArcSwap<Redactor>>,
}

impl Credentials {
    fn update_redactor(&self) {
        let mut values: Vec<(&str, &str)> = Vec::new();
        if let Some(token) = &self.renewed.aws_token {
            values.push(("AWS_CONTAINER_AUTHORIZATION_TOKEN", token.as_str()));
        }
        for keys in &self.renewed.aws_keys {
            values.push(("AWS_ACCESS_KEY_ID", keys.access_key_id.as_str()));
            values.push(("AWS_SECRET_ACCESS_KEY", keys.secret_access_key.as_str()));
            values.push(("AWS_SESSION_TOKEN", keys.session_token.as_str()));
        }
        for token in self.renewed.google_tokens.iter().chain(self.on_demand.tokens()) {
            // Google pads some tokens with dots at the end, but also accepts them without the dots.
            // So search logs for the part before the dots.
            values.push(("GOOGLE_TOKEN", token.value.trim_end_matches('.')));
        }
        self.redactor.store(Arc::new(Redactor::new(values)));
    }
}

pub(super) struct ServiceAccount {
    email: String,
    /// The Google project, from the handler's settings, or else from the account's address.
    project: Option<String>,
    host_project: OnceLock<String>,
    region: Option<String>,
    credentials: Arc<Mutex<Credentials>>,
    /// Locked during a request, so that calls that need the same token ask only once.
    source: tokio::sync::Mutex<Box<dyn TokenSource>>,
}

impl ServiceAccount {
    fn find(&self, kind: &GoogleTokenKind) -> Option<GoogleToken> {
        let mut credentials = self.credentials.lock();
        if *kind == GoogleTokenKind::cloud()
            && let Some(token) = credentials.renewed.google_tokens.first()
            && token.expires_in().as_secs() > 0
        {
            return Some(token.clone());
        }
        credentials.on_demand.get(kind)
    }

    async fn find_or_fetch(&self, kind: GoogleTokenKind) -> Result<GoogleToken, GoogleTokenError> {
        if let Some(token) = self.find(&kind) {
            return Ok(token);
        }
        let source = self.source.lock().await;
        if let Some(token) = self.find(&kind) {
            return Ok(token);
        }

        let token = source.fetch(kind.clone()).await?;
        let mut credentials = self.credentials.lock();
        credentials.on_demand.insert(kind, token.clone());
        credentials.update_redactor();
        Ok(token)
    }
}

impl GoogleAccount for ServiceAccount {
    fn email(&self) -> &str {
        &self.email
    }

    fn project(&self) -> Option<&str> {
        self.project.as_ref().or(self.host_project.get()).map(String::as_str)
    }

    fn region(&self) -> Option<&str> {
        self.region.as_deref()
    }

    fn token(&self, kind: GoogleTokenKind) -> BoxFuture<'_, Result<GoogleToken, GoogleTokenError>> {
        Box::pin(self.find_or_fetch(kind))
    }
}

impl fmt::Debug for ServiceAccount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ServiceAccount").field("email", &self.email).finish_non_exhaustive()
    }
}
