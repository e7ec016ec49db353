//! Grants Pub/Sub the roles that it needs to forward messages to a dead-letter topic (C-16).
//!
//! Its service agent publishes to that topic and acknowledges messages of the source's subscription. Many hosts may
//! not read or change policies, and emulators have none. Someone else must then grant the roles, and the host only
//! warns. Any other error stops the start.

use std::time::Duration;

use googleapis_tonic_google_cloud_resourcemanager_v3::google::cloud::resourcemanager::v3 as manager;
use googleapis_tonic_google_iam_v1::google::iam::v1 as wire;
use manager::projects_client::ProjectsClient;
use tonic::transport::Channel;
use tonic::{Code, Status};
use wire::iam_policy_client::IamPolicyClient;

use super::check::Policy;
use pumphouse_transport::ErrorKind;

use crate::calls::{Fault, bounded};
use crate::{NativeDeadLetter, ProvisionError, Pubsub, client};

const RESOURCE_MANAGER: &str = "https://cloudresourcemanager.googleapis.com";

const GET_PROJECT: &str = "GetProject";
const GET_POLICY: &str = "GetIamPolicy";
const SET_POLICY: &str = "SetIamPolicy";

/// Includes conditional bindings. Writing the policy back without them would delete them.
const WHOLE_POLICY: i32 = 3;

/// How often to try to write a policy that others are changing too.
const MOST_WRITES: u32 = 5;

/// The first pause between attempts. It doubles each time.
const PAUSE: Duration = Duration::from_millis(100);

/// The client or its credentials could not be created, so there was no call and no status.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("there is no client: {0}")]
struct NoClient(String);

/// Why a role was not granted.
#[derive(Debug)]
struct Abandoned {
    call: &'static str,
    resource: String,
    why: Why,
}

#[derive(Debug)]
enum Why {
    NoClient(NoClient),
    Failed(Fault),
}

/// Grants a role on a resource to a member.
struct Helper<'a> {
    name: &'static str,
    role: &'static str,
    /// The full name.
    resource: &'a str,
    /// As configured. `None` for the project's service agent.
    member: Option<&'a str>,
    /// The id of the subscription's project, whose service agent forwards messages.
    project: &'a str,
    pubsub: &'a Pubsub,
}

/// Lets Pub/Sub forward messages from a subscription to its dead-letter topic. If the host may not grant a role, it
/// logs a warning and continues.
///
/// # Errors
/// A call failed for any other reason.
pub(super) async fn grant(
    pubsub: &Pubsub,
    subscription: &str,
    policy: &Policy,
    native: &NativeDeadLetter,
) -> Result<(), ProvisionError> {
    let project = subscription.split('/').nth(1).unwrap_or_default();
    let publisher = Helper {
        name: "dead-letter publisher",
        role: "roles/pubsub.publisher",
        resource: &policy.topic,
        member: native.publisher_member.as_deref(),
        project,
        pubsub,
    };
    let subscriber = Helper {
        name: "source subscriber",
        role: "roles/pubsub.subscriber",
        resource: subscription,
        member: native.subscriber_member.as_deref(),
        project,
        pubsub,
    };
    publisher.run().await?;
    subscriber.run().await
}

