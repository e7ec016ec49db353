//! Hands one dead letter back to the subscription that rejected it. It either calls the handler
//! (`--via handler`), or publishes the message to the subscription's source (`--via source`).
//!
//! Each error here tells the operator why the dead letter stays in its destination.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::copy::{is_dead_letter, names};
use pumphouse_contract::names::tenant_of;
use pumphouse_contract::ports::{Event, PublishError, Sink};
use pumphouse_contract::routing::{MessageFields, is_all_handlers};
use pumphouse_contract::text::shorten;
use pumphouse_contract::{DeadLetterResult, Message, Outgoing, TextError};
use pumphouse_pump::{
    BindingSettings, DeduplicationKey, Pump, Recipients, RedriveError, may_repeat_write,
};
use pumphouse_store::dead_letters::{DeadLetter, Entry, JobRequest, Redrive, RedriveFailure, Via};
use tokio::sync::Mutex;
use tokio::time::timeout;

use crate::catalog::{DestinationInfo, Publishing, Target};
use crate::context::{Context, NO_ROOM};
use crate::job::EntryResult;
use crate::job::Unresolved::{self, Duplicate, Failed, Unknown};
use crate::lock::DestinationLock;
use crate::owner::OwnerCheck;

/// The time limit for publishing one message (D-6).
const PUBLISH_TIMEOUT: Duration = Duration::from_secs(30);
/// The maximum length of an error or a name that a result quotes.
const MAX_TEXT_BYTES: usize = 1024;
const NOT_STARTED: &str = "the subscription has not started; `pumphouse status` says why";
const COMMITTED: &str = "its transaction is committed, and would be repeated; use --via handler";
const REPEATS_WRITE: &str = "its call has made an HTTP write after a commit that is rolled back, \
    so a redrive could repeat that write; discard it, or add --force";
const UNMATCHED: &str =
    "it matches the `when` of no handler; change the configuration, or use --with-body";
const UNMATCHED_BY_NAMED: &str = "it matches the `when` of no handler in --to-handler";

/// A source that is open for publishing, or why it can't be opened.
type Publisher = Result<Arc<dyn Sink>, TextError>;

/// Redrives the dead letters of one destination.
pub(crate) struct Redriver<'a> {
    context: &'a Context,
    request: &'a JobRequest,
    options: &'a Redrive,
    destination: &'a DestinationInfo,
    lock: &'a DestinationLock<'a>,
    /// The sources that were opened for `--via source`, by subscription.
    publishers: Mutex<HashMap<String, Publisher>>,
}

impl<'a> Redriver<'a> {
    /// `None` if the job doesn't redrive.
    pub(crate) fn new(
        context: &'a Context,
        request: &'a JobRequest,
        destination: &'a DestinationInfo,
        lock: &'a DestinationLock<'a>,
    ) -> Option<Self> {
        let options = request.redrive()?;
        Some(Self { context, request, options, destination, lock, publishers: Mutex::default() })
    }

    /// Redrives one dead letter. Succeeds only after the handler has acknowledged the message, or
    /// the source has accepted it. A dry run only makes the checks.
    pub(crate) async fn redrive(
        &self,
        entry: &Entry,
        owners: &OwnerCheck<'_>,
    ) -> Result<EntryResult, Unresolved> {
        let letter = self.context.letter(&entry.id).await;
        let letter = letter.map_err(Unresolved::failed)?.ok_or(Failed(NO_ROOM.into()))?;
        let is_committed = letter.entry.is_committed;
        // An earlier redrive found this to be a duplicate. Don't check again: the mark that showed
        // it may have expired since, or been lost in a rename, and the message would then be
        // handled twice.
        if letter.entry.is_duplicate && !self.options.force {
            return Err(Duplicate);
        }
        let Entry { error, redrive_error, .. } = &letter.entry;
        let is_risky =
            may_repeat_write(error) || redrive_error.as_deref().is_some_and(may_repeat_write);
        if is_risky && !self.options.force {
            return Err(Unresolved::failed(REPEATS_WRITE));
        }

        let subscription = self.subscription_for(&letter.entry)?.to_owned();
        if self.options.forbidden.contains(&subscription) {
            return Err(Failed(Redrive::explain_forbidden(&subscription)));
        }
        let target = self.check_target(&letter, &subscription, owners).await?;
        let pump = target.pump.as_ref().ok_or(Failed(NOT_STARTED.into()))?;

        let chosen = self.choose_handlers(entry, &subscription, &target)?;
        let to = recipients(entry, &letter.message, chosen.as_deref());
        let message = self.decode(letter, pump)?.into_redriven(self.options.body.clone());
        if is_committed || self.options.body.is_some() {
            self.check_mark(pump, &message, to, is_committed).await?;
        }
        self.lock.confirm().await.map_err(Unresolved::failed)?;
        match self.options.via {
            Via::Handler => self.call_handlers(entry, pump, message, to).await,
            Via::Source if is_committed && !self.options.force => Err(Failed(COMMITTED.into())),
            Via::Source => {
                check_publishing(&target, pump, &message)?;
                self.publish(&subscription, &target.source, message).await
            }
        }
    }

