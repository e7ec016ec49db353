//! Starts Google's emulator of Firestore for tests.

use std::ffi::OsString;

use super::pubsub::sdk::sdks;
use crate::process::ServerCommand;
use crate::server::{Probe, Server};
use crate::{Error, install};

const NAME: &str = "firestore";
const JAR: &str = "platform/cloud-firestore-emulator/cloud-firestore-emulator.jar";
const MAIN_CLASS: &str = "com.google.cloud.datastore.emulator.firestore.CloudFirestore";

/// A running emulator of Google Firestore, in memory. Killed when dropped.
#[derive(Debug)]
pub struct FirestoreEmulator {
    server: Server,
}

impl FirestoreEmulator {
    /// Finds the emulator in Google's SDK, starts it, and returns when it answers.
    ///
    /// # Errors
    /// The emulator or Java is missing, or the emulator doesn't start.
    pub async fn start() -> Result<Self, Error> {
        let program = install::java(NAME)?;
        let Some(jar) = sdks().map(|sdk| sdk.join(JAR)).find(|jar| jar.is_file()) else {
            let detail = "it is missing; run `gcloud components install cloud-firestore-emulator`";
            return Err(Error::Start { server: NAME, detail: detail.to_owned() });
        };

        let mut server = Server::prepare(NAME, Probe::Path("/"), |folder, port| {
            let mut arguments = Vec::from(install::JVM_OPTIONS.map(OsString::from));
            arguments.extend([OsString::from("-cp"), jar.into()]);
            arguments.extend([MAIN_CLASS, "start", "--host=127.0.0.1"].map(OsString::from));
            arguments.push(format!("--port={port}").into());
            let log = folder.join("output.log");
            Ok(ServerCommand { server: NAME, program, arguments, folder, log })
        })?;
        server.start().await?;
        Ok(Self { server })
    }

    /// `http://127.0.0.1:PORT`
    #[must_use]
    pub fn endpoint(&self) -> String {
        self.server.endpoint()
    }
}
