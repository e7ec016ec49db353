//! Reserves a free port on loopback, even while no host listens on it.

use std::fs::File;
use std::net::{Ipv4Addr, TcpListener};
use std::path::PathBuf;

/// The ports to choose from. They are below the kernel's range for outgoing connections, so that no
/// such connection takes a reserved port. The test brokers use the same range and the same lock
/// files.
const PORTS: std::ops::Range<u16> = 17_000..32_000;

/// A port that no other test uses until it's dropped.
#[derive(Debug)]
pub struct Port {
    /// Its number.
    pub number: u16,
    _lock: File,
}

impl Port {
    /// Finds a free port.
    #[must_use]
    pub fn reserve() -> Self {
        let user = rustix::process::getuid().as_raw();
        let folder = std::env::temp_dir().join(format!("pumphouse-test-ports-{user}"));
        std::fs::create_dir_all(&folder).expect("a folder for locks");
        let start = rand::random_range(PORTS);
        let numbers = (start..PORTS.end).chain(PORTS.start..start);
        let claimed = numbers.into_iter().find_map(|n| Self::claim(n, folder.join(n.to_string())));
        claimed.expect("a free port")
    }

    fn claim(number: u16, path: PathBuf) -> Option<Self> {
        let lock = File::create(path).ok()?;
        lock.try_lock().ok()?;
        TcpListener::bind((Ipv4Addr::LOCALHOST, number)).ok()?;
        Some(Self { number, _lock: lock })
    }
}