    /// How many concurrent calls the dead letter's subscription allows. `None` if that subscription
    /// is unknown or hasn't started.
    pub(crate) fn max_calls(&self, entry: &Entry) -> Option<usize> {
        Some(self.pump(self.subscription_for(entry).ok()?)?.max_calls())
    }

    /// Counts a result in the metrics of the dead letter's handler, or else of its subscription. If
    /// neither is known, counts it for the first subscription that uses this destination.
    pub(crate) fn count(&self, entry: &Entry, result: DeadLetterResult) {
        let subscriptions = &self.destination.subscriptions;
        let subscription = match &entry.subscription {
            Some(name) if subscriptions.contains(name) => Some(name),
            _ => subscriptions.first(),
        };

        if !self.request.dry_run
            && let Some(pump) = subscription.and_then(|name| self.pump(name))
        {
            let subscription = pump.subscription();
            let mut bindings = subscription.bindings.iter();
            let binding = bindings.find(|it| entry.handler.as_deref() == Some(&it.handler_name()));
            let observer = binding.map_or(&subscription.observer, |binding| &binding.observer);
            observer.record(Event::Redriven { result });
        }
    }

    fn pump(&self, subscription: &str) -> Option<Arc<Pump>> {
        self.context.catalog.target(subscription)?.pump
    }

    /// The name of the subscription that gets the dead letter: the subscription in its metadata if
    /// that still exists, and otherwise `--to`. Without `--to`, the name of a removed subscription
    /// is returned anyway, so that `check_target` reports it.
    fn subscription_for<'e>(&'e self, entry: &'e Entry) -> Result<&'e str, Unresolved> {
        let own = entry.subscription.as_deref();
        let existing = own.filter(|name| self.context.catalog.target(name).is_some());
        existing.or(self.options.to.as_deref()).or(own).ok_or_else(|| {
            let choices = shorten(&self.destination.subscriptions.join(" or "), MAX_TEXT_BYTES);
            Failed(format!("it names no subscription; add --to {choices}"))
        })
    }

    /// Checks that the subscription `name` may get the dead letter. Any program with access to the
    /// destination can write a dead letter's metadata, so the metadata must agree with the
    /// configuration (D-3).
    async fn check_target(
        &self,
        letter: &DeadLetter,
        name: &str,
        owners: &OwnerCheck<'_>,
    ) -> Result<Target, Unresolved> {
        let DestinationInfo { name: destination, subscriptions, .. } = self.destination;
        let Some(target) = self.context.catalog.target(name) else {
            return Err(Failed(format!(
                "subscription {name} does not exist; if it was renamed, add --to NEW_NAME"
            )));
        };
        if !subscriptions.iter().any(|subscription| subscription == name) {
            return Err(Failed(format!(
                "{destination} is not a destination of subscription {name}"
            )));
        }
        if let Some(queue) = &letter.entry.moved_from
            && short_name(queue) != short_name(&target.source)
        {
            return Err(Failed(format!(
                "it comes from {queue}, which subscription {name} doesn't read"
            )));
        }

        let is_named_by_operator =
            self.options.to.as_deref() == Some(name) && self.request.filter.ids.is_some();
        if !is_named_by_operator && owners.may_be_of_other_tenant(letter).await {
            return Err(Failed(format!(
                "it may belong to another tenant; if not, redrive it by its id with --to {name}"
            )));
        }

        if letter.entry.subscription.is_some() {
            check_metadata(letter, name, &target)?;
        }
        Ok(target)
    }

