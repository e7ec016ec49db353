//! Lends handlers to one test after another, because loading a large component takes longer than
//! most tests.

use std::ops::Deref;
use std::sync::{Arc, Mutex};

use pumphouse_sandbox::{Grants, HandlerSpec, InstancePolicy, LoadedHandler};

use crate::common;

/// The name of a handler, and how it uses instances.
type Key = (String, Option<InstancePolicy>);

static UNUSED: Mutex<Vec<(Key, Arc<LoadedHandler>)>> = Mutex::new(Vec::new());

/// A handler that no other test is using. It starts with a new version, which has no instances.
pub(crate) struct BorrowedHandler {
    key: Key,
    handler: Arc<LoadedHandler>,
}

impl BorrowedHandler {
    /// Handlers with the same name must have the same component and limits.
    pub(crate) async fn load(spec: HandlerSpec) -> Self {
        let key = (spec.name.clone(), spec.instances);
        let handler = match take_unused(&key) {
            Some(handler) => {
                handler.switch(None, spec.grants).unwrap();
                assert_eq!(handler.status().problem, None);
                handler
            }
            None => common::shared().load(spec).await.unwrap(),
        };
        Self { key, handler }
    }
}

fn take_unused(key: &Key) -> Option<Arc<LoadedHandler>> {
    let mut unused = UNUSED.lock().unwrap();
    let index = unused.iter().position(|(other, _)| other == key)?;
    Some(unused.swap_remove(index).1)
}

impl Deref for BorrowedHandler {
    type Target = LoadedHandler;

    fn deref(&self) -> &LoadedHandler {
        &self.handler
    }
}

impl Drop for BorrowedHandler {
    fn drop(&mut self) {
        // The next test must get a new version, and only a change of the grants creates one. So
        // switch to grants that no test has.
        let blocked_by = Some("no test is using it".to_owned());
        self.handler.switch(None, Grants { blocked_by, ..Grants::default() }).unwrap();
        UNUSED.lock().unwrap().push((self.key.clone(), self.handler.clone()));
    }
}
