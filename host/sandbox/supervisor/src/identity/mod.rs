//! A handler's identity in the clouds: its AWS role, its Google service account, or both. See
//! docs/adr/0039 and docs/adr/0105.

mod on_demand;
mod renewal;

use std::fmt;

use pumphouse_protocol::IdentityData;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio_util::task::AbortOnDropHandle;

use crate::settings::{HandlerSpec, SandboxSettings};
use renewal::{Provider, Renewer, Status};

pub(crate) use on_demand::TokenQueue;
pub use renewal::{NO_GOOGLE_IAM, NO_STS};

pub(crate) const NO_CREDENTIALS: &str = "its role or service account has no valid credentials yet";

/// Keeps a handler's cloud credentials fresh. All versions of the handler share this, and dropping
/// it ends the renewals.
pub(crate) struct Identity {
    /// The credentials that are sent to the tenant's worker process, which runs the handler.
    pub(crate) data: watch::Sender<IdentityData>,
    /// Gets further Google tokens when a call asks for them. `None` without a service account.
    pub(crate) tokens: Option<TokenQueue>,
    /// The status of the renewals, one for each cloud.
    statuses: Vec<watch::Sender<Status>>,
    tasks: Vec<AbortOnDropHandle<()>>,
}

impl Identity {
    /// Returns `None` if the handler has neither grant.
    pub(crate) fn start(
        spec: &HandlerSpec,
        settings: &SandboxSettings,
        runtime: &Handle,
    ) -> Option<Self> {
        let (role, account) = (&spec.grants.aws_role, &spec.grants.google_service_account);
        if role.is_none() && account.is_none() {
            return None;
        }

        let data = watch::Sender::new(IdentityData {
            aws_token: role.is_some().then(|| format!("{:032x}", rand::random::<u128>())),
            aws_account: role.as_ref().and_then(|role| role.arn.split(':').nth(4)).map(Into::into),
            google_account: account.clone(),
            ..IdentityData::default()
        });
        let mut identity = Self { data, tokens: None, statuses: Vec::new(), tasks: Vec::new() };

        if let Some(role) = role {
            let provider = Provider::Aws(role.clone(), settings.sts.clone());
            identity.start_renewals(&spec.name, provider, runtime);
        }
        if let Some(account) = account {
            let provider = Provider::Google(account.clone(), settings.google_iam.clone());
            let status = identity.start_renewals(&spec.name, provider, runtime);
            if let Some(iam) = settings.google_iam.clone() {
                let (queue, run) =
                    TokenQueue::create(spec.name.clone(), account.clone(), iam, status);
                identity.tokens = Some(queue);
                identity.tasks.push(AbortOnDropHandle::new(runtime.spawn(run)));
            }
        }
        Some(identity)
    }

    fn start_renewals(
        &mut self,
        handler: &str,
        provider: Provider,
        runtime: &Handle,
    ) -> watch::Sender<Status> {
        let status = watch::Sender::new(Status::default());
        let (handler, data) = (handler.to_owned(), self.data.clone());
        let renewer = Renewer { handler, provider, data, status: status.clone() };
        self.tasks.push(AbortOnDropHandle::new(runtime.spawn(renewer.run())));
        self.statuses.push(status.clone());
        status
    }

    /// Whether there are credentials that will last for a call.
    pub(crate) fn is_usable(&self) -> bool {
        self.statuses.iter().all(|status| status.borrow().is_usable())
    }

    pub(crate) async fn wait_until_usable(&self) {
        while !self.is_usable() {
            for status in &self.statuses {
                let _ = status.subscribe().wait_for(Status::is_usable).await;
            }
        }
    }

    pub(crate) async fn wait_for_first_attempt(&self) {
        for status in &self.statuses {
            let _ = status.subscribe().wait_for(Status::was_tried).await;
        }
    }

    /// Why credentials are missing, or can't be renewed.
    pub(crate) fn problem(&self) -> Option<String> {
        let problems: Vec<_> =
            self.statuses.iter().filter_map(|status| status.borrow().problem()).collect();
        if !problems.is_empty() {
            return Some(problems.join("; "));
        }
        if self.is_usable() { None } else { Some(NO_CREDENTIALS.to_owned()) }
    }
}

impl fmt::Debug for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Identity").finish_non_exhaustive()
    }
}
