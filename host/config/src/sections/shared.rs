//! `tenant = "header:NAME"`: a subscription whose source has the messages of all tenants on plans.

use std::collections::BTreeMap;

use pumphouse_broker_common::Endpoint;
use pumphouse_contract::names::{ALL_TENANTS, is_name};
use pumphouse_contract::routing::MessageCondition;
use pumphouse_contract::text_error;
use pumphouse_reader::parser::string;
use pumphouse_reader::{Code, Problem, Table, join, list_names, nearest};

use super::binding::Binding;
use super::plan::Plan;

/// How a shared subscription finds each message's handler.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Route {
    /// The header with the tenant's name.
    pub header: String,
    /// The handler's name in the tenant's plan.
    pub handler: String,
    /// Where that handler may publish on any plan, each with the full path of its key.
    pub(crate) publish_grants: Vec<(String, Endpoint)>,
}

impl Route {
    /// Reads `tenant` and `handler`. `None` if the subscription isn't shared.
    pub(super) fn read(table: &Table<'_>, plans: &BTreeMap<String, Plan>) -> Option<Self> {
        let header = string("`\"header:NAME\"`", |text| {
            let name = text.strip_prefix("header:").map(str::trim).filter(|it| !it.is_empty());
            name.map(str::to_owned).ok_or_else(|| text_error!("unknown value {text:?}"))
        });
        let header = table.optional("tenant", header);
        if !table.has("tenant") {
            return None;
        }

        let name = string("the name of a handler in a plan, without a tenant", |text| {
            let valid = is_name(text).then(|| text.to_owned());
            valid.ok_or_else(|| text_error!("invalid handler {text:?}"))
        });
        let handler = table.required("handler", name);
        let in_plans = plans.values().filter_map(|plan| plan.handlers.get(handler.as_ref()?));
        if let (Some(name), None) = (&handler, in_plans.clone().next()) {
            table.error("handler", unknown_handler(name, plans));
        }

        let publish_grants = in_plans.flat_map(|handler| {
            let key = |name: &str| handler.key_path(&join("grants.publish", name));
            handler.grants.publish.iter().map(move |(name, to)| (key(name), to.clone()))
        });
        Some(Self {
            publish_grants: publish_grants.collect(),
            header: header.unwrap_or_default(),
            handler: handler.unwrap_or_default(),
        })
    }

    /// Stands for the host's own step that moves each message to its tenant's backlog.
    pub(super) fn binding(&self) -> Binding {
        Binding {
            handler: format!("{ALL_TENANTS}/{}", self.handler),
            condition: MessageCondition::default(),
            publishes_to: BTreeMap::new(),
        }
    }
}

fn unknown_handler(name: &str, plans: &BTreeMap<String, Plan>) -> Problem {
    let known = || plans.values().flat_map(|plan| plan.handlers.keys());
    let allowed = match known().next() {
        Some(_) => list_names(known().take(10)),
        None => "a handler that is defined in `[plans.PLAN.handlers.HANDLER]`".to_owned(),
    };
    Problem::new(Code::UnknownName, format!("no plan has a handler {name:?}"))
        .with_nearest(nearest(name, known().map(String::as_str)))
        .with_allowed(allowed)
}
