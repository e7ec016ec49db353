//! Grants Pub/Sub the roles that it needs to forward messages to a dead-letter topic (C-16).
//!
//! Pub/Sub's service agent must be allowed to publish to that topic, and to acknowledge the
//! messages of the source's subscription. Many hosts lack the permission to read or change IAM
//! policies, and emulators have no policies. In those cases the host only warns, and someone else
//! must grant the roles. It also only warns if Resource Manager can't be reached. Any other error
//! stops the start.

use std::error::Error as _;
use std::time::Duration;

use googleapis_tonic_google_cloud_resourcemanager_v3::google::cloud::resourcemanager::v3 as manager;
use googleapis_tonic_google_iam_v1::google::iam::v1 as iam;
use iam::iam_policy_client::IamPolicyClient;
use manager::projects_client::ProjectsClient;
use pumphouse_broker_common::ErrorKind;
use tonic::{Code, Status};

use crate::calls::{CallError, call_grpc, from_status, status_code};
use crate::connector::Connector;
use crate::{NativeDeadLetter, ProvisionError, Pubsub};

const RESOURCE_MANAGER: &str = "https://cloudresourcemanager.googleapis.com";
const GET_PROJECT: &str = "GetProject";

/// The version of IAM policies that includes conditional bindings. If we read a policy without
/// those bindings, writing it back would delete them.
const POLICY_VERSION: i32 = 3;

/// How often to try to write a policy that others are changing too.
const MAX_ATTEMPTS: u32 = 5;

/// The first pause between attempts. It doubles each time.
const FIRST_RETRY_DELAY: Duration = Duration::from_millis(100);

/// Why a role was not granted.
#[derive(Debug)]
struct GrantError {
    call: &'static str,
    resource: String,
    cause: CallError,
}

/// Lets Pub/Sub forward messages from a subscription to its dead-letter topic. All names are full
/// names.
pub(super) async fn grant_roles(
    pubsub: &Pubsub,
    subscription: &str,
    native: &NativeDeadLetter,
) -> Result<(), ProvisionError> {
    let project = crate::project::from_name(subscription).unwrap_or_default();
    for (helper, role, resource) in [
        ("dead-letter publisher", "roles/pubsub.publisher", native.dead_letter.as_str()),
        ("source subscriber", "roles/pubsub.subscriber", subscription),
    ] {
        let member = native.service_agent.as_deref();
        let Err(error) = grant_role(pubsub, project, member, role, resource).await else {
            continue;
        };
        let status = tolerated_status(error.call, &error.cause);
        let GrantError { call, resource, cause } = error;
        let Some(status) = status else {
            return Err(cause.into_provision_error(&resource, call));
        };
        tracing::warn!(
            helper,
            role,
            call,
            resource,
            status,
            error = cause.text,
            "role not granted: native dead-lettering may be inactive"
        );
    }
    Ok(())
}

/// Decides whether the host may start despite this error, without the role. If so, returns the
/// status for the warning. `None` if the error must stop the start.
fn tolerated_status(call: &str, error: &CallError) -> Option<String> {
    // tonic reports a failed connection as a status too. We recognize that case by its `source()`,
    // which a status from a server lacks.
    let has_no_answer = error.status.as_ref().is_none_or(|status| status.source().is_some());
    match status_code(error) {
        Some(code @ (Code::Unimplemented | Code::PermissionDenied | Code::Unauthenticated)) => {
            Some(format!("{code:?}"))
        }
        // No call was made, because the client or its token could not be created.
        None if error.kind == ErrorKind::Denied => Some("no client".to_owned()),
        // Private networks often reach only Pub/Sub, and not Resource Manager.
        _ if call == GET_PROJECT && error.kind.is_retryable() && has_no_answer => {
            Some("unreachable".to_owned())
        }
        _ => None,
    }
}

