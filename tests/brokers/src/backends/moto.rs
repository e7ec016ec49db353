//! Installs and starts moto, an emulator of many AWS services, for tests.

use std::path::PathBuf;
use std::process::Command;

use serde_json::Value;

use crate::Error;
use crate::backend::{RunningServer, ServerKind};
use crate::install::{Recipe, Step, install_once};
use crate::process::ServerCommand;
use crate::server::{Probe, Server};

const NAME: &str = "moto";

const RECIPE: Recipe = Recipe {
    server: NAME,
    files: &[
        ("requirements.txt", include_str!("../../moto/requirements.txt")),
        ("start.py", include_str!("../../moto/start.py")),
    ],
    steps: &[
        Step { program: "python3", package: "python3-venv", arguments: &["-m", "venv", "venv"] },
        Step {
            program: "sh",
            package: "a shell",
            // `--no-compile`, because compiling all modules in advance takes longer than the tests.
            arguments: &[
                "-c",
                "venv/bin/pip install -q --no-compile --no-deps -r requirements.txt",
            ],
        },
    ],
};

pub(super) const KIND: ServerKind = ServerKind {
    name: NAME,
    install: || Box::pin(Moto::install()),
    start: || {
        Box::pin(async {
            let server = Moto::start().await?;
            Ok(RunningServer { address: server.endpoint(), handle: Box::new(server) })
        })
    },
};

/// A running moto server: S3, DynamoDB, STS and other services of AWS on one endpoint, in memory.
/// It checks signatures and policies. Killed when dropped.
///
/// It also serves [httpbin](https://httpbin.org) under `/httpbin`.
#[derive(Debug)]
pub struct Moto {
    server: Server,
    python: PathBuf,
    folder: PathBuf,
    /// The content of `server.json`, which the server writes.
    info: Value,
}

impl Moto {
    /// Installs moto and httpbin if necessary, and returns their folder.
    ///
    /// # Errors
    /// Python is missing, pip fails, or the folder can't be written.
    pub async fn install() -> Result<PathBuf, Error> {
        install_once(&RECIPE).await
    }

    /// Installs the server if necessary, starts it, and returns when it answers.
    ///
    /// # Errors
    /// Python is missing, or the server doesn't start.
    pub async fn start() -> Result<Self, Error> {
        let installed = Self::install().await?;
        let python = installed.join("venv/bin/python");
        let mut own_folder = PathBuf::new();
        let mut server = Server::prepare(NAME, Probe::Path("/httpbin/get"), |folder, port| {
            own_folder.clone_from(&folder);
            Ok(ServerCommand {
                server: NAME,
                program: python.clone(),
                // `-E` makes Python ignore PYTHONDONTWRITEBYTECODE. If that variable applied, each
                // start would compile moto again.
                arguments: vec![
                    "-E".into(),
                    installed.join("start.py").into(),
                    port.to_string().into(),
                ],
                log: folder.join("output.log"),
                folder,
            })
        })?;
        server.start().await?;

        let path = own_folder.join("server.json");
        let text = std::fs::read(&path).map_err(Error::path("reading", &path))?;
        let info = serde_json::from_slice(&text)
            .map_err(|error| Error::Start { server: NAME, detail: error.to_string() })?;
        Ok(Self { server, python, folder: own_folder, info })
    }

    /// `http://127.0.0.1:PORT`
    #[must_use]
    pub fn endpoint(&self) -> String {
        self.server.endpoint()
    }

    /// `https://127.0.0.1:PORT`, with a certificate from [`Moto::ca_file`].
    #[must_use]
    pub fn tls_endpoint(&self) -> String {
        format!("https://127.0.0.1:{}", self.info.get("https_port").unwrap_or(&Value::Null))
    }

    /// The certificate authority of the HTTPS endpoint, as PEM.
    #[must_use]
    pub fn ca_file(&self) -> PathBuf {
        self.folder.join("ca.pem")
    }

    /// The variables with which AWS's SDKs use this server as an administrator, without TLS.
    #[must_use]
    pub fn variables(&self) -> [(&'static str, String); 5] {
        let text = |key| self.info.get(key).and_then(Value::as_str).unwrap_or_default().to_owned();
        [
            ("AWS_ENDPOINT_URL", self.endpoint()),
            ("AWS_REGION", "us-east-1".to_owned()),
            ("AWS_DEFAULT_REGION", "us-east-1".to_owned()),
            ("AWS_ACCESS_KEY_ID", text("key_id")),
            ("AWS_SECRET_ACCESS_KEY", text("secret_key")),
        ]
    }

    /// Creates a role that the administrator may assume, but only for handlers of this tenant.
    /// Blocks.
    ///
    /// # Errors
    /// The server refuses, for example because the role exists.
    pub fn create_role(&self, name: &str, tenant: &str) -> Result<(), Error> {
        let statement = serde_json::json!({
            "Effect": "Allow",
            "Principal": { "AWS": "arn:aws:iam::123456789012:user/admin" },
            "Action": "sts:AssumeRole",
            "Condition": { "StringEquals": { "sts:ExternalId": format!("pumphouse:{tenant}") } },
        });
        let policy = serde_json::json!({ "Version": "2012-10-17", "Statement": [statement] });
        let arguments = format!("RoleName='{name}', AssumeRolePolicyDocument='{policy}'");
        self.boto3(&format!("boto3.client('iam').create_role({arguments})")).map(drop)
    }

    /// Runs Python code with `boto3` imported and an administrator's credentials. Blocks until it
    /// ends, and returns what it printed.
    ///
    /// # Errors
    /// The code fails. The error has its traceback.
    pub fn boto3(&self, code: &str) -> Result<String, Error> {
        let mut python = Command::new(&self.python);
        python.arg("-c").arg(format!("import boto3\n{code}")).env_clear().envs(self.variables());
        let output = python.output().map_err(Error::path("running", &self.python))?;
        if !output.status.success() {
            let detail = String::from_utf8_lossy(&output.stderr).into_owned();
            return Err(Error::Call { endpoint: self.endpoint(), detail });
        }
        Ok(String::from_utf8_lossy(&output.stdout).trim_end().to_owned())
    }
}
