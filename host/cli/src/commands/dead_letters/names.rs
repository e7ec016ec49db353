//! Checks the subscription, handler and group in a filter for dead letters. Otherwise, a typo would
//! match nothing, and the user would think that there are no dead letters.

use anyhow::{Result, ensure};
use pumphouse_contract::names::tenant_of;
use pumphouse_contract::routing::all_handlers;
use pumphouse_store::dead_letters::{Filter, Page};

use super::Selected;
use crate::commands::status::find_subscription;
use crate::remote::handler_name::find_handler;

impl Selected<'_> {
    /// Adds the tenant to the filter's handler, and checks the filter's names. A name is valid if
    /// the configuration or the host's index of dead letters has it. The index counts too, because
    /// a removed subscription or handler may still have dead letters.
    pub(super) fn resolve_names(&mut self, may_scan: bool) -> Result<()> {
        let Filter { subscription, handler, group, .. } = self.filter.clone();

        if let Some(name) = &subscription
            && let Err(error) = find_subscription(&self.client.local_status_with(name)?, name)
            && !self
                .is_in_index(&Filter { subscription: Some(name.clone()), ..Filter::default() })?
        {
            return Err(error);
        }

        if let Some(name) = &handler
            && !self.is_in_index(&Filter { handler: Some(name.clone()), ..Filter::default() })?
            && !self.is_all_handlers_of_tenant(name)?
        {
            self.filter.handler = Some(find_handler(self.client, Some(name))?);
        }

        if let Some(id) = &group {
            let filter = Filter { group: Some(id.clone()), ..Filter::default() };
            if may_scan && !self.is_in_index(&filter)? {
                self.scan()?.report();
            }
            ensure!(
                self.is_in_index(&filter)?,
                "unknown group {id:?}; `pumphouse dead-letters --scan` shows all groups"
            );
        }
        Ok(())
    }

    fn is_all_handlers_of_tenant(&self, name: &str) -> Result<bool> {
        let status = self.client.local_status()?;
        let mut handlers = status.handlers.iter();
        Ok(handlers.any(|handler| name == all_handlers(tenant_of(&handler.name))))
    }

    /// Whether the index has a matching dead letter. That includes the `missing` ones, which their
    /// destination no longer has.
    fn is_in_index(&self, filter: &Filter) -> Result<bool> {
        for missing in [false, true] {
            let selected = Selected { filter: Filter { missing, ..filter.clone() }, ..*self };
            let Page { entries, withheld, .. } = selected.entries(1)?;
            if !entries.is_empty() || !withheld.is_empty() {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