async fn grant_role(
    pubsub: &Pubsub,
    project: &str,
    member: Option<&str>,
    role: &str,
    resource: &str,
) -> Result<(), GrantError> {
    let project = format!("projects/{project}");
    let member = match member {
        Some(member) => member.to_owned(),
        None => find_service_agent(pubsub, &project).await.map_err(|cause| GrantError {
            call: GET_PROJECT,
            resource: project,
            cause,
        })?,
    };

    let mut pause = FIRST_RETRY_DELAY;
    for _ in 1..MAX_ATTEMPTS {
        match update_policy(pubsub, resource, role, &member).await {
            // Someone else changed the policy since it was read.
            Err(error) if status_code(&error.cause) == Some(Code::Aborted) => {}
            result => return result,
        }
        tokio::time::sleep(pause).await;
        pause *= 2;
    }
    update_policy(pubsub, resource, role, &member).await
}

/// Does nothing if the member already has the role.
async fn update_policy(
    pubsub: &Pubsub,
    resource: &str,
    role: &str,
    member: &str,
) -> Result<(), GrantError> {
    let error_of = |call| move |cause| GrantError { call, resource: resource.to_owned(), cause };
    let mut policy = get_policy(pubsub, resource).await.map_err(error_of("GetIamPolicy"))?;
    if add_binding(&mut policy, role, member) {
        set_policy(pubsub, resource, policy).await.map_err(error_of("SetIamPolicy"))?;
        tracing::info!(role, resource, member, "role granted");
    }
    Ok(())
}

async fn get_policy(pubsub: &Pubsub, resource: &str) -> Result<iam::Policy, CallError> {
    let options = Some(iam::GetPolicyOptions { requested_policy_version: POLICY_VERSION });
    let message = iam::GetIamPolicyRequest { resource: resource.to_owned(), options };
    let request = pubsub.request(message, ("resource", resource)).await?;
    let mut client = IamPolicyClient::new(pubsub.channel.clone());
    call_grpc(pubsub.timeouts.admin, client.get_iam_policy(request)).await
}

async fn set_policy(pubsub: &Pubsub, resource: &str, policy: iam::Policy) -> Result<(), CallError> {
    let message = iam::SetIamPolicyRequest {
        resource: resource.to_owned(),
        policy: Some(policy),
        update_mask: None,
    };
    let request = pubsub.request(message, ("resource", resource)).await?;
    let mut client = IamPolicyClient::new(pubsub.channel.clone());
    call_grpc(pubsub.timeouts.admin, client.set_iam_policy(request)).await.map(drop)
}

/// Returns the IAM member with which Pub/Sub forwards messages. Its name contains the project's
/// number, which this looks up in Resource Manager.
async fn find_service_agent(pubsub: &Pubsub, project: &str) -> Result<String, CallError> {
    let endpoint = pubsub.resource_manager.as_deref();
    if endpoint.is_none() && pubsub.endpoint.starts_with("http://") {
        let text = "Resource Manager requires credentials, and an emulator has none";
        return Err(from_status(Status::unauthenticated(text)));
    }
    let channel = Connector::new(endpoint.unwrap_or(RESOURCE_MANAGER), &pubsub.timeouts)
        .map_err(|error| CallError::new(ErrorKind::Denied, error.to_string()))?
        .open();
    let message = manager::GetProjectRequest { name: project.to_owned() };
    let request = pubsub.request(message, ("name", project)).await?;
    let mut client = ProjectsClient::new(channel);
    let name = call_grpc(pubsub.timeouts.admin, client.get_project(request)).await?.name;
    let Some(Ok(number)) = name.strip_prefix("projects/").map(str::parse::<u64>) else {
        return Err(CallError::new(ErrorKind::Refused, format!("no project number in {name:?}")));
    };
    Ok(format!("serviceAccount:service-{number}@gcp-sa-pubsub.iam.gserviceaccount.com"))
}

