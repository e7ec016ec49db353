//! Starts a local stand-in for Google Cloud, to test handlers that use Google's client libraries.

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use serde_json::{Value, json};

use crate::backend::{RunningServer, ServerKind};
use crate::install::{Recipe, Step, install_once};
use crate::process::ServerCommand;
use crate::server::{Probe, Server};
use crate::{Error, raw};

const NAME: &str = "google";

const RECIPE: Recipe = Recipe {
    server: NAME,
    files: &[
        ("redirect.c", include_str!("../../google/redirect.c")),
        ("requirements.txt", include_str!("../../google/requirements.txt")),
        ("services.py", include_str!("../../google/services.py")),
        ("start.py", include_str!("../../google/start.py")),
    ],
    steps: &[
        Step {
            program: "cc",
            package: "a C compiler",
            arguments: &["-shared", "-fPIC", "-o", "redirect.so", "redirect.c", "-ldl"],
        },
        Step { program: "python3", package: "python3-venv", arguments: &["-m", "venv", "venv"] },
        Step {
            program: "sh",
            package: "a shell",
            arguments: &["-c", "venv/bin/pip install -q -r requirements.txt"],
        },
    ],
};

pub(super) const KIND: ServerKind = ServerKind {
    name: NAME,
    install: || Box::pin(install_once(&RECIPE)),
    start: || {
        Box::pin(async {
            let google = Google::start(&[]).await?;
            Ok(RunningServer { address: google.server.endpoint(), handle: Box::new(google) })
        })
    },
};

/// A stand-in for Google Cloud, under Google's host names. Killed when dropped.
///
/// Storage is an emulator, with `hello` in the object `orders/input.txt`. The host's metadata
/// server, IAM Credentials, BigQuery and Secret Manager are stubs. All APIs need a token from this
/// server, and speak only REST.
#[derive(Debug)]
pub struct Google {
    server: Server,
    installed: PathBuf,
    folder: PathBuf,
}

impl Google {
    /// The project of the host and of all resources.
    pub const PROJECT: &str = "acme-shop";

    /// Installs the server if necessary, starts it, and returns when it answers.
    ///
    /// `emulators` lists further services to forward to, as pairs of a name and the endpoint of a
    /// running emulator. If it includes `pubsub`, the topic `results` is created there.
    ///
    /// # Errors
    /// Python or a C compiler is missing, or the server doesn't start.
    pub async fn start(emulators: &[(&str, String)]) -> Result<Self, Error> {
        let installed = install_once(&RECIPE).await?;
        let mut own_folder = PathBuf::new();
        let mut server = Server::prepare(NAME, Probe::Path("/"), |folder, port| {
            own_folder.clone_from(&folder);
            let mut arguments: Vec<OsString> =
                vec![installed.join("start.py").into(), port.to_string().into()];
            for (service, endpoint) in emulators {
                let address = endpoint.trim_start_matches("http://");
                arguments.push(format!("{service}={address}").into());
            }
            let (program, log) = (installed.join("venv/bin/python"), folder.join("output.log"));
            Ok(ServerCommand { server: NAME, program, arguments, folder, log })
        })?;
        server.start().await?;
        Ok(Self { server, installed, folder: own_folder })
    }

    /// The environment variables that make a host, Python or Node use this server instead of
    /// Google. A program with these variables trusts no other server's certificate, so don't set
    /// them while building a handler.
    #[must_use]
    pub fn variables(&self) -> [(&'static str, String); 9] {
        let authority = self.folder.join("ca.pem").display().to_string();
        [
            ("LD_PRELOAD", self.installed.join("redirect.so").display().to_string()),
            ("GOOGLE_STAND_IN_PORT", self.server.port().to_string()),
            ("GCE_METADATA_HOST", self.server.host()),
            ("GCE_METADATA_IP", self.server.host()),
            ("SSL_CERT_FILE", authority.clone()),
            ("REQUESTS_CA_BUNDLE", authority.clone()),
            ("NODE_EXTRA_CA_CERTS", authority),
            // These keep the user's proxy and credentials out of the test.
            ("NO_PROXY", "127.0.0.1,.googleapis.com".to_owned()),
            ("HOME", self.folder.display().to_string()),
        ]
    }

    /// Chooses how IAM Credentials answers: `up`, `denied` or `down`.
    ///
    /// # Errors
    /// The server doesn't answer.
    pub async fn set_iam(&self, state: &str) -> Result<(), Error> {
        self.control("POST", "settings", json!({ "iam": state })).await.map(drop)
    }

    /// Sets how long new tokens for impersonated accounts last.
    ///
    /// # Errors
    /// The server doesn't answer.
    pub async fn set_token_lifetime(&self, lifetime: Duration) -> Result<(), Error> {
        self.control("POST", "settings", json!({ "lifetime": lifetime.as_secs() })).await.map(drop)
    }

    /// Returns the requests to the APIs since the last call. Each has `method`, `host`, `path`,
    /// `query`, `headers`, `body`, the `account` of its token, and the `status` of its answer.
    ///
    /// # Errors
    /// The server doesn't answer.
    pub async fn take_requests(&self) -> Result<Vec<Value>, Error> {
        let requests = self.control("DELETE", "requests", Value::Null).await?;
        Ok(requests.as_array().cloned().unwrap_or_default())
    }

    /// Sends a request to the server's control API. That API has the same form as Pub/Sub's REST
    /// API, so `raw::pubsub` can call it.
    async fn control(&self, method: &str, path: &str, input: Value) -> Result<Value, Error> {
        Ok(raw::pubsub(&self.server.endpoint(), method, path, &input).await?.body)
    }
}
