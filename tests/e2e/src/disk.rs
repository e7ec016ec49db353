//! A small disk that only some processes see, so that tests can fill it.

use std::fs;
use std::io::Write;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use crate::wait::{TIMEOUT, wait_until};

/// A mount namespace with a small tmpfs. It exists until this value is dropped, even if the hosts
/// in it have ended.
#[derive(Debug)]
pub struct SmallDisk {
    /// A sleeping process that keeps the namespace alive.
    holder: Child,
    mount_point: PathBuf,
}

impl SmallDisk {
    /// Mounts a disk at `mount_point`. `size` has the format that `mount` expects.
    #[must_use]
    pub fn mount(mount_point: &Path, size: &str) -> Self {
        fs::create_dir_all(mount_point).expect("a folder");
        let script = format!(
            "mount -t tmpfs -o size={size},mode=700 tmpfs \"$1\" && touch \"$1/ready\" && exec sleep 600"
        );
        let mut unshare = Command::new("unshare");
        if !is_root() {
            unshare.arg("--map-root-user");
        }
        let holder = unshare
            .args(["--mount", "sh", "-c", &script, "sh"])
            .arg(mount_point)
            .stdin(Stdio::null())
            .spawn()
            .expect("`unshare` of util-linux");
        let disk = Self { holder, mount_point: mount_point.to_owned() };
        wait_until(TIMEOUT, "the mount, which needs namespaces", || {
            disk.path().join("ready").exists()
        });
        fs::remove_file(disk.path().join("ready")).expect("a removed marker");

        // Commands run outside the namespace, but need the token and address that a host writes
        // inside it. These links let them read both.
        for name in ["admin.token", "admin.address"] {
            let _ = fs::remove_file(mount_point.join(name));
            symlink(disk.path().join(name), mount_point.join(name)).expect("a link");
        }
        disk
    }

    /// The command that runs a program inside the namespace.
    #[must_use]
    pub fn nsenter(&self) -> Vec<String> {
        let target = self.holder.id().to_string();
        let mut arguments = vec!["nsenter", "--target", &target, "--mount"];
        if !is_root() {
            arguments.extend(["--user", "--preserve-credentials"]);
        }
        arguments.into_iter().map(str::to_owned).collect()
    }

    /// The path of the disk from outside the namespace.
    #[must_use]
    pub fn path(&self) -> PathBuf {
        let root = PathBuf::from(format!("/proc/{}/root", self.holder.id()));
        root.join(self.mount_point.strip_prefix("/").expect("an absolute path"))
    }

    /// Fills the disk to the last byte.
    pub fn fill(&self) {
        let mut file = fs::File::options()
            .create(true)
            .append(true)
            .open(self.path().join("filler"))
            .expect("the filler file");
        for block in [1 << 16, 1 << 12, 1] {
            let block = vec![b'x'; block];
            while file.write_all(&block).is_ok() {}
        }
    }

    /// Removes the file that filled the disk.
    pub fn free(&self) {
        fs::remove_file(self.path().join("filler")).expect("the filler file");
    }

    /// Makes the disk read-only.
    pub fn make_read_only(&self) {
        let mut arguments = self.nsenter();
        arguments.extend(["mount", "-o", "remount,bind,ro"].map(str::to_owned));
        let status =
            Command::new(&arguments[0]).args(&arguments[1..]).arg(&self.mount_point).status();
        assert!(status.expect("`nsenter` of util-linux").success(), "the disk is in use");
    }
}

/// Whether the tests run as root. Other users need a user namespace to create the other namespaces.
#[must_use]
pub fn is_root() -> bool {
    rustix::process::getuid().is_root()
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        // The kernel removes the disk together with the namespace.
        let _ = self.holder.kill();
        let _ = self.holder.wait();
    }
}
