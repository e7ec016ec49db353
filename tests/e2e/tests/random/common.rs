//! Small helpers.

use std::fs;
use std::path::Path;
use std::sync::LazyLock;
use std::time::{Duration, Instant};

use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use tokio::runtime::Runtime;

/// Enough time for any lease to end and for any client to reconnect, on a busy machine.
pub(crate) const RECOVERY_TIMEOUT: Duration = Duration::from_secs(180);

/// Waits for a future of a test server or proxy. Their tasks run until the process ends.
pub(crate) fn block_on<F: Future>(future: F) -> F::Output {
    static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| Runtime::new().unwrap());
    RUNTIME.block_on(future)
}

pub(crate) fn one_of<T: Copy>(random: &mut StdRng, options: &[T]) -> T {
    *options.choose(random).unwrap()
}

pub(crate) fn sleep_ms(milliseconds: u64) {
    std::thread::sleep(Duration::from_millis(milliseconds));
}

/// Waits until `condition` holds. Returns false if the time is over first.
pub(crate) fn happens_within(limit: Duration, mut condition: impl FnMut() -> bool) -> bool {
    let began = Instant::now();
    while !condition() {
        if began.elapsed() > limit {
            return false;
        }
        // The first checks come quickly, but a long wait must not keep a processor busy.
        sleep_ms((began.elapsed().as_millis() as u64 / 4).clamp(10, 500));
    }
    true
}

pub(crate) fn write_atomically(path: &Path, contents: impl AsRef<[u8]>) {
    let new = path.with_extension("new");
    fs::write(&new, contents).unwrap();
    fs::rename(new, path).unwrap();
}
