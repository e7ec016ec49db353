//! Drops unused components on a background thread, because unmapping one takes longer than most calls.

use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread;

use wasmtime::component::Component;

use crate::errors::SandboxError;
use crate::worker::LOW_PRIORITY;

const NAME: &str = "pumphouse-drop";

/// Maximum number of waiting components. If the queue is full, the caller drops the component itself. This limits the
/// memory that unused components occupy.
const MOST_WAITING: usize = 256;

/// The queue of the background thread, which ends when the last clone is dropped.
#[derive(Debug, Clone)]
pub(crate) struct Graves(SyncSender<Component>);

impl Graves {
    pub(crate) fn dig() -> Result<Self, SandboxError> {
        let (sender, dropped) = sync_channel::<Component>(MOST_WAITING);
        thread::Builder::new()
            .name(NAME.to_owned())
            .spawn(move || {
                // If this fails, the thread works at normal priority.
                let _ = rustix::process::setpriority_process(None, LOW_PRIORITY);
                dropped.into_iter().for_each(drop);
            })
            .map_err(|error| SandboxError::Thread(NAME, error))?;
        Ok(Self(sender))
    }

    /// Drops a component on the background thread.
    pub(crate) fn bury(&self, component: Component) {
        // If the queue is full, `try_send` returns the component and it is dropped here.
        drop(self.0.try_send(component));
    }
}