impl Helper<'_> {
    async fn run(&self) -> Result<(), ProvisionError> {
        let Err(abandoned) = self.grant().await else { return Ok(()) };
        let Some(status) = abandoned.tolerated() else { return Err(abandoned.into()) };
        tracing::warn!(
            helper = self.name,
            role = self.role,
            call = abandoned.call,
            resource = abandoned.resource,
            status,
            error = abandoned.text(),
            "role not granted: the dead-letter policy may not work"
        );
        Ok(())
    }

    async fn grant(&self) -> Result<(), Abandoned> {
        let member = match self.member {
            Some(member) => member.to_owned(),
            None => self.service_agent().await?,
        };
        let mut pause = PAUSE;
        for _ in 1..MOST_WRITES {
            match self.bind(&member).await {
                // Someone else changed the policy since it was read.
                Err(abandoned) if abandoned.code() == Some(Code::Aborted) => {}
                done => return done,
            }
            tokio::time::sleep(pause).await;
            pause *= 2;
        }
        self.bind(&member).await
    }

    /// Does nothing if the member already has the role.
    async fn bind(&self, member: &str) -> Result<(), Abandoned> {
        let mut policy = self.policy().await?;
        if add(&mut policy, self.role, member) {
            self.set(policy).await?;
            tracing::info!(role = self.role, resource = self.resource, member, "role granted");
        }
        Ok(())
    }

    async fn policy(&self) -> Result<wire::Policy, Abandoned> {
        let message = wire::GetIamPolicyRequest {
            resource: self.resource.to_owned(),
            options: Some(wire::GetPolicyOptions { requested_policy_version: WHOLE_POLICY }),
        };
        let failed = |fault| Abandoned::failed(GET_POLICY, self.resource, fault);
        let request = self.request(message, GET_POLICY, ("resource", self.resource)).await?;
        let mut client = IamPolicyClient::new(self.pubsub.work_channel());
        bounded(self.pubsub.timeouts.admin, client.get_iam_policy(request)).await.map_err(failed)
    }

    async fn set(&self, policy: wire::Policy) -> Result<(), Abandoned> {
        let message = wire::SetIamPolicyRequest {
            resource: self.resource.to_owned(),
            policy: Some(policy),
            update_mask: None,
        };
        let failed = |fault| Abandoned::failed(SET_POLICY, self.resource, fault);
        let request = self.request(message, SET_POLICY, ("resource", self.resource)).await?;
        let mut client = IamPolicyClient::new(self.pubsub.work_channel());
        let answer = bounded(self.pubsub.timeouts.admin, client.set_iam_policy(request)).await;
        answer.map(drop).map_err(failed)
    }

    /// The account with which Pub/Sub forwards messages. Its name contains the project's number.
    async fn service_agent(&self) -> Result<String, Abandoned> {
        let name = format!("projects/{}", self.project);
        let failed = |fault| Abandoned::failed(GET_PROJECT, &name, fault);
        let channel = self.resource_manager(&name)?;
        let message = manager::GetProjectRequest { name: name.clone() };
        let request = self.request(message, GET_PROJECT, ("name", &name)).await?;
        let mut client = ProjectsClient::new(channel);
        let call = bounded(self.pubsub.timeouts.admin, client.get_project(request));
        let project = call.await.map_err(failed)?;
        let number = project.name.strip_prefix("projects/").filter(|it| is_number(it));
        let number = number.ok_or_else(|| failed(no_number(&project.name)))?;
        Ok(format!("serviceAccount:service-{number}@gcp-sa-pubsub.iam.gserviceaccount.com"))
    }

    /// Emulators have no Resource Manager, and Google's requires credentials.
    fn resource_manager(&self, project: &str) -> Result<Channel, Abandoned> {
        let configured = self.pubsub.resource_manager.as_deref();
        if configured.is_none() && self.pubsub.endpoint.starts_with("http://") {
            let text = "pubsub is called without credentials, which Resource Manager does not take";
            return Err(Abandoned::failed(
                GET_PROJECT,
                project,
                Status::unauthenticated(text).into(),
            ));
        }
        let address = configured.unwrap_or(RESOURCE_MANAGER);
        client::channel(address, &self.pubsub.timeouts)
            .map_err(|error| Abandoned::no_client(GET_PROJECT, project, error.to_string()))
    }

    /// Credentials that can't provide a token count as a missing client.
    async fn request<T>(
        &self,
        message: T,
        call: &'static str,
        (field, resource): (&str, &str),
    ) -> Result<tonic::Request<T>, Abandoned> {
        self.pubsub.request(message, (field, resource)).await.map_err(|fault| match fault.kind {
            ErrorKind::Denied if fault.status.is_none() => {
                Abandoned::no_client(call, resource, fault.text)
            }
            _ => Abandoned::failed(call, resource, fault),
        })
    }
}

impl Abandoned {
    fn failed(call: &'static str, resource: &str, fault: Fault) -> Self {
        Self { call, resource: resource.to_owned(), why: Why::Failed(fault) }
    }

    fn no_client(call: &'static str, resource: &str, text: String) -> Self {
        Self { call, resource: resource.to_owned(), why: Why::NoClient(NoClient(text)) }
    }

    /// The status code, if the service answered.
    fn code(&self) -> Option<Code> {
        match &self.why {
            Why::NoClient(_) => None,
            Why::Failed(fault) => fault.status.as_ref().map(|status| status.code()),
        }
    }

    /// The status, if the host may start without the role.
    fn tolerated(&self) -> Option<String> {
        match (&self.why, self.code()) {
            (Why::NoClient(_), _) => Some("no client".to_owned()),
            (
                _,
                Some(code @ (Code::Unimplemented | Code::PermissionDenied | Code::Unauthenticated)),
            ) => Some(format!("{code:?}")),
            _ => None,
        }
    }

    fn text(&self) -> String {
        match &self.why {
            Why::NoClient(error) => error.to_string(),
            Why::Failed(fault) => fault.text.clone(),
        }
    }
}

impl From<Abandoned> for ProvisionError {
    fn from(abandoned: Abandoned) -> Self {
        let text = abandoned.text();
        let Abandoned { call, resource, why } = abandoned;
        match why {
            Why::NoClient(_) => Self::Denied { resource, call, text },
            Why::Failed(fault) => Self::new(&resource, call, fault.kind, fault.text),
        }
    }
}

/// Returns whether the policy changed. Ignores conditional bindings, because their conditions may be false.
fn add(policy: &mut wire::Policy, role: &str, member: &str) -> bool {
    let mut ours =
        policy.bindings.iter_mut().filter(|it| it.role == role && it.condition.is_none());
    if ours.any(|binding| binding.members.iter().any(|it| it == member)) {
        return false;
    }
    let mut ours =
        policy.bindings.iter_mut().filter(|it| it.role == role && it.condition.is_none());
    match ours.next() {
        Some(binding) => binding.members.push(member.to_owned()),
        None => policy.bindings.push(wire::Binding {
            role: role.to_owned(),
            members: vec![member.to_owned()],
            condition: None,
        }),
    }
    true
}

fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

fn no_number(name: &str) -> Fault {
    let text =
        format!("the project is called {name:?}, which has no number: configure the members");
    Fault { kind: ErrorKind::Refused, text, status: None }
}

#[cfg(test)]
#[path = "iam_tests.rs"]
mod tests;
