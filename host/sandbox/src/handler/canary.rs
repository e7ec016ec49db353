//! A handler's second version, which gets a share of the messages.

use std::fmt;
use std::sync::Arc;

use arc_swap::ArcSwapOption;
use parking_lot::Mutex;
use pumphouse_contract::canary::CanaryRecorder;
use pumphouse_contract::ports::RunningCanary;

use super::component::LazyComponent;
use super::version::LoadedVersion;
use crate::errors::ComponentError;
use crate::settings::HandlerSpec;

/// A handler's canary, if it has one. Change it only with the handler's grants locked, so that it
/// misses no new ones.
#[derive(Default)]
pub(super) struct CanarySlot {
    active: ArcSwapOption<RunningCanary>,
    component: Mutex<Option<Arc<LazyComponent>>>,
}

impl CanarySlot {
    pub(super) fn get(&self) -> Option<Arc<RunningCanary>> {
        self.active.load_full()
    }

    /// Gives the canary new secrets and settings.
    pub(super) fn set_spec(&self, spec: &Arc<HandlerSpec>) -> Result<(), ComponentError> {
        let component = self.component.lock().clone();
        match component.zip(self.get()) {
            Some((component, old)) => self.set(component, spec, old.percent, old.recorder.clone()),
            None => Ok(()),
        }
    }

    pub(super) fn clear(&self) {
        self.active.store(None);
        *self.component.lock() = None;
    }

    pub(super) fn set(
        &self,
        component: Arc<LazyComponent>,
        spec: &Arc<HandlerSpec>,
        percent: u8,
        recorder: Arc<CanaryRecorder>,
    ) -> Result<(), ComponentError> {
        let version = LoadedVersion::new(component.clone(), spec)?;
        self.active.store(Some(Arc::new(RunningCanary { version, percent, recorder })));
        *self.component.lock() = Some(component);
        Ok(())
    }
}

impl fmt::Debug for CanarySlot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let canary = self.get();
        f.debug_tuple("CanarySlot").field(&canary.as_ref().map(|it| it.version.digest())).finish()
    }
}
