//! Lists, sets and unsets values for the admin API.

use pumphouse_admin::{ValueError, ValueInfo, ValueKey, ValueKind, ValueResult, ValuesPort};

use super::value_limits;
use crate::handlers::grants;
use crate::services::Services;
use crate::values::{Document, Entry, HandlerValues, SecretId, TenantValues};

/// Changes a document. This host then needn't wait for its next poll.
async fn edit(
    values: &TenantValues,
    handler: &str,
    change: impl Fn(&mut Document) -> Result<(), ValueError>,
) -> Result<(), ValueError> {
    // Restores a lost document first. A new one would lack the other values.
    values.refresh().await?;
    values.edit(handler, change).await?;
    let _ = values.refresh().await;
    Ok(())
}

impl ValuesPort for Services {
    fn list<'a>(&'a self, handler: &'a str, kind: ValueKind) -> ValueResult<'a, Vec<ValueInfo>> {
        Box::pin(async move {
            let (document, _) = self.values.read(handler).await?;
            let decrypted = HandlerValues::decrypt(handler, &document, self.values.key.as_ref());
            let active = self.registry.active();
            let config = active.config.handlers.get(handler);

            let describe = |(name, entry): (String, Entry)| {
                let problem = if config.is_some_and(|config| grants::defines(config, &name)) {
                    Some("not used, because the operator's grants have this name")
                } else if decrypted.unreadable.contains(&name) {
                    Some("this host can't decrypt it")
                } else {
                    None
                };
                ValueInfo {
                    name,
                    value: (kind == ValueKind::Setting).then_some(entry.value),
                    updated_at: entry.updated_at,
                    updated_by: entry.updated_by,
                    problem: problem.map(str::to_owned),
                }
            };
            Ok(document.into_iter().filter(|(_, entry)| entry.kind == kind).map(describe).collect())
        })
    }

    fn set<'a>(&'a self, key: ValueKey<'a>, value: String, author: String) -> ValueResult<'a, ()> {
        Box::pin(async move {
            let ValueKey { handler, kind, name } = key;
            let active = self.registry.active();
            let removed = || ValueError::NotFound(format!("handler {handler} was removed"));
            value_limits::check_name(
                active.config.handlers.get(handler).ok_or_else(removed)?,
                name,
            )?;
            value_limits::check_value(kind, &value)?;

            let value = match kind {
                ValueKind::Setting => value,
                ValueKind::Secret => {
                    self.values.encrypt(&active.config, SecretId { handler, name }, &value).await?
                }
            };
            let entry = Entry { kind, value, updated_at: self.clock.wall(), updated_by: author };

            let change = |document: &mut Document| {
                let old = document.insert(name.to_owned(), entry.clone());
                if let Some(old) = old.filter(|old| old.kind != kind) {
                    let problem = format!("{name} is a {}; unset it first", old.kind.label());
                    return Err(ValueError::Conflict(problem));
                }
                let secrets_key = self.values.key.as_ref();
                value_limits::check_total(&HandlerValues::decrypt(handler, document, secrets_key))
            };
            edit(&self.values, handler, change).await
        })
    }

    fn unset<'a>(&'a self, key: ValueKey<'a>) -> ValueResult<'a, ()> {
        let ValueKey { handler, kind, name } = key;
        let change = move |document: &mut Document| match document.remove(name) {
            Some(old) if old.kind == kind => Ok(()),
            _ => Err(ValueError::NotFound(format!("{handler} has no {} {name:?}", kind.label()))),
        };
        Box::pin(edit(&self.values, handler, change))
    }
}