    /// Looks for the message's mark in the handler's database. Its unsent messages in the store count
    /// as a mark too. Refuses the redrive in two cases (T-7):
    /// - There is a mark, and the operator gave `--with-body`. The mark makes the host skip the
    ///   call, so the new body would have no effect.
    /// - The handler's transaction is committed (`is_committed`), but there is no mark. The redrive
    ///   would apply the transaction twice, so it needs `--force`.
    async fn check_mark(
        &self,
        pump: &Pump,
        message: &Message,
        to: Recipients<'_>,
        is_committed: bool,
    ) -> Result<(), Unresolved> {
        let why = match pump.has_mark(message, to).await {
            Some(true) if self.options.body.is_some() => {
                "its transaction is committed, so the handler won't be called; redrive it without --with-body"
            }
            Some(false) if is_committed && self.options.body.is_some() && !self.options.force => {
                "its transaction is committed, so a new body would apply it twice; redrive it without --with-body"
            }
            Some(false) if is_committed && !self.options.force => {
                "its transaction is committed, but this host has neither its mark nor its unsent messages, so a redrive would apply it twice; use the host that rejected it, discard it, or add --force"
            }
            Some(_) => return Ok(()),
            None => "the store or the handler's database is busy or unavailable; try again",
        };
        Err(Unresolved::failed(why))
    }

    /// Chooses the handlers for a dead letter whose metadata names no handler, or one that is gone.
    /// Returns `None` if the handler in the metadata can be used. If the subscription has several
    /// handlers, the operator must choose, because some may have handled the message already (D-3).
    fn choose_handlers(
        &self,
        entry: &Entry,
        subscription: &str,
        target: &Target,
    ) -> Result<Option<Vec<String>>, Unresolved> {
        let choices = || shorten(&target.handlers.join(" or "), MAX_TEXT_BYTES);
        let find = |name: &String| {
            let with_tenant = format!("{}/{name}", target.tenant());
            let found = target.handlers.iter().find(|it| *it == name || **it == with_tenant);
            found.cloned().ok_or_else(|| {
                let name = shorten(name, MAX_TEXT_BYTES);
                Failed(format!(
                    "subscription {subscription} has no handler {name}; use {}",
                    choices()
                ))
            })
        };

        // To replace a handler that is gone, the operator must give exactly one `--to-handler`, and
        // select by `--handler`, `--group` or id. Without that selection, the dead letters of all
        // removed handlers would go to the same new handler.
        let (named, filter) = (&self.options.to_handlers, &self.request.filter);
        let may_redirect = named.len() == 1
            && (filter.handler.is_some() || filter.group.is_some() || filter.ids.is_some());
        match entry.handler.as_deref() {
            Some(own) if target.has_handler(own) => Ok(None),
            Some(own) if !may_redirect => Err(Failed(format!(
                "handler {own} no longer exists in subscription {subscription}; \
                if it was renamed, use --handler {own} --to-handler {}",
                choices()
            ))),
            _ if !named.is_empty() => named.iter().map(find).collect::<Result<_, _>>().map(Some),
            _ if target.handlers.len() == 1 => Ok(Some(target.handlers.clone())),
            _ => Err(Failed(format!(
                "it names no handler, and some may have handled it; \
                add --to-handler for each one that hasn't: {}",
                choices()
            ))),
        }
    }

    /// Decodes the message again, with the source's current settings. The settings may have been
    /// wrong when the message was rejected. Fails if the body still can't be decoded, and isn't
    /// replaced.
    fn decode(&self, letter: DeadLetter, pump: &Pump) -> Result<DeadLetter, Unresolved> {
        let error = match pump.subscription().source.decode_again(&letter.message) {
            Some(Ok(message)) => return Ok(DeadLetter { message, ..letter }),
            Some(Err(error)) => format!(" ({})", shorten(&error.to_string(), MAX_TEXT_BYTES)),
            None => String::new(),
        };

        if letter.entry.is_undecodable && self.options.body.is_none() {
            return Err(Failed(format!(
                "its body can't be decoded{error}; send a corrected one with --with-body"
            )));
        }
        // The body was decoded before its rejection, or it will be replaced.
        Ok(letter)
    }

