//! A small disk that only some processes see, so that tests can fill it.

use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use crate::wait::until;

/// A mount namespace with a small tmpfs. It exists until this value is dropped, even if the hosts in it have ended.
#[derive(Debug)]
pub struct Room {
    holder: Child,
    place: PathBuf,
}

impl Room {
    /// Mounts a disk at `place`. `size` has the format that `mount` expects.
    ///
    /// # Panics
    /// Panics if this user can't create namespaces.
    #[must_use]
    pub fn at(place: &Path, size: &str) -> Self {
        fs::create_dir_all(place).expect("a folder");
        let script = format!(
            "mount -t tmpfs -o size={size},mode=700 tmpfs \"$1\" && touch \"$1/there\" && exec sleep 600"
        );
        let mut unshare = Command::new("unshare");
        if !is_root() {
            unshare.arg("--map-root-user");
        }
        let holder = unshare
            .args(["--mount", "sh", "-c", &script, "sh"])
            .arg(place)
            .stdin(Stdio::null())
            .spawn()
            .expect("`unshare` of util-linux");
        let room = Self { holder, place: place.to_owned() };
        until(Duration::from_secs(10), "a small disk: may this user make namespaces?", || {
            room.inside().join("there").exists()
        });
        fs::remove_file(room.inside().join("there")).expect("the mark goes");
        room
    }

    /// The command that runs a program inside the namespace.
    #[must_use]
    pub fn enter(&self) -> Vec<String> {
        let target = self.holder.id().to_string();
        let mut words = vec!["nsenter", "--target", &target, "--mount"];
        if !is_root() {
            words.extend(["--user", "--preserve-credentials"]);
        }
        words.into_iter().map(str::to_owned).collect()
    }

    /// The path of the disk from outside the namespace.
    #[must_use]
    pub fn inside(&self) -> PathBuf {
        let root = PathBuf::from(format!("/proc/{}/root", self.holder.id()));
        root.join(self.place.strip_prefix("/").expect("a whole path"))
    }

    /// Fills the disk to the last byte.
    ///
    /// # Panics
    /// Panics if the filling file can't be created.
    pub fn fill(&self) {
        let mut file = fs::File::options()
            .create(true)
            .append(true)
            .open(self.inside().join("filler"))
            .expect("a file that fills");
        for block in [1 << 16, 1 << 12, 1] {
            let block = vec![b'x'; block];
            while file.write_all(&block).is_ok() {}
        }
    }

    /// Removes the file that filled the disk.
    ///
    /// # Panics
    /// Panics if there is no such file.
    pub fn empty(&self) {
        fs::remove_file(self.inside().join("filler")).expect("a file that filled");
    }

    /// Makes the disk read-only.
    ///
    /// # Panics
    /// Panics if a process has a file on the disk open for writing.
    pub fn seal(&self) {
        let mut words = self.enter();
        words.extend(["mount", "-o", "remount,ro"].map(str::to_owned));
        let status = Command::new(&words[0]).args(&words[1..]).arg(&self.place).status();
        assert!(status.expect("`nsenter` of util-linux").success(), "the disk is in use");
    }
}

/// Whether the tests run as root. Other users need a user namespace to create the other namespaces.
#[must_use]
pub fn is_root() -> bool {
    rustix::process::getuid().is_root()
}

impl Drop for Room {
    fn drop(&mut self) {
        // The kernel removes the disk together with the namespace.
        let _ = self.holder.kill();
        let _ = self.holder.wait();
    }
}
