//! Waits while the system has no more threads or open files for the host.

use std::fs::File;
use std::future::ready;
use std::io;
use std::time::Duration;

use pumphouse_contract::isolation::Shortage;
use pumphouse_protocol::common::ThreadError;
use rustix::io::Errno;
use tokio::time::sleep;

use super::tenant::TenantBudget;

const RETRY_INTERVAL: Duration = Duration::from_millis(200);
/// The number of files that work must be able to open before it starts. It is enough to load a
/// component, or to prepare its compilation.
const SPARE_FILES: usize = 6;

/// What the system has run out of, if that caused the error.
pub(crate) fn shortage_in(error: &io::Error) -> Option<Shortage> {
    if let Some(ThreadError(_, cause)) = error.get_ref().and_then(|it| it.downcast_ref()) {
        return shortage_in(cause).or(Some(Shortage::Threads));
    }
    match Errno::from_io_error(error)? {
        Errno::AGAIN => Some(Shortage::Threads),
        Errno::MFILE | Errno::NFILE => Some(Shortage::OpenFiles),
        Errno::NOMEM => Some(Shortage::Memory),
        _ => None,
    }
}

impl TenantBudget {
    /// Repeats an attempt as long as it fails for lack of a resource. `cause` says whether an error
    /// shows such a shortage. Waiting attempts form one line for all tenants, and only the first
    /// retries.
    pub(crate) async fn retry_while_short<T, E, F: Future<Output = Result<T, E>>>(
        &self,
        attempt: impl Fn() -> F,
        cause: impl Fn(&E) -> Option<Shortage>,
    ) -> Result<T, E> {
        // If other work is waiting already, join the line before the first attempt. Otherwise this
        // attempt could take the resource that the others have waited for.
        let mut shortage = [Shortage::Threads, Shortage::OpenFiles]
            .into_iter()
            .find(|it| self.shared.is_short_of(*it));
        let mut place_in_line = None;

        loop {
            if let Some(shortage) = shortage
                && place_in_line.is_none()
            {
                place_in_line =
                    Some((self.register_wait(shortage), self.shared.shortage_line.lock().await));
            }

            let result = attempt().await;
            shortage = result.as_ref().err().and_then(&cause);
            if shortage.is_none() {
                return result;
            }
            sleep(RETRY_INTERVAL).await;
        }
    }

    /// Waits until the host can open a few more files. Call this before work that opens some.
    pub(crate) async fn wait_for_open_files(&self) {
        let open = || {
            (0..SPARE_FILES)
                .map(|_| File::open("/dev/null"))
                .collect::<io::Result<Vec<_>>>()
                .map(drop)
        };
        if open().is_err() {
            let _ = self.retry_while_short(|| ready(open()), shortage_in).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::Cell;
    use std::pin::pin;
    use tokio::time::timeout;

    #[tokio::test(start_paused = true)]
    async fn only_a_shortage_is_retried_and_shown() {
        let budget = TenantBudget::with_memory(1 << 30);
        let error = Cell::new(Errno::MFILE);
        let attempt = || ready(Err::<(), io::Error>(error.get().into()));
        let mut work = pin!(budget.retry_while_short(attempt, shortage_in));

        assert!(timeout(RETRY_INTERVAL * 10, &mut work).await.is_err());
        assert_eq!(budget.waits_for(), Some(Shortage::OpenFiles));

        error.set(Errno::NOENT);
        assert!(work.await.is_err());
        assert_eq!(budget.waits_for(), None);
    }
}