    async fn call_handlers(
        &self,
        entry: &Entry,
        pump: &Pump,
        message: Message,
        to: Recipients<'_>,
    ) -> Result<EntryResult, Unresolved> {
        let handlers = match to {
            Recipients::Handler(name) => name.to_owned(),
            Recipients::Unfinished => {
                matching_handlers(pump, &message, None).ok_or(Failed(UNMATCHED.into()))?
            }
            Recipients::Named { handlers, .. } => {
                matching_handlers(pump, &message, None).ok_or(Failed(UNMATCHED.into()))?;
                matching_handlers(pump, &message, Some(handlers))
                    .ok_or(Failed(UNMATCHED_BY_NAMED.into()))?
            }
        };
        // `check_mark` has made sure that a committed call isn't repeated.
        let (plan, detail) = if entry.is_committed && !self.options.force {
            let missing = format!("the missing messages of {handlers}, without a call");
            (format!("to publish {missing}"), format!("by publishing {missing}"))
        } else {
            (
                format!("to call {handlers}"),
                format!("by {handlers} (new message id {})", message.id),
            )
        };
        if self.request.dry_run {
            return Ok(EntryResult::new(DeadLetterResult::Planned, plan));
        }

        match pump.redrive(message, to).await {
            Ok(()) => Ok(EntryResult::new(DeadLetterResult::Handled, detail)),
            Err(RedriveError::Host(error)) => Err(Failed(error.into())),
            Err(RedriveError::Unknown(error)) => Err(Unknown(error.into())),
            Err(RedriveError::Duplicate) => {
                // Don't record a duplicate if the handler has committed its transaction, but its
                // outgoing messages weren't published. `discard --duplicates` would remove the dead
                // letter, and those messages would never be published.
                if !entry.is_committed {
                    self.record_failure(entry, RedriveFailure::Duplicate).await;
                }
                Err(Duplicate)
            }
            Err(RedriveError::Handler(error)) => {
                let error = shorten(&error, MAX_TEXT_BYTES);
                self.record_failure(entry, RedriveFailure::Handler(error.clone())).await;
                Err(Failed(error))
            }
            Err(RedriveError::Committed(error)) => {
                let error = shorten(&error, MAX_TEXT_BYTES);
                self.record_failure(entry, RedriveFailure::Committed(error.clone())).await;
                Err(Failed(error))
            }
        }
    }

    /// Stores in the index why the redrive failed. An error of the index is ignored, because the
    /// operator still sees the reason in the job's result.
    async fn record_failure(&self, entry: &Entry, failure: RedriveFailure) {
        let (index, lock) = (&self.context.index, self.lock.key_lock());
        let _ = index.add_failure(lock, entry.id.clone(), failure).await;
    }

    async fn publish(
        &self,
        subscription: &str,
        source: &str,
        message: Message,
    ) -> Result<EntryResult, Unresolved> {
        let sink = timeout(PUBLISH_TIMEOUT, self.publisher(subscription)).await;
        let sink =
            sink.map_err(|_| Failed(format!("the broker of {source} did not answer in time")))?;
        let sink = sink.map_err(Unresolved::failed)?;
        if self.request.dry_run {
            let detail = format!("to publish to {source}");
            return Ok(EntryResult::new(DeadLetterResult::Planned, detail));
        }

        let message = Outgoing { deduplication_id: Some(message.id.clone()), ..message.into() };
        let id = match timeout(PUBLISH_TIMEOUT, sink.publish(message)).await {
            Ok(Ok(id)) => id,
            Ok(Err(error @ PublishError::Unavailable(..))) => {
                return Err(unconfirmed(&error.to_string()));
            }
            Ok(Err(error @ PublishError::Refused(..))) => {
                return Err(Failed(format!("{error}; use --via handler")));
            }
            Ok(Err(error)) => return Err(Unresolved::failed(error)),
            Err(_) => return Err(unconfirmed(&format!("{source} did not confirm it in time"))),
        };
        Ok(EntryResult::new(
            DeadLetterResult::Published,
            format!("to {source} (new message id {id})"),
        ))
    }

    /// Opens a subscription's source for publishing. Later calls get the same result, even an
    /// error.
    async fn publisher(&self, subscription: &str) -> Publisher {
        let mut publishers = self.publishers.lock().await;
        if let Some(publisher) = publishers.get(subscription) {
            return publisher.clone();
        }

        let publisher = self.context.catalog.open_publisher(subscription).await;
        publishers.insert(subscription.to_owned(), publisher.clone());
        publisher
    }
}

fn unconfirmed(error: &str) -> Unresolved {
    let detail = format!("{error}; it may have been published, and another redrive may double it");
    Unknown(detail)
}

