//! Reads the keys that sign requests, and notices when they are rotated.

use std::sync::Weak;
use std::time::Duration;

use pumphouse_contract::{TextError, with_causes};
use pumphouse_reader::{Secret, SecretError, Setting};

use crate::{Access, Rocketmq};

/// How often the keys are read again. Short, because the broker may already refuse the old ones.
const REFRESH_INTERVAL: Duration = Duration::from_secs(2);

/// References to the keys that sign requests to RocketMQ.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AccessKeys {
    /// `access_key`.
    pub key: Setting,
    /// `secret_key`.
    pub secret: Secret,
}

impl AccessKeys {
    pub(crate) async fn read(&self) -> Result<Access, TextError> {
        let keys = self.clone();
        match tokio::task::spawn_blocking(move || keys.resolve()).await {
            Ok(access) => access.map_err(|error| TextError::new(with_causes(&error))),
            Err(error) => Err(TextError::new(error)),
        }
    }

    fn resolve(&self) -> Result<Access, SecretError> {
        Ok(Access { key: self.key.resolve()?, secret: self.secret.resolve()? })
    }

    /// Reads the keys at intervals, and gives the client any new ones. Runs until the client is
    /// dropped. Keeps the current keys while a file can't be read.
    pub(crate) async fn refresh(self, client: Weak<Rocketmq>, mut current: Access) {
        let mut warned = false;
        loop {
            tokio::time::sleep(REFRESH_INTERVAL).await;
            let result = self.read().await;
            let Some(client) = client.upgrade() else { return };

            let has_failed = result.is_err();
            match result {
                Ok(access) if access != current => {
                    client.set_access(&access);
                    current = access;
                    tracing::info!("rocketmq access keys reloaded");
                }
                Err(error) if !warned => {
                    tracing::warn!(error = error.to_string(), "rocketmq access keys not reloaded")
                }
                Ok(_) | Err(_) => {}
            }
            warned = has_failed;
        }
    }
}
