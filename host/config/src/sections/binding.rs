//! `handler` and `handlers`: which handlers get a subscription's messages.

use std::collections::BTreeMap;

use pumphouse_broker_common::Endpoint;
use pumphouse_contract::routing::MessageCondition;
use pumphouse_contract::text_error;
use pumphouse_reader::parser::string;
use pumphouse_reader::{Code, Parser, Problem, Table, join, list_names, nearest};

use super::condition::read_condition;
use super::tenant::{HandlerConfig, handler_key_path};

/// The maximum length of `handlers`. A message's handlers run one after another, and must all
/// finish within one lease.
const MAX_BINDINGS: usize = 32;

/// One entry of a subscription's `handlers`, or its only `handler`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Binding {
    /// The handler's full name, `tenant/handler`.
    pub handler: String,
    /// `when`: which messages it gets.
    pub condition: MessageCondition,
    /// `grants.publish` of the handler.
    pub publishes_to: BTreeMap<String, Endpoint>,
}

impl Binding {
    /// Reads a subscription's `handler` or `handlers`. Omits the entries without a valid name.
    pub(super) fn read_all(
        subscription: &Table<'_>,
        handlers: &BTreeMap<String, HandlerConfig>,
    ) -> Vec<Self> {
        let parser = handler_name().or_described("a list in `handlers`");
        if !subscription.has("handlers") {
            let name = subscription.required("handler", parser);
            // Registers `handlers` as a known key, so that errors can suggest it.
            subscription.table_list("handlers", |_| {});
            return Vec::from_iter(name.map(|name| Self::find(name, subscription, handlers)));
        }

        if subscription.optional("handler", parser).is_some() {
            let message = "`handler` and `handlers` are both set; move this handler into the list";
            subscription.key_error("handler", Problem::new(Code::Contradiction, message));
        }
        Self::read_list(subscription, handlers)
    }

    fn read_list(
        subscription: &Table<'_>,
        handlers: &BTreeMap<String, HandlerConfig>,
    ) -> Vec<Self> {
        let (mut bindings, mut entries) = (Vec::new(), 0);
        subscription.table_list("handlers", |entry| {
            entries += 1;
            entry.allow_string_for("handler");
            let name = entry.required("handler", handler_name());
            let condition = read_condition(&entry.table("when"));
            let Some(name) = name else { return };

            let binding = Self { condition, ..Self::find(name, entry, handlers) };
            match binding.find_conflict(&bindings, handlers) {
                Some(message) => entry.error("handler", Problem::new(Code::Contradiction, message)),
                None => bindings.push(binding),
            }
        });

        if entries == 0 && !subscription.has_error("handlers") {
            let message = "the list is empty; add at least one handler";
            subscription.error("handlers", Problem::wrong_value(message));
        } else if entries > MAX_BINDINGS {
            let message = format!(
                "the list has {entries} handlers, but the limit is {MAX_BINDINGS}; move some to a subscription with another source"
            );
            subscription.key_error("handlers", Problem::wrong_value(message));
        }
        bindings
    }

    /// A binding without a condition. Reports an unknown handler at the table's `handler`.
    fn find(name: String, table: &Table<'_>, handlers: &BTreeMap<String, HandlerConfig>) -> Self {
        let handler = handlers.get(&name);
        if handler.is_none() {
            table.error("handler", unknown_handler(&name, handlers));
        }

        Self {
            handler: name,
            condition: MessageCondition::default(),
            publishes_to: handler.map(|it| it.grants.publish.clone()).unwrap_or_default(),
        }
    }

    /// Says why this binding can't be in the same list as the `earlier` ones. `None` if it can.
    fn find_conflict(
        &self,
        earlier: &[Self],
        handlers: &BTreeMap<String, HandlerConfig>,
    ) -> Option<String> {
        let handler = handlers.get(&self.handler)?;
        if earlier.iter().any(|other| other.handler == self.handler) {
            return Some(format!(
                "{} is listed twice; keep one entry, and give its `when` a list of values, such as `headers.type = [\"placed\", \"changed\"]`",
                handler.name
            ));
        }

        let first = earlier.iter().find_map(|other| handlers.get(&other.handler))?;
        (first.tenant != handler.tenant).then(|| {
            format!(
                "{} and {} belong to different tenants, so one tenant would wait for the other; give each tenant a separate subscription and source",
                first.name, handler.name
            )
        })
    }
}

/// The destinations of these bindings' handlers, each with the full path of its key.
pub(crate) fn publish_grants(bindings: &[Binding]) -> impl Iterator<Item = (String, &Endpoint)> {
    bindings.iter().flat_map(|Binding { handler, publishes_to, .. }| {
        let path = |name: &str| handler_key_path(handler, &join("grants.publish", name));
        publishes_to.iter().map(move |(name, destination)| (path(name), destination))
    })
}

fn handler_name() -> Parser<String> {
    string("`\"TENANT/HANDLER\"`", |text| match *text.split('/').collect::<Vec<_>>() {
        [tenant, name] if !tenant.is_empty() && !name.is_empty() => Ok(text.to_owned()),
        _ => Err(text_error!("invalid handler {text:?}")),
    })
}

fn unknown_handler(name: &str, handlers: &BTreeMap<String, HandlerConfig>) -> Problem {
    let allowed = if handlers.is_empty() {
        "a handler that is defined in `[tenants.TENANT.handlers.HANDLER]`".to_owned()
    } else {
        list_names(handlers.keys().take(10))
    };

    Problem::new(Code::UnknownName, format!("there is no handler {name:?}"))
        .with_nearest(nearest(name, handlers.keys().map(String::as_str)))
        .with_allowed(allowed)
}
