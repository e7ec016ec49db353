//! Reads the file of `redrive --with-body`: a plain body, or an edited export.

use std::borrow::Cow;
use std::path::Path;

use anyhow::{Context, Result, bail, ensure};
use pumphouse_admin::{JsonDeadLetter, JsonMessage};
use pumphouse_contract::text;

use super::Selected;
use crate::input::{MAX_MESSAGE_BYTES, read};

const ID_KEY: &str = "\"dead_letter_id\"";

impl Selected<'_> {
    pub(super) fn read_new_body(&self, path: &Path) -> Result<Vec<u8>> {
        let bytes = read(path, MAX_MESSAGE_BYTES)?;
        let decoded = text::read(&*bytes);
        let text = decoded.as_deref().map_or_else(|_| String::from_utf8_lossy(&bytes), Cow::from);
        let is_message = parse(&text).is_ok_and(|it| !it.source.is_empty());
        if !is_message && !text.contains(ID_KEY) {
            return Ok(bytes);
        }

        let entries = self.entries(2)?.entries;
        let [entry] = &*entries else { bail!("select one dead letter for --with-body, by its id") };
        let JsonDeadLetter { message: original, .. } =
            self.client.get(&format!("/v1/dead-letters/{}", entry.id))?;
        if !is_export(&text, &entry.id, &original) {
            return Ok(bytes);
        }

        let read_export = || {
            let edited = parse(&decoded?)
                .context("it must have one dead letter, with a string as its \"body\"")?;
            check_export(&edited, &entry.id, &original)?;
            anyhow::Ok(edited.into_message()?.body.into())
        };
        read_export().with_context(|| format!("can't use the export in {}", path.display()))
    }
}

/// Whether the text comes from `export` or `show --json`, even if an edit has broken its JSON. The
/// dead letter's own body may have the keys of an export too.
fn is_export(text: &str, id: &str, original: &JsonMessage) -> bool {
    let has_key = |text: &str| text.contains(ID_KEY);
    if has_key(text) {
        text.contains(id) || !original.body.as_deref().is_some_and(has_key)
    } else {
        parse(text).is_ok_and(|it| it.id == original.id && it.source == original.source)
    }
}

fn check_export(edited: &JsonMessage, id: &str, original: &JsonMessage) -> Result<()> {
    let edited_id = edited.dead_letter_id.as_deref().unwrap_or(id);
    ensure!(edited_id == id, "it is the dead letter {edited_id:?}, and not {id}");
    ensure!(edited.body.is_some() || edited.body_base64.is_some(), "it has no \"body\"");

    let others = |it: &JsonMessage| {
        let mut headers = it.headers.clone();
        headers.sort();
        (headers, it.content_type.clone(), it.ordering_key.clone())
    };
    ensure!(
        others(edited) == others(original),
        "a redrive can't change the headers, the content type or the ordering key; undo that, or \
         publish the file as a new message, and discard the dead letter"
    );
    Ok(())
}

fn parse(export: &str) -> serde_json::Result<JsonMessage> {
    match serde_json::from_str::<JsonDeadLetter>(export) {
        Ok(shown) => Ok(shown.message),
        Err(_) => serde_json::from_str(export),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_export_is_told_from_a_body_that_has_its_keys() {
        let letter = |body: &str| JsonMessage {
            id: "m-1".into(),
            source: "dead".into(),
            body: Some(body.into()),
            ..JsonMessage::default()
        };
        let own_key = r#"{"dead_letter_id": "theirs"}"#;
        for (text, body, expected) in [
            (r#"{"dead_letter_id": "7d59", "body": "broken"#, own_key, true),
            (r#"{"id": "m-1", "source": "dead", "body": "a"}"#, "", true),
            (r#"{"id": "m-1", "source": "shop", "body": "a"}"#, "", false),
            (own_key, own_key, false),
            (own_key, "", true),
        ] {
            assert_eq!(is_export(text, "7d59", &letter(body)), expected, "{text} for {body}");
        }
    }
}
