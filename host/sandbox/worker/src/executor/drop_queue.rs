//! Drops components in the background.

use std::sync::mpsc::{SyncSender, sync_channel};

use pumphouse_protocol::common::{ThreadError, lower_thread_priority, spawn_thread};
use wasmtime::component::Component;

/// Limits the memory of components that wait to be dropped.
const DROP_QUEUE_CAPACITY: usize = 256;

/// Drops unused components on a background thread, because unmapping one takes longer than most
/// calls. The thread ends when the last clone is dropped.
#[derive(Clone)]
pub(crate) struct DropQueue(SyncSender<Component>);

impl DropQueue {
    pub(crate) fn spawn() -> Result<Self, ThreadError> {
        let (sender, receiver) = sync_channel(DROP_QUEUE_CAPACITY);
        spawn_thread("pumphouse-drop", move || {
            lower_thread_priority();
            receiver.into_iter().for_each(drop);
        })?;
        Ok(Self(sender))
    }

    /// Queues a component to be dropped. If the queue is full, drops it on this thread.
    pub(crate) fn push(&self, component: Component) {
        drop(self.0.try_send(component));
    }
}
