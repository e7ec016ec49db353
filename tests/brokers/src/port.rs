//! Free ports on loopback that stay reserved while a server is down.

use std::collections::hash_map::RandomState;
use std::fs::File;
use std::hash::{BuildHasher, Hasher};
use std::net::{Ipv4Addr, TcpListener};
use std::path::Path;

use crate::Error;

// These ports are below the range that the system uses for outgoing connections. A client that
// keeps trying a closed port in the system's range may end up connected to itself.
const FIRST: u16 = 17_000;
const COUNT: u16 = 15_000;

/// A port that no other test process uses until this is dropped.
#[derive(Debug)]
pub(crate) struct Port {
    pub(crate) number: u16,
    _locks: Vec<File>,
}

impl Port {
    /// Reserves a port on which nothing listens.
    pub(crate) fn reserve() -> Result<Self, Error> {
        Self::find(&[0])
    }

    /// Reserves two ports: the returned one, and that number minus `below`.
    pub(crate) fn reserve_with(below: u16) -> Result<Self, Error> {
        Self::find(&[0, below])
    }

    fn find(below: &[u16]) -> Result<Self, Error> {
        let user = rustix::process::getuid().as_raw();
        let folder = std::env::temp_dir().join(format!("pumphouse-test-ports-{user}"));
        std::fs::create_dir_all(&folder).map_err(Error::path("creating", &folder))?;
        let start = RandomState::new().build_hasher().finish() % u64::from(COUNT);
        let start = u16::try_from(start).unwrap_or_default();
        (0..COUNT)
            .map(|step| FIRST + (start + step) % COUNT)
            .find_map(|number| Self::claim(number, below, &folder))
            .ok_or_else(|| Error::Io {
                context: format!("finding a free port in {FIRST}..{}", FIRST + COUNT),
                source: std::io::ErrorKind::AddrInUse.into(),
            })
    }

    fn claim(number: u16, below: &[u16], folder: &Path) -> Option<Self> {
        let locks = below.iter().map(|below| lock(number.checked_sub(*below)?, folder));
        Some(Self { number, _locks: locks.collect::<Option<_>>()? })
    }
}

fn lock(number: u16, folder: &Path) -> Option<File> {
    let file = File::create(folder.join(number.to_string())).ok()?;
    file.try_lock().ok()?;
    TcpListener::bind((Ipv4Addr::LOCALHOST, number)).ok()?;
    Some(file)
}