/// Gives the member the role, and returns whether the policy changed. Ignores conditional bindings,
/// because their conditions may be false.
fn add_binding(policy: &mut iam::Policy, role: &str, member: &str) -> bool {
    let member = member.to_owned();
    let grants_role = |binding: &iam::Binding| binding.role == role && binding.condition.is_none();
    if policy
        .bindings
        .iter()
        .any(|binding| grants_role(binding) && binding.members.contains(&member))
    {
        return false;
    }
    match policy.bindings.iter_mut().find(|binding| grants_role(binding)) {
        Some(binding) => binding.members.push(member),
        None => policy.bindings.push(iam::Binding {
            role: role.to_owned(),
            members: vec![member],
            condition: None,
        }),
    }
    true
}

#[cfg(test)]
mod tests {

    use std::sync::Arc;

    use pumphouse_pump::SystemClock;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    use super::*;
    use crate::{PubsubSettings, Timeouts};

    /// Answers every request for a token with this status.
    async fn start_token_server(status: &'static str) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = format!("http://{}/token", listener.local_addr().expect("an address"));
        tokio::spawn(async move {
            while let Ok((mut stream, _)) = listener.accept().await {
                let _ = stream.read(&mut [0; 4096]).await;
                let response =
                    format!("HTTP/1.1 {status}\r\ncontent-length: 0\r\nconnection: close\r\n\r\n");
                let _ = stream.write_all(response.as_bytes()).await;
            }
        });
        address
    }

    /// A connection whose credentials request their tokens from `token_uri`. Nothing listens at its
    /// Pub/Sub endpoint.
    async fn connect(token_uri: &str, file: &std::path::Path) -> Pubsub {
        let credentials = serde_json::json!({
            "type": "authorized_user",
            "client_id": "nobody",
            "client_secret": "none",
            "refresh_token": "none",
            "token_uri": token_uri,
        });
        std::fs::write(file, credentials.to_string()).expect("a file");
        let admin = Duration::from_secs(2);
        let settings = PubsubSettings {
            project: Some("works".into()),
            endpoint: Some("https://127.0.0.1:9".into()),
            credentials_file: Some(file.to_owned()),
            timeouts: Timeouts { admin, ..Timeouts::default() },
            ..PubsubSettings::default()
        };
        Pubsub::connect(settings, Arc::new(SystemClock::new())).await.expect("a connection")
    }

    #[tokio::test]
    async fn c_16_missing_credentials_are_tolerated() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        let pubsub = connect(&start_token_server("400 Bad Request").await, file.path()).await;
        let (subscription, topic) =
            ("projects/works/subscriptions/orders", "projects/works/topics/dead");
        let native = NativeDeadLetter {
            max_delivery_attempts: 5,
            dead_letter: topic.into(),
            service_agent: None,
        };
        assert_eq!(grant_roles(&pubsub, subscription, &native).await, Ok(()));
        let error = grant_role(&pubsub, "works", None, "role", topic).await.expect_err("no token");
        assert_eq!(
            tolerated_status(error.call, &error.cause).as_deref(),
            Some("no client"),
            "{error:?}"
        );
        assert_eq!((error.call, error.resource.as_str()), ("GetProject", "projects/works"));
    }

    #[test]
    fn c_16_only_missing_permissions_and_a_missing_client_are_tolerated() {
        for code in (0..17).map(Code::from_i32) {
            let error = from_status(Status::new(code, ""));
            let expected = matches!(
                code,
                Code::Unimplemented | Code::PermissionDenied | Code::Unauthenticated
            );
            assert_eq!(tolerated_status(GET_PROJECT, &error).is_some(), expected, "{code:?}");
        }
        assert!(
            tolerated_status("GetIamPolicy", &CallError::new(ErrorKind::Denied, "no token"))
                .is_some()
        );
        assert_eq!(tolerated_status("GetIamPolicy", &CallError::unavailable("no answer")), None);
    }
}
