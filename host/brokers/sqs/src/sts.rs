//! Assumes the handlers' AWS roles.

use std::time::{Duration, SystemTime};

use aws_sdk_sts::Client;
use aws_sdk_sts::config::Builder;
use pumphouse_contract::ports::{AwsKeys, AwsRole, BoxFuture, Sts, StsError};
use pumphouse_contract::{TextError, text_error};
use tokio::sync::OnceCell;
use tokio::time::timeout;

use crate::{SqsError, calls, client};

const TIMEOUT: Duration = Duration::from_secs(20);

/// Calls STS with the identity, region and endpoint that AWS's tools would use on this machine. The
/// temporary keys last an hour. AWS allows no more if the host's own identity is also a role.
#[derive(Debug, Default)]
pub struct StsClient {
    /// Created at the first use, because finding the region takes seconds outside AWS.
    client: OnceCell<Client>,
}

impl Sts for StsClient {
    fn assume_role<'a>(&'a self, role: &'a AwsRole) -> BoxFuture<'a, Result<AwsKeys, StsError>> {
        Box::pin(async {
            let result = timeout(TIMEOUT, self.request_keys(role)).await;
            result.unwrap_or_else(|_| {
                Err(StsError::Unavailable(text_error!("no answer from STS within {TIMEOUT:?}")))
            })
        })
    }
}

impl StsClient {
    async fn request_keys(&self, role: &AwsRole) -> Result<AwsKeys, StsError> {
        let client = self.client.get_or_try_init(connect).await.map_err(StsError::Denied)?;
        let request = client
            .assume_role()
            .role_arn(&role.arn)
            .role_session_name(&role.session_name)
            .external_id(&role.external_id);
        let answer = request.send().await.map_err(|error| {
            let cause = calls::from_sdk(&error);
            let text = match error.raw_response() {
                Some(response) => text_error!("STS answered {}: {}", response.status(), cause.text),
                None => TextError::new(cause.text),
            };
            if cause.kind.is_retryable() {
                StsError::Unavailable(text)
            } else {
                StsError::Denied(text)
            }
        })?;

        let incomplete = || StsError::Unavailable("the answer of STS has no valid keys".into());
        let keys = answer.credentials.ok_or_else(incomplete)?;
        Ok(AwsKeys {
            access_key_id: keys.access_key_id,
            secret_access_key: keys.secret_access_key,
            session_token: keys.session_token,
            expires: SystemTime::try_from(keys.expiration).map_err(|_| incomplete())?,
            region: client.config().region().map(ToString::to_string).unwrap_or_default(),
        })
    }
}

async fn connect() -> Result<Client, TextError> {
    match client::load_default_config().await {
        Ok(client::Shared { config, expiry }) => {
            Ok(Client::from_conf(Builder::from(&config).interceptor(expiry).build()))
        }
        Err(SqsError::NoRegion) => {
            Err("the host has no region; set AWS_REGION, or a region in the profile".into())
        }
        Err(error) => Err(TextError::new(error)),
    }
}
