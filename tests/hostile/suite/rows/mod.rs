//! All attacks, in one module for each kind.

mod answers;
mod batches;
pub(crate) mod credentials;
mod deploy;
mod effects;
mod isolation;
mod last_call;
mod network;
mod resources;
mod tcp;

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};

use crate::row::{Component, Expected, Row, body};

/// All rows, in the order of the table.
pub(crate) fn all() -> Vec<Row> {
    [
        resources::rows(),
        answers::rows(),
        batches::rows(),
        last_call::rows(),
        isolation::rows(),
        network::rows(),
        tcp::rows(),
        credentials::rows(),
        effects::rows(),
        deploy::rows(),
    ]
    .into_iter()
    .flatten()
    .collect()
}

pub(crate) fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// A row for the guest in `guests/testing/hostile`. The message's body tells it how to misbehave.
pub(crate) fn hostile(
    name: &'static str,
    description: &'static str,
    command: &'static str,
    expected: Expected,
) -> Row {
    Row::new(name, description, || built("hostile"), expected).with_message(move || body(command))
}

/// A component that `cargo xtask guests` built.
pub(crate) fn built(name: &str) -> Result<Vec<Component>> {
    let path = root().join("guests/target/wasm32-wasip2/release").join(format!("{name}.wasm"));
    ensure!(path.exists(), "{} is missing; build the guests: cargo xtask guests", path.display());
    Ok(vec![Component::Built(path)])
}

/// A handler from `guests/testing/hostile/wat/handlers`, inserted into `handler.wat`.
pub(crate) fn handler(name: &str) -> Result<Vec<Component>> {
    from_wat(&wrap_in_handler(&read_wat(&format!("handlers/{name}"))?)?)
}

/// A complete component from `guests/testing/hostile/wat`.
pub(crate) fn component(name: &str) -> Result<Vec<Component>> {
    from_wat(&read_wat(name)?)
}

pub(crate) fn read_wat(name: &str) -> Result<String> {
    let path = root().join("guests/testing/hostile/wat").join(name).with_extension("wat");
    std::fs::read_to_string(&path).with_context(|| path.display().to_string())
}

/// Inserts fields into the component that all handlers share.
pub(crate) fn wrap_in_handler(fields: &str) -> Result<String> {
    Ok(read_wat("handler")?.replace(";; FIELDS", fields))
}

pub(crate) fn from_wat(text: &str) -> Result<Vec<Component>> {
    Ok(vec![Component::Generated(wat::parse_str(text)?)])
}
