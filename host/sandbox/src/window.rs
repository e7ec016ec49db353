//! Limits the number of unfinished calls of a tenant. At the limit, its subscriptions receive no more messages (C-18).
//! Contains only logic.
//!
//! The limit grows while calls end in time, and shrinks when one has to wait too long. A tenant whose calls compute
//! endlessly therefore receives few messages in advance, and one with short calls soon has no limit.

/// The minimum limit, for each call that may compute.
const LEAST: usize = 2;
/// A limit that would exceed this is lifted.
const OPEN: usize = 64;

#[derive(Debug)]
pub(crate) struct Window {
    /// `None` means that there is no limit.
    size: Option<usize>,
    /// Calls that ended in time since the limit changed.
    in_time: usize,
    /// Whether the limit was set because a call had to wait too long, and not because the tenant is new.
    slowed: bool,
}

impl Window {
    /// Creates the limit for a tenant without calls.
    pub(crate) fn new(max_running: usize) -> Self {
        Self { size: Some(least(max_running)), in_time: 0, slowed: false }
    }

    /// The maximum number of unfinished calls. `None` if there is no limit.
    pub(crate) fn size(&self) -> Option<usize> {
        self.size
    }

    /// Counts a call that ended in time. The limit doubles after as many of them as it allows calls.
    pub(crate) fn in_time(&mut self) {
        let Some(size) = self.size else { return };
        self.in_time += 1;
        if self.in_time >= size {
            let doubled = size.saturating_mul(2);
            self.in_time = 0;
            self.size = (doubled <= OPEN.max(size)).then_some(doubled);
        }
    }

    /// Adapts to a new maximum number of computing calls. Keeps a limit that was set after a late call, because that
    /// reflects the real load.
    pub(crate) fn resize(&mut self, max_running: usize) {
        if self.size.is_some() && !self.slowed {
            *self = Self::new(max_running);
        }
    }

    /// Resets the limit to its minimum, because a call had to wait too long.
    pub(crate) fn late(&mut self, max_running: usize) {
        *self = Self { slowed: true, ..Self::new(max_running) };
    }

    pub(crate) fn is_slowed(&self) -> bool {
        self.slowed && self.size.is_some()
    }
}

fn least(max_running: usize) -> usize {
    max_running.max(1).saturating_mul(LEAST)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(mut window: Window, in_time: usize) -> Window {
        (0..in_time).for_each(|_| window.in_time());
        window
    }

    #[test]
    fn it_opens_with_calls_that_end_in_time_and_closes_at_once() {
        for (in_time, size) in
            [(0, Some(8)), (7, Some(8)), (8, Some(16)), (24, Some(32)), (56, Some(64)), (120, None)]
        {
            assert_eq!(after(Window::new(4), in_time).size(), size, "{in_time}");
        }
        let mut open = after(Window::new(4), 1_000);
        assert!(!open.is_slowed());
        open.late(4);
        assert_eq!((open.size(), open.is_slowed()), (Some(8), true));
    }

    #[test]
    fn it_is_never_smaller_than_what_may_compute_nor_closed_for_good() {
        for max_running in [0, 1, 4, 100, usize::MAX] {
            let window = Window::new(max_running);
            assert!(window.size() >= Some(max_running.max(1)), "{max_running}");
        }
        assert_eq!(after(Window::new(100), 200).size(), None);
    }
}