/// Checks that the tenant and the source in the dead letter's metadata are those of the
/// subscription.
fn check_metadata(letter: &DeadLetter, name: &str, target: &Target) -> Result<(), Unresolved> {
    let handler = letter.entry.handler.as_deref().unwrap_or_default();
    if tenant_of(handler) != target.tenant() {
        return Err(Failed(format!("handler {handler} no longer exists in subscription {name}")));
    }

    let source = letter.message.headers.text(names::ORIGINAL_TOPIC).unwrap_or_default();
    if source != target.source && Some(source) != target.topic.as_deref() {
        let source = shorten(source, MAX_TEXT_BYTES);
        return Err(Failed(format!(
            "it comes from {source}, which subscription {name} doesn't read"
        )));
    }
    Ok(())
}

/// The handlers that get a dead letter (D-3). `chosen` is the result of `choose_handlers`.
fn recipients<'a>(
    entry: &'a Entry,
    message: &Message,
    chosen: Option<&'a [String]>,
) -> Recipients<'a> {
    match (chosen, entry.handler.as_deref()) {
        // The store records which handlers are done with a message, and the redrive skips those.
        // `id` says under which id to look them up.
        //
        // If Pumphouse rejected the message, the rejecting handler counts as done under the
        // original id, and would be skipped. So the first arm uses the dead letter's id instead. If
        // a broker's own policy moved the message, no handler has rejected it. So the second arm
        // uses the original id.
        (Some(handlers), _) if is_dead_letter(&message.headers) => {
            Recipients::Named { handlers, id: &entry.id }
        }
        (Some(handlers), _) => Recipients::Named { handlers, id: &entry.message_id },
        (None, Some(name)) if !is_all_handlers(name) => Recipients::Handler(name),
        (None, _) => Recipients::Unfinished,
    }
}

/// The names of the handlers whose `when` matches the message, joined by commas. `among` limits
/// them to a list. `None` if no handler matches.
fn matching_handlers(pump: &Pump, message: &Message, among: Option<&[String]>) -> Option<String> {
    let mut fields = MessageFields::new(message);
    let bindings = pump.subscription().bindings.iter();
    let matching = bindings.filter(|binding| binding.condition.matches(&mut fields));

    let mut names: Vec<_> = matching.map(BindingSettings::handler_name).collect();
    names.retain(|name| among.is_none_or(|among| among.iter().any(|other| **other == **name)));
    (!names.is_empty()).then(|| names.join(", "))
}

/// Checks that `--via source` is safe for this message. The dead letter is removed once the message
/// is published, before any handler has run. So this fails if the message could then be dropped, or
/// reach other readers or handlers (D-1). It also fails if the new message id would defeat
/// deduplication (T-7).
fn check_publishing(target: &Target, pump: &Pump, message: &Message) -> Result<(), Unresolved> {
    let refuse = |why| {
        Err(Failed(format!("can't publish to {}, because {why}; use --via handler", target.source)))
    };

    // Both the running pump and the configuration must have exactly one handler. They can differ
    // during a reload.
    let subscription = pump.subscription();
    let ([binding], [_]) = (&*subscription.bindings, &*target.handlers) else {
        return refuse("the subscription has several handlers");
    };
    let key = binding.deduplicate.as_ref().map(|settings| &settings.key);
    let may_be_duplicate = match key {
        Some(DeduplicationKey::Header(name)) => message.headers.get_in_any_case(name).is_some(),
        _ => false,
    };

    let why = if let Publishing::Unsafe(why) = target.publishing {
        why
    } else if !binding.condition.matches(&mut MessageFields::new(message)) {
        "it doesn't match the handler's `when`"
    } else if subscription.sinks.may_discard() {
        "the host wouldn't keep its next dead letter, so another rejection could lose it"
    } else if may_be_duplicate {
        "`deduplicate.key` could drop it as a duplicate"
    } else if binding.has_marks_in_database() {
        "it would get a new id, so a transaction that is already committed could be repeated"
    } else if !binding.grants.destinations.is_empty() {
        "it would get a new id, and so would the messages that its handler may have published"
    } else if matches!(key, Some(DeduplicationKey::Id)) {
        "it would get a new id, so `deduplicate` wouldn't recognize a second copy"
    } else {
        return Ok(());
    };
    refuse(why)
}

/// A queue's name without the rest of a URL or an ARN.
fn short_name(queue: &str) -> &str {
    queue.trim_end_matches('/').rsplit(['/', ':']).next().unwrap_or(queue)
}
