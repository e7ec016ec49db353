//! Describes the active configuration to the jobs that redrive and discard dead letters.

use std::collections::BTreeSet;
use std::sync::Arc;

use pumphouse_config::{Config, RejectionDestination, Subscription};
use pumphouse_contract::ports::{BoxFuture, Ordering, Sink, Source};
use pumphouse_contract::{TextError, text_error};
use pumphouse_dead_letters::{Catalog, DestinationInfo, Publishing, Target};
use pumphouse_pump::Pump;

use super::active::ActiveConfig;
use super::registry::Registry;

const REMOVED: &str = "it was removed from the configuration";

fn describe((name, destination): (&String, &RejectionDestination)) -> DestinationInfo {
    let tenants: BTreeSet<_> = destination.subscriptions.values().collect();
    let broker = destination.reader.endpoint.broker();
    DestinationInfo {
        name: name.clone(),
        subscriptions: destination.subscriptions.keys().cloned().collect(),
        has_several_tenants: tenants.len() > 1,
        is_unused: destination.endpoints.is_empty(),
        reports_depth: broker.reports_depth,
        keeps_removed_messages: broker.keeps_removed_messages,
        max_silence: broker.max_silence,
    }
}

impl Registry {
    fn active_at(&self, destination: &str) -> Arc<ActiveConfig> {
        self.active_of(Config::tenant_in_address(destination).unwrap_or_default())
    }
}

impl Catalog for Registry {
    fn destinations(&self) -> Vec<DestinationInfo> {
        let all = self.all_active();
        all.iter().flat_map(|active| &active.destinations).map(describe).collect()
    }

    fn destinations_of(&self, tenant: &str) -> Vec<DestinationInfo> {
        let active = self.active_of(tenant);
        let is_used = |it: &RejectionDestination| it.subscriptions.values().any(|it| it == tenant);
        active.destinations.iter().filter(|(_, it)| is_used(it)).map(describe).collect()
    }

    fn open_reader<'a>(
        &'a self,
        name: &'a str,
    ) -> BoxFuture<'a, Result<Arc<dyn Source>, TextError>> {
        Box::pin(async move {
            let active = self.active_at(name);
            let reader = &active.destinations.get(name).ok_or(TextError::new(REMOVED))?.reader;
            active
                .connections
                .open_dead_letters(reader)
                .await
                .map_err(|it| TextError::new(it.message))
        })
    }

    fn depth<'a>(&'a self, destination: &'a str) -> BoxFuture<'a, Option<u64>> {
        Box::pin(async move {
            let active = self.active_at(destination);
            let reader = &active.destinations.get(destination)?.reader;
            active.connections.depth(reader).await
        })
    }

    fn is_native<'a>(&'a self, destination: &'a str) -> BoxFuture<'a, bool> {
        Box::pin(async move {
            let active = self.active_at(destination);
            let Some(destination) = active.destinations.get(destination) else { return true };
            if destination.is_native {
                return true;
            }
            for name in destination.subscriptions.keys() {
                if let Some(Subscription { source, .. }) = active.subscription(name)
                    && active.connections.moves_messages(source, &destination.reader.endpoint).await
                {
                    return true;
                }
            }
            false
        })
    }

    fn target(&self, name: &str) -> Option<Target> {
        let active = self.active_with(name);
        let subscription = active.subscription(name)?;
        let pump = self.get(name).and_then(|subscription| subscription.pump());
        Some(describe_target(subscription, publishing(subscription, &active), pump))
    }

    fn open_publisher<'a>(
        &'a self,
        name: &'a str,
    ) -> BoxFuture<'a, Result<Arc<dyn Sink>, TextError>> {
        Box::pin(async move {
            let active = self.active_with(name);
            let source = &active.subscription(name).ok_or(TextError::new(REMOVED))?.source;
            let why = match active.connections.other_reader(source).await {
                Ok(None) => {
                    return active.connections.publisher(source).await.map_err(TextError::new);
                }
                Ok(Some(other)) => format!("{other} reads it too"),
                Err(error) => format!("its other readers are unknown: {error}"),
            };
            Err(text_error!("can't publish to the source, because {why}; use --via handler"))
        })
    }
}

/// Whether a message that the host publishes to the subscription's source reaches only this
/// subscription, as far as the configuration shows.
pub(crate) fn publishing(subscription: &Subscription, active: &ActiveConfig) -> Publishing {
    let source = active.subscription_info(&subscription.name).map(|info| &info.source);
    if active.subscription_infos.iter().filter(|other| Some(&other.source) == source).count() > 1 {
        return Publishing::Unsafe("another subscription reads it too");
    }
    subscription.source.cannot_publish_because.map_or(Publishing::Safe, Publishing::Unsafe)
}

pub(crate) fn describe_target(
    subscription: &Subscription,
    publishing: Publishing,
    pump: Option<Arc<Pump>>,
) -> Target {
    Target {
        handlers: subscription.bindings.iter().map(|it| it.handler.clone()).collect(),
        source: subscription.source.endpoint.name.clone(),
        topic: pump.as_ref().and_then(|it| it.subscription().source.topic().map(str::to_owned)),
        is_ordered: subscription.source.capabilities.ordering == Ordering::Key,
        publishing,
        pump,
    }
}
