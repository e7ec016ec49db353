//! Installs the real Node.js and Python, so that tests can compare their behaviour with that of
//! handlers.

use std::path::PathBuf;

use crate::Error;
use crate::install::{FROM_CONDA_FORGE, Recipe, install_once};

const NODE: Recipe = Recipe {
    server: "node",
    files: &[("packages.txt", include_str!("../../node/packages.txt"))],
    steps: FROM_CONDA_FORGE,
};

const CPYTHON: Recipe = Recipe {
    server: "cpython",
    files: &[("packages.txt", include_str!("../../cpython/packages.txt"))],
    steps: FROM_CONDA_FORGE,
};

/// Installs Node 22 if necessary, and returns the path of `node`.
///
/// # Errors
/// It can't be installed.
pub async fn install_node() -> Result<PathBuf, Error> {
    Ok(install_once(&NODE).await?.join("server/bin/node"))
}

/// Installs the handlers' version of Python if necessary, and returns the path of `python3`.
///
/// # Errors
/// It can't be installed.
pub async fn install_cpython() -> Result<PathBuf, Error> {
    Ok(install_once(&CPYTHON).await?.join("server/bin/python3"))
}
