//! Hands one dead letter back to the subscription that rejected it (D-1 to D-5).

use std::collections::HashMap;
use std::sync::Arc;

use pumphouse_contract::copy::{names, shorten};
use pumphouse_contract::dead_letters::{DeadLetter, Entry, EntryResult, Redrive, Via};
use pumphouse_contract::ports::{PublishError, Sink};
use pumphouse_contract::{Message, Outgoing};
use tokio::sync::Mutex;
use tokio::time::timeout;

use super::catalog::{DestinationInfo, Publishing, Target};
use super::job::Job;
use crate::inject::{InjectError, MIN_TIME_LIMIT};
use crate::log::MAX_TEXT_BYTES;

/// The result of an entry and where it went, or why it stays.
pub(super) type Attempt = Result<(EntryResult, String), String>;

/// Redrives the entries of one destination.
pub(super) struct Redriver<'a> {
    pub(super) job: &'a Job,
    pub(super) options: &'a Redrive,
    pub(super) destination: &'a DestinationInfo,
    /// The sources that are open for publishing, by subscription.
    pub(super) sources: Mutex<HashMap<String, Arc<dyn Sink>>>,
}

impl Redriver<'_> {
    /// The subscription that gets an entry, if it exists.
    pub(super) fn target(&self, entry: &Entry) -> Option<Target> {
        self.job.shared.catalog.target(entry.subscription.as_ref().or(self.options.to.as_ref())?)
    }

    /// Returns after the handler or the source has confirmed the message.
    pub(super) async fn redrive(&self, entry: &Entry) -> Attempt {
        let letter = self.job.shared.index.get(entry.id.clone()).await;
        let letter = letter.map_err(|error| error.to_string())?;
        let letter = letter.filter(|letter| letter.entry.id == entry.id);
        let letter = letter.ok_or("the index has lost the message; try again")?;
        let (subscription, target) = self.check_target(&letter)?;
        if entry.is_undecodable() && self.options.body.is_none() {
            return Err("its body can't be decoded; send a corrected one with --with-body".into());
        }
        let message = letter.into_redriven(self.options.body.clone());
        let Target { handler, source, .. } = &target;
        Ok(match (self.choose_via(entry, &target)?, self.job.request.dry_run) {
            (Via::Handler, true) => (EntryResult::Planned, format!("to call {handler}")),
            (Via::Source, true) => (EntryResult::Planned, format!("to publish to {source}")),
            (Via::Handler, false) => {
                let id = self.call_handler(entry, &target, message).await?;
                (EntryResult::Handled, format!("by {handler} as {id}"))
            }
            (Via::Source, false) => {
                let id = timeout(MIN_TIME_LIMIT, self.publish(&subscription, message)).await;
                let id = id.map_err(|_| format!("{source} did not confirm it in time"))??;
                (EntryResult::Published, format!("to {source} as {id}"))
            }
        })
    }

    /// Finds the subscription that rejected the message. Any program with access to the destination can write the
    /// metadata, so it must agree with the configuration (D-3).
    fn check_target(&self, letter: &DeadLetter) -> Result<(String, Target), String> {
        let (entry, to) = (&letter.entry, self.options.to.as_ref());
        let DestinationInfo {
            name: destination,
            subscriptions,
            has_several_tenants,
            is_native,
            ..
        } = self.destination;
        let Some(name) = entry.subscription.as_ref().or(to) else {
            let choices = shorten(&subscriptions.join(" or "), MAX_TEXT_BYTES);
            return Err(format!("it names no subscription; add --to {choices}"));
        };
        let target = self.target(entry);
        let target = target.ok_or_else(|| format!("subscription {name} does not exist"))?;
        if !subscriptions.contains(name) {
            return Err(format!("{destination} is not a destination of subscription {name}"));
        }
        let is_owner_unknown = *has_several_tenants && (*is_native || entry.subscription.is_none());
        if is_owner_unknown && (to != Some(name) || self.job.request.filter.ids.is_none()) {
            return Err(format!(
                "it may belong to another tenant; if not, redrive it by its id with --to {name}"
            ));
        }
        if entry.subscription.is_some() {
            let handler = entry.handler.as_deref().unwrap_or_default();
            let source = letter.message.headers.text(names::ORIGINAL_TOPIC).unwrap_or_default();
            if handler != target.handler {
                return Err(format!("handler {handler} no longer exists in subscription {name}"));
            }
            if source != target.source {
                let source = shorten(source, MAX_TEXT_BYTES);
                return Err(format!(
                    "it comes from {source}, which subscription {name} doesn't read"
                ));
            }
        }
        Ok((name.clone(), target))
    }

    /// Ordered messages go through their source if that is safe, because only the broker orders the calls of all hosts.
    fn choose_via(&self, entry: &Entry, target: &Target) -> Result<Via, String> {
        let is_ordered = target.is_ordered && entry.ordering_key.is_some();
        match (self.options.via, target.publishing) {
            (Some(Via::Source), Publishing::Unsafe(why)) => {
                Err(format!("can't publish to {}, because {why}; use --via handler", target.source))
            }
            (Some(via), _) => Ok(via),
            (None, Publishing::Safe) if is_ordered => Ok(Via::Source),
            (None, _) => Ok(Via::Handler),
        }
    }

    /// Returns the new message id.
    async fn call_handler(
        &self,
        entry: &Entry,
        target: &Target,
        message: Message,
    ) -> Result<String, String> {
        let pump = target.pump.as_ref();
        let pump = pump.ok_or("the subscription has not started; `pumphouse status` says why")?;
        let id = message.id.clone();
        match pump.inner.inject(message).await {
            Ok(()) => Ok(id),
            Err(InjectError::Host(error)) => Err(error.to_owned()),
            Err(InjectError::Handler(error)) => {
                let error = shorten(&error, MAX_TEXT_BYTES);
                // If the index fails, the operator still sees the error in the result.
                let _ = self.job.shared.index.add_failure(entry.id.clone(), error.clone()).await;
                Err(error)
            }
        }
    }

    /// Returns the new message id.
    async fn publish(&self, subscription: &str, message: Message) -> Result<String, String> {
        let message = Outgoing { deduplication_id: Some(message.id.clone()), ..message.into() };
        self.source(subscription).await?.publish(message).await.map_err(|error| match error {
            PublishError::Refused(..) => format!("{error}; use --via handler"),
            _ => error.to_string(),
        })
    }

    async fn source(&self, subscription: &str) -> Result<Arc<dyn Sink>, String> {
        let mut sources = self.sources.lock().await;
        if let Some(source) = sources.get(subscription) {
            return Ok(source.clone());
        }
        let source = self.job.shared.catalog.open_publisher(subscription).await?;
        sources.insert(subscription.to_owned(), source.clone());
        Ok(source)
    }
}
