//! Connects to Apache RocketMQ.

use std::sync::Arc;

use anyhow::Result;
use pumphouse_config::Config;
use pumphouse_contract::Clock;
use pumphouse_rocketmq::{Access, Rocketmq};

/// A connection with the configuration section that it was created for.
pub(super) struct Client {
    section: pumphouse_config::Rocketmq,
    pub(super) connection: Rocketmq,
}

/// Reuses the previous client if its section is unchanged, because running subscriptions use its threads and
/// connections.
pub(super) async fn connect(
    config: &Config,
    clock: &Arc<dyn Clock>,
    previous: Option<&Arc<Client>>,
) -> Result<Option<Arc<Client>>> {
    let Some(section) = &config.rocketmq else { return Ok(None) };
    if let Some(client) = previous.filter(|client| client.section == *section) {
        return Ok(Some(Arc::clone(client)));
    }
    let mut settings = section.settings.clone();
    if let Some(keys) = &section.access_keys {
        settings.access = Some(Access { key: keys.key.resolve()?, secret: keys.secret.resolve()? });
    }
    let connection = Rocketmq::connect(settings, clock.clone()).await?;
    Ok(Some(Arc::new(Client { section: section.clone(), connection })))
}
