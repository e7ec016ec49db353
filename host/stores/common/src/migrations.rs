//! The parts of migrations that both stores share. They work on plain JSON instead of this crate's
//! types, because a migration must still write its own format when those types have changed.

use std::collections::BTreeMap;

use serde_json::{Map, Value, json};

use crate::versions::Hasher;

/// A row of `histories`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HistoryRow {
    /// `tenant/name`.
    pub handler: String,
    /// Before [`split_values`], the column `number`.
    pub revision: i64,
    /// JSON.
    pub desired: String,
    /// JSON. Before [`split_values`], only the list of entries.
    pub history: String,
}

/// A row of `handler_values` or of `secrets`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DocumentRow {
    /// A handler's name. In `handler_values`, also `TENANT/` for a suspension, and `TENANT//erased`
    /// for a reset.
    pub name: String,
    /// Random.
    pub revision: i64,
    /// JSON.
    pub document: String,
}

/// A row of `tenants`, without its name.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TenantRow {
    /// `no-host` or `removed`.
    pub suspension: Option<&'static str>,
    /// Random.
    pub reset_id: Option<i64>,
}

/// The result of [`split_values`].
#[derive(Debug, Default)]
pub struct SplitValues {
    /// The table `histories`.
    pub histories: Vec<HistoryRow>,
    /// The table `secrets`.
    pub secrets: Vec<DocumentRow>,
    /// The table `tenants`, by name.
    pub tenants: BTreeMap<String, TenantRow>,
}

type Object = Map<String, Value>;

/// From `tenants.db` 6 to 7, and from PostgreSQL's 16 to 17. Splits the table `handler_values`:
/// settings move into their handler's history, and suspensions and resets into `tenants`. The
/// secrets remain.
///
/// A damaged row stays as it is. It then blocks its own handler, as it did before, and no other.
#[must_use]
pub fn split_values(histories: Vec<HistoryRow>, values: Vec<DocumentRow>) -> SplitValues {
    let mut result = SplitValues::default();
    let mut settings = BTreeMap::new();

    for mut row in values {
        let document = serde_json::from_str::<Object>(&row.document);
        if let Some(tenant) = row.name.strip_suffix("//erased") {
            result.tenants.entry(tenant.to_owned()).or_default().reset_id = Some(row.revision);
        } else if let Some(tenant) = row.name.strip_suffix('/') {
            result.tenants.entry(tenant.to_owned()).or_default().suspension = match document {
                Ok(reasons) if reasons.is_empty() => None,
                Ok(reasons) if reasons.contains_key("no-host") => Some("no-host"),
                _ => Some("removed"),
            };
        } else {
            if let Ok(document) = document {
                let (own_settings, secrets) = split_by_kind(document);
                row.document = Value::Object(secrets).to_string();
                settings.insert(row.name.clone(), own_settings);
            }
            result.secrets.push(row);
        }
    }

    for row in histories {
        let own_settings = settings.remove(&row.handler).unwrap_or_default();
        result.histories.push(add_settings(&row, &own_settings).unwrap_or(row));
    }
    // These handlers have no uploaded version.
    for (handler, own_settings) in settings.into_iter().filter(|(_, it)| !it.is_empty()) {
        let desired = json!({ "number": 0, "active": null, "canary": null }).to_string();
        let empty = HistoryRow { handler, revision: 0, desired, history: "[]".to_owned() };
        result.histories.extend(add_settings(&empty, &own_settings));
    }
    result
}

/// Returns the settings and the secrets.
fn split_by_kind(document: Object) -> (Object, Object) {
    let (mut settings, mut secrets) = (Object::new(), Object::new());
    for (name, mut entry) in document {
        let kind = entry.as_object_mut().and_then(|fields| fields.remove("kind"));
        let is_setting = kind.is_some_and(|kind| kind == "setting");
        if is_setting { &mut settings } else { &mut secrets }.insert(name, entry);
    }
    (settings, secrets)
}

/// `None` if the row is damaged.
fn add_settings(old: &HistoryRow, settings: &Object) -> Option<HistoryRow> {
    let mut desired: Object = serde_json::from_str(&old.desired).ok()?;
    let entries: Value = serde_json::from_str(&old.history).ok()?;

    // The revision 0 stands for a handler without a history.
    let revision = old.revision.max(1);
    desired.insert("change_count".to_owned(), revision.into());
    if !settings.is_empty() {
        let mut hasher = Hasher::default();
        for (name, entry) in BTreeMap::from_iter(settings) {
            hasher.update(format!("{name}\0{}\0", entry.get("value")?.as_str()?).as_bytes());
        }
        desired.insert("settings_digest".to_owned(), hasher.finish().as_str().into());
    }

    let history = json!({
        "desired": desired, "entries": entries, "settings": settings, "setting_changes": [],
    });
    Some(HistoryRow {
        handler: old.handler.clone(),
        revision,
        desired: Value::Object(desired).to_string(),
        history: history.to_string(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::versions::History;

    fn split(documents: &[(&str, &str)]) -> SplitValues {
        let to_row = |(name, document): &(&str, &str)| DocumentRow {
            name: name.to_string(),
            revision: 7,
            document: document.to_string(),
        };
        split_values(Vec::new(), documents.iter().map(to_row).collect())
    }

    #[test]
    fn a_handler_without_uploads_keeps_its_settings() {
        let document = r#"{"COLOR":{"kind":"setting","value":"blue",
            "updated_at":"2027-01-02T01:45:06.900Z","updated_by":"operator"}}"#;
        let result = split(&[("acme/file", document)]);

        let history: History = serde_json::from_str(&result.histories[0].history).unwrap();
        assert_eq!(history.settings["COLOR"].value, "blue");
        assert_eq!(history, History::with_settings(history.settings.clone()));
        assert_eq!(result.secrets[0].document, "{}");
    }

    #[test]
    fn suspensions_and_resets_become_records_of_their_tenants() {
        let result = split(&[
            ("away/", r#"{"no-host":{}}"#),
            ("gone/", r#"{"removed":{}}"#),
            ("gone//erased", "{}"),
            ("restored/", "{}"),
        ]);

        let records = result.tenants.values().map(|it| (it.suspension, it.reset_id));
        let expected = [(Some("no-host"), None), (Some("removed"), Some(7)), (None, None)];
        assert_eq!(Vec::from_iter(records), expected);
        assert!(result.secrets.is_empty() && result.histories.is_empty());
    }

    #[test]
    fn a_damaged_document_stays_as_it_is() {
        assert_eq!(split(&[("acme/orders", "{\"cut")]).secrets[0].document, "{\"cut");
    }
}
