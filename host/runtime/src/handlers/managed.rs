//! A configured handler, with the task that keeps its code up to date.

use std::sync::Arc;

use pumphouse_sandbox::LoadedHandler;
use tokio_util::task::AbortOnDropHandle;

use super::activator::Activator;
use super::uploads::UploadFollower;

/// A handler of the active configuration. A reload replaces this value if the handler's
/// configuration changes. Dropping the value ends its task.
pub(crate) struct ManagedHandler {
    pub(crate) loaded: Arc<LoadedHandler>,
    pub(crate) activator: Arc<Activator>,
    /// `None` if the handler takes no uploads: it runs a `component` file, or the program that
    /// embeds the host has loaded it.
    pub(crate) uploads: Option<Arc<UploadFollower>>,
    /// The task that follows the handler's file or history. `None` if the program that embeds the
    /// host has loaded the handler. The host then changes neither the handler's code nor its
    /// values.
    pub(super) task: Option<AbortOnDropHandle<Option<()>>>,
}

impl ManagedHandler {
    /// Applies this host's copy of the tenants' data. New code is loaded in the background.
    pub(crate) fn update(&self) {
        if self.task.is_some() {
            self.activator.update_values();
        }
        if let Some(uploads) = &self.uploads {
            uploads.update();
        }
    }

    /// Applies changes in the files of the operator's secrets and settings. Blocks.
    pub(crate) fn reread_files(&self) {
        if self.task.is_some() {
            self.activator.reread_files();
        }
    }

    pub(crate) fn has_canary(&self) -> bool {
        self.uploads.as_ref().is_some_and(|uploads| uploads.canary_status().is_some())
    }

    /// Whether the store has answered that the handler has no version.
    pub(crate) fn is_undeployed(&self) -> bool {
        self.uploads.as_ref().is_some_and(|uploads| uploads.is_undeployed())
    }

    /// Whether the handler has no version yet, but should get one soon: a version is being
    /// compiled, or loading hasn't failed so far.
    pub(crate) fn is_loading(&self) -> bool {
        let status = self.loaded.status();
        status.digest.is_empty()
            && (status.compiling.is_some() || status.problem.is_none())
            && !self.is_undeployed()
    }

    /// Stops updating the handler, and removes it from the sandbox's list. The handler can still be
    /// called.
    pub(crate) fn unload(&self) {
        if let Some(task) = &self.task {
            task.abort();
        }
        self.loaded.unload();
    }
}
