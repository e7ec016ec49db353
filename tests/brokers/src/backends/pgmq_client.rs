//! Runs the official Python client of pgmq, a message queue in PostgreSQL, so that tests can use
//! queues as other programs do.

use tokio::process::Command;

use crate::Error;
use crate::backend::ServerKind;
use crate::install::{Recipe, Step, install_once};

const NAME: &str = "pgmq-client";

const RECIPE: Recipe = Recipe {
    server: NAME,
    files: &[("requirements.txt", include_str!("../../pgmq/requirements.txt"))],
    steps: &[Step {
        program: "python3",
        package: "python3-pip",
        arguments: &[
            "-m",
            "pip",
            "install",
            "-q",
            "--no-deps",
            "-t",
            ".",
            "-r",
            "requirements.txt",
        ],
    }],
};

pub(super) const KIND: ServerKind = ServerKind {
    name: NAME,
    install: || Box::pin(install_once(&RECIPE)),
    start: || {
        Box::pin(async { Err(Error::Start { server: NAME, detail: "it's a client".into() }) })
    },
};

impl super::Postgres {
    /// Installs pgmq in a database, with the installer of its Python client.
    ///
    /// # Errors
    /// The client can't be installed, or the database already has pgmq's functions.
    pub async fn install_pgmq(url: &str) -> Result<(), Error> {
        run_pgmq_client(url, &format!("pgmq.install_pgmq_from_sql(dsn={url:?})")).await.map(drop)
    }
}

/// Runs Python code, in which `client` is pgmq's official client for this database. Returns what
/// the code prints.
///
/// # Errors
/// The client can't be installed, or the code fails. The error has its traceback.
pub async fn run_pgmq_client(url: &str, code: &str) -> Result<String, Error> {
    let folder = install_once(&RECIPE).await?;
    let program = format!(
        "import json, pgmq\nclient = pgmq.PGMQueue(conn_string={url:?}, init_extension=False)\n\
         {code}\nclient.close()"
    );

    let mut python = Command::new("python3");
    let output = python.args(["-c", &program]).env("PYTHONPATH", &folder).output().await;
    let output = output.map_err(Error::path("running the client in", &folder))?;
    if !output.status.success() {
        let detail = String::from_utf8_lossy(&output.stderr).into_owned();
        return Err(Error::Call { endpoint: url.to_owned(), detail });
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}
