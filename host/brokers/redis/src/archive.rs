//! Keeps the entries that are too large for the host to read.
//!
//! The dead letter of such an entry has no body, and the next trim deletes the acknowledged entry.
//! So the server first copies it to a separate stream, which the dead letter names.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::client::Client;
use crate::scripts::ARCHIVE;
use crate::settings::Stream;
use crate::wire::Limits;

/// How long the status shows a failed copy, unless a later one succeeds.
const SHOWN_FOR: Duration = Duration::from_mins(10);

#[derive(Default)]
pub(crate) struct Archive {
    last_failure: Mutex<Option<(Instant, String)>>,
}

impl Archive {
    /// Copies an entry, and returns the explanation for its dead letter. After `None`, the entry
    /// must not be delivered. It stays pending, and comes again when its lease ends.
    pub(crate) async fn add(&self, client: &Client, stream: &Stream, id: &str) -> Option<String> {
        let (name, limits) = (&stream.name, Limits::of(stream));
        let copy_to = async |copy: String| {
            let mut script = ARCHIVE.key(name);
            script.key(&copy).arg("").arg(id);
            (client.run::<bool>(&script, client.timeouts.publish).await, copy)
        };

        let (result, copy) = match copy_to(format!("{name}:too-large:{id}")).await {
            // In a cluster, a script's keys must have the same hash. Only the braces' content counts.
            (Err(error), _) if error.status.as_deref() == Some("CROSSSLOT") => {
                copy_to(format!("{{{name}}}:too-large:{id}")).await
            }
            other => other,
        };
        match result {
            Ok(exists) => {
                *self.last_failure.lock() = None;
                exists.then(|| {
                    format!(
                        "the entry has more than {limits}; read its copy with `XRANGE {copy} - +`"
                    )
                })
            }
            Err(error) => {
                let problem = format!(
                    "entry {id} of stream {name} has more than {limits}, and stays pending until the host can copy it to {copy}: {}",
                    error.text
                );
                if self.problem().is_none() {
                    tracing::error!(stream = name, problem, "large entry not copied");
                }
                *self.last_failure.lock() = Some((Instant::now(), problem));
                None
            }
        }
    }

    pub(crate) fn problem(&self) -> Option<String> {
        let (at, problem) = self.last_failure.lock().clone()?;
        (at.elapsed() < SHOWN_FOR).then_some(problem)
    }
}
