//! `pumphouse dead-letters save-test`: turns a dead letter into a case for `pumphouse test`.

use std::collections::BTreeMap;
use std::fs::{self, OpenOptions};
use std::io::{ErrorKind, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use anyhow::{Context, Result, bail, ensure};
use pumphouse_admin::{JsonDeadLetter, JsonMessage};
use pumphouse_build::CASES_FOLDER;
use pumphouse_store::dead_letters::Page;
use pumphouse_telemetry::escape_invisible;
use toml_writer::{ToTomlKey as _, ToTomlValue as _, TomlStringBuilder};

use super::{Selected, check_withheld, show};
use crate::args::dead_letters::SaveTestOptions;
use crate::exit::{note, print};
use crate::input::check_name;
use crate::messages::SavedMessage;

const END: &str = "

[expect]
outcome = \"ack\"

# If the handler needs them, add [secrets], [settings] and [[http]] with invented values.
# With SQL, pass --database. A table [database] can then prepare rows and expect rows.
# With a server such as Redis, pass --server.
";

impl Selected<'_> {
    pub(super) fn save_test(&self, options: &SaveTestOptions) -> Result<()> {
        let Page { entries, withheld, body_starts, .. } = self.entries(usize::MAX)?;
        check_withheld(&withheld)?;
        self.check_ids(&entries)?;
        let [entry] = entries.as_slice() else {
            let list = show::list(&entries, &body_starts);
            bail!("this message has several dead letters; choose one:\n{list}");
        };

        let name = options.name.clone().unwrap_or_else(|| format!("dead-letter-{}", entry.id));
        check_name("test case", &name)?;
        ensure!(!name.starts_with('.'), "invalid test case name {name:?}: it would be hidden");
        let path = Path::new(CASES_FOLDER).join(format!("{name}.toml"));

        let letter: JsonDeadLetter = self.client.get(&format!("/v1/dead-letters/{}", entry.id))?;
        let original = SavedMessage::from_json(letter.message)?.into_original();
        create(&path, &format_case(&original))?;

        note(
            "warning: the message's body and headers may hold private data; read the file before you commit it",
        );
        if self.as_json {
            print(serde_json::json!({ "name": name, "path": path }));
        } else {
            print(format!("created {}; run it with `pumphouse test {name}`", path.display()));
        }
        Ok(())
    }
}

/// Creates a new file that only the user can read, because the message may hold private data.
fn create(path: &Path, text: &str) -> Result<()> {
    fs::create_dir_all(CASES_FOLDER).with_context(|| format!("can't create {CASES_FOLDER}"))?;

    let file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(path);
    match file.and_then(|mut file| file.write_all(text.as_bytes())) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => {
            bail!("{} already exists; choose another --name", path.display())
        }
        result => result.with_context(|| format!("can't write {}", path.display())),
    }
}

fn format_case(saved: &SavedMessage) -> String {
    let json = JsonMessage::new(&saved.message, &saved.source);
    let mut lines = vec!["[message]".to_owned(), format!("delivery_count = {}", saved.count.0)];

    for (key, value) in [
        ("id", Some(json.id)),
        ("source", Some(json.source)),
        ("published_at", saved.message.published_at.map(|at| at.rfc3339())),
        ("ordering_key", json.ordering_key),
        ("content_type", json.content_type),
        ("body", json.body),
        ("body_base64", json.body_base64),
    ] {
        lines.extend(value.map(|value| format!("{key} = {}", quote(&value))));
    }

    let mut headers: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for (name, value) in &json.headers {
        headers.entry(name).or_default().push(quote(value));
    }
    for (name, values) in headers {
        let list = values.join(", ");
        let value = if values.len() == 1 { list } else { format!("[{list}]") };
        let key = if has_invisible(name) { quote(name) } else { name.to_toml_key() };
        lines.push(format!("headers.{key} = {value}"));
    }

    lines.join("\n") + END
}

/// Formats a TOML string. Never uses a multi-line string, because Git and editors may change a
/// file's line endings, and with them the message.
fn quote(text: &str) -> String {
    let builder = TomlStringBuilder::new(text);
    if has_invisible(text) {
        return escape_invisible(&builder.as_basic().to_toml_value()).into_owned();
    }

    let readable = builder.as_basic_pretty().or_else(|| builder.as_literal());
    readable.unwrap_or_else(|| builder.as_basic()).to_toml_value()
}

fn has_invisible(text: &str) -> bool {
    escape_invisible(text) != text
}
