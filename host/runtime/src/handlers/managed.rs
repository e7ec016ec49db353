//! A configured handler, with the task that keeps its code up to date.

use std::sync::Arc;

use pumphouse_sandbox::LoadedHandler;
use tokio_util::task::AbortOnDropHandle;

use super::activator::Activator;
use super::uploads::UploadFollower;

/// A reload replaces it if its configuration changes. Dropping it ends its task.
pub(crate) struct ManagedHandler {
    pub(crate) loaded: Arc<LoadedHandler>,
    pub(crate) activator: Arc<Activator>,
    /// `None` if the handler runs a file.
    pub(crate) uploads: Option<Arc<UploadFollower>>,
    /// Follows the file or the history. `None` if the program that embeds the host has loaded the
    /// handler. The host then changes neither its code nor its values.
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

    /// Whether the store has answered that the handler has no version.
    pub(crate) fn is_undeployed(&self) -> bool {
        self.uploads.as_ref().is_some_and(|uploads| uploads.is_undeployed())
    }

    /// Whether the handler's first version is on its way: it is being compiled, or hasn't failed.
    pub(crate) fn is_loading(&self) -> bool {
        let status = self.loaded.status();
        status.digest.is_empty()
            && (status.compiling.is_some() || status.problem.is_none())
            && !self.is_undeployed()
    }

    /// Stops changing and listing the handler. It can still be called.
    pub(crate) fn unload(&self) {
        if let Some(task) = &self.task {
            task.abort();
        }
        self.loaded.unload();
    }
}
