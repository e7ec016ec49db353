//! Values that only their broker understands.

use std::any::Any;
use std::fmt::Debug;
use std::sync::Arc;

/// A broker's own settings, of any type. The host only compares them, to find what a reload
/// changes, and passes them back to the broker.
#[derive(Debug, Clone)]
pub struct Settings(Arc<dyn Value>);

impl Settings {
    /// Wraps a value. Its `Debug` output must not contain secrets.
    pub fn new(value: impl Any + Debug + Eq + Send + Sync) -> Self {
        Self(Arc::new(value))
    }

    /// The value. `None` if it has another type, because it belongs to another broker.
    #[must_use]
    pub fn get<T: Any>(&self) -> Option<&T> {
        (&*self.0 as &dyn Any).downcast_ref()
    }
}

impl Default for Settings {
    fn default() -> Self {
        Self::new(())
    }
}

impl PartialEq for Settings {
    fn eq(&self, other: &Self) -> bool {
        self.0.equals(other)
    }
}

impl Eq for Settings {}

trait Value: Any + Debug + Send + Sync {
    fn equals(&self, other: &Settings) -> bool;
}

impl<T: Any + Debug + Eq + Send + Sync> Value for T {
    fn equals(&self, other: &Settings) -> bool {
        other.get() == Some(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_are_equal_if_type_and_value_are() {
        assert_eq!(Settings::new(1_u8), Settings::new(1_u8));
        assert_ne!(Settings::new(1_u8), Settings::new(2_u8));
        assert_ne!(Settings::new(1_u8), Settings::new(1_u16));
    }
}
