//! Counts a tenant's calls, and decides whether its subscriptions may receive more messages (C-18).

use std::num::NonZeroUsize;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};
use std::sync::{Mutex, MutexGuard, PoisonError};

use tokio::sync::Notify;

use crate::window::Window;

/// The unfinished calls of one tenant.
#[derive(Debug)]
pub(crate) struct Demand {
    /// Calls that have started and not ended, including those that wait.
    under_way: AtomicUsize,
    /// Those of them that wait in a host call and need no processor.
    pending: AtomicUsize,
    window: Mutex<Window>,
    /// Whether the window has a limit. Lets calls skip the lock if there is none.
    bounded: AtomicBool,
    room: Notify,
}

/// Whether a call shows that its tenant has enough processor time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Pace {
    /// It hardly waited and wasn't aborted.
    InTime,
    /// It doesn't tell.
    Neither,
}

enum Room {
    Open,
    For(NonZeroUsize),
    Full,
}

impl Demand {
    pub(crate) fn new(max_running: usize) -> Self {
        Self {
            under_way: AtomicUsize::new(0),
            pending: AtomicUsize::new(0),
            window: Mutex::new(Window::new(max_running)),
            bounded: AtomicBool::new(true),
            room: Notify::new(),
        }
    }

    pub(crate) fn begin(&self) {
        self.under_way.fetch_add(1, SeqCst);
    }

    pub(crate) fn end(&self, pace: Pace) {
        self.under_way.fetch_sub(1, SeqCst);
        if !self.bounded.load(SeqCst) {
            return;
        }
        if pace == Pace::InTime {
            self.change(Window::in_time);
        }
        self.room.notify_waiters();
    }

    /// Counts a call that starts waiting in a host call.
    pub(crate) fn pend(&self) {
        self.pending.fetch_add(1, SeqCst);
        if self.bounded.load(SeqCst) {
            self.room.notify_waiters();
        }
    }

    /// Counts a call that returns from a host call.
    pub(crate) fn resume(&self) {
        self.pending.fetch_sub(1, SeqCst);
    }

    /// Limits the tenant's calls after one had to wait too long.
    pub(crate) fn late(&self, max_running: usize) {
        self.change(|window| window.late(max_running));
    }

    /// Adapts to a new maximum number of computing calls.
    pub(crate) fn resize(&self, max_running: usize) {
        self.change(|window| window.resize(max_running));
        self.room.notify_waiters();
    }

    /// Whether there is a limit because a call had to wait too long.
    pub(crate) fn is_slowed(&self) -> bool {
        self.window().is_slowed()
    }

    /// Waits until the tenant may start more calls, and returns how many. `None` means that there is no limit.
    pub(crate) async fn wait_for_room(&self) -> Option<NonZeroUsize> {
        loop {
            let mut changed = pin!(self.room.notified());
            // Register before checking, so that no change is missed.
            changed.as_mut().enable();
            match self.room() {
                Room::Open => return None,
                Room::For(calls) => return Some(calls),
                Room::Full => changed.await,
            }
        }
    }

    fn room(&self) -> Room {
        if !self.bounded.load(SeqCst) {
            return Room::Open;
        }
        let Some(size) = self.window().size() else { return Room::Open };
        let wanting = self.under_way.load(SeqCst).saturating_sub(self.pending.load(SeqCst));
        NonZeroUsize::new(size.saturating_sub(wanting)).map_or(Room::Full, Room::For)
    }

    fn change(&self, change: impl FnOnce(&mut Window)) {
        let mut window = self.window();
        change(&mut window);
        self.bounded.store(window.size().is_some(), SeqCst);
    }

    fn window(&self) -> MutexGuard<'_, Window> {
        self.window.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;
    use std::time::Duration;

    async fn opens(demand: &Demand) -> bool {
        tokio::time::timeout(Duration::from_millis(20), demand.wait_for_room()).await.is_ok()
    }

    #[tokio::test]
    async fn there_is_room_until_the_window_is_full_and_again_when_a_call_ends_or_pends() {
        let demand = Demand::new(1);
        assert_eq!(demand.wait_for_room().await, NonZeroUsize::new(2));
        demand.begin();
        assert_eq!(demand.wait_for_room().await, NonZeroUsize::new(1));
        demand.begin();
        assert!(!opens(&demand).await);
        demand.pend();
        assert!(opens(&demand).await);
        demand.resume();
        assert!(!opens(&demand).await);
        demand.end(Pace::Neither);
        assert_eq!(demand.wait_for_room().await, NonZeroUsize::new(1));
    }

    #[tokio::test]
    async fn who_waits_is_woken_by_the_end_of_a_call() {
        let demand = Arc::new(Demand::new(1));
        (0..2).for_each(|_| demand.begin());
        let waiting = tokio::spawn({
            let demand = demand.clone();
            async move { demand.wait_for_room().await }
        });
        tokio::time::sleep(Duration::from_millis(20)).await;
        assert!(!waiting.is_finished());
        demand.end(Pace::Neither);
        let room = tokio::time::timeout(Duration::from_secs(10), waiting).await.unwrap().unwrap();
        assert_eq!(room, NonZeroUsize::new(1));
    }

    #[tokio::test]
    async fn calls_that_end_in_time_lift_the_bound_and_a_late_one_brings_it_back() {
        let demand = Demand::new(1);
        for _ in 0..1_000 {
            demand.begin();
            demand.end(Pace::InTime);
        }
        assert_eq!(demand.wait_for_room().await, None);
        demand.late(1);
        assert_eq!(demand.wait_for_room().await, NonZeroUsize::new(2));
    }
}
