//! Limits the memory of a process and its children, like a container. See cgroups(7).

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::{Duration, Instant};
use std::{fs, process, thread};

use crate::TIMEOUT;

/// A cgroup without swap. It is removed on drop.
pub struct Cgroup {
    folder: PathBuf,
    is_v1: bool,
}

impl Cgroup {
    /// Whether [`Self::create`] can work. It needs root.
    #[must_use]
    pub fn is_available() -> bool {
        crate::is_root() && find_parent().is_some()
    }

    /// Creates a cgroup with this limit.
    #[must_use]
    pub fn create(max_bytes: u64) -> Self {
        static CREATED: AtomicUsize = AtomicUsize::new(0);
        let (parent, is_v1) = find_parent().expect("this test needs Linux's memory cgroups");
        let folder = parent.join(format!(
            "pumphouse-test-{}-{}",
            process::id(),
            CREATED.fetch_add(1, Relaxed)
        ));
        if let Err(error) = fs::create_dir(&folder) {
            panic!("can't create the cgroup {}: {error}; run this test as root", folder.display());
        }

        let cgroup = Self { folder, is_v1 };
        let settings = if is_v1 {
            [("memory.limit_in_bytes", max_bytes), ("memory.swappiness", 0)]
        } else {
            [("memory.max", max_bytes), ("memory.swap.max", 0)]
        };
        for (file, value) in settings {
            fs::write(cgroup.folder.join(file), value.to_string()).expect(file);
        }
        cgroup
    }

    /// A command that runs its arguments in this cgroup.
    #[must_use]
    pub fn launcher(&self) -> [&str; 4] {
        [
            "sh",
            "-c",
            r#"echo $$ >"$0/cgroup.procs" && exec "$@""#,
            self.folder.to_str().expect("a path in UTF-8"),
        ]
    }

    /// The cgroup's memory that the kernel can't reclaim: anonymous pages, plus shared memory and
    /// files that exist only in memory.
    #[must_use]
    pub fn anonymous_bytes(&self) -> u64 {
        let key = if self.is_v1 { "rss" } else { "anon" };
        self.read("memory.stat", key) + self.read("memory.stat", "shmem")
    }

    /// How many processes the kernel has killed for lack of memory.
    #[must_use]
    pub fn oom_kills(&self) -> u64 {
        self.read(if self.is_v1 { "memory.oom_control" } else { "memory.events" }, "oom_kill")
    }

    fn read(&self, file: &str, key: &str) -> u64 {
        let text = fs::read_to_string(self.folder.join(file)).expect(file);
        let value = text.lines().find_map(|line| line.strip_prefix(key)?.strip_prefix(' '));
        value.expect(key).parse().expect(key)
    }
}

impl Drop for Cgroup {
    fn drop(&mut self) {
        // A cgroup can't be removed while it has processes. The host's child processes (workers and
        // compilers) end shortly after the host, so keep trying.
        let start = Instant::now();
        while fs::remove_dir(&self.folder).is_err() && start.elapsed() < TIMEOUT {
            thread::sleep(Duration::from_millis(100));
        }
    }
}

/// Finds the nearest cgroup that can limit its children's memory. Returns its folder, and whether
/// the machine uses version 1 of cgroups.
fn find_parent() -> Option<(PathBuf, bool)> {
    let groups = fs::read_to_string("/proc/self/cgroup").ok()?;
    if let Some((_, group)) = groups.lines().find_map(|line| line.split_once(":memory:/")) {
        return Some((Path::new("/sys/fs/cgroup/memory").join(group), true));
    }

    // With version 2, a cgroup that contains processes can't limit its children's memory. So search
    // upwards from this process's own cgroup.
    let group = groups.lines().find_map(|line| line.strip_prefix("0::/"))?;
    let current = Path::new("/sys/fs/cgroup").join(group);
    let parent = current.ancestors().find(|folder| {
        let controllers = fs::read_to_string(folder.join("cgroup.subtree_control"));
        controllers.is_ok_and(|names| names.contains("memory"))
    })?;
    Some((parent.to_owned(), false))
}
