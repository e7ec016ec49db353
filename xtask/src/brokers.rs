//! Finds the brokers in `host/brokers`, so that a new one needs no change here.

use std::fs;
use std::path::Path;
use std::sync::LazyLock;

use crate::run::root;

/// A broker that needs a server. Its folder, its group of tests and its package share their name.
pub(crate) struct Broker {
    pub(crate) name: &'static str,
    /// The names of its test servers, which are the folders in its `tests/servers`. Empty if the
    /// crate in `tests/brokers` provides its servers instead.
    pub(crate) servers: Vec<&'static str>,
}

pub(crate) static ALL: LazyLock<Vec<Broker>> = LazyLock::new(|| {
    let folder = root().join("host/brokers");
    let names =
        subfolders(&folder).into_iter().filter(|name| !["common", "embedded"].contains(name));
    let read =
        |name| Broker { name, servers: subfolders(&folder.join(name).join("tests/servers")) };
    names.map(read).collect()
});

/// The sorted names of a folder's subfolders. Empty if the folder doesn't exist.
fn subfolders(folder: &Path) -> Vec<&'static str> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let names =
        entries.filter(|it| it.path().is_dir()).filter_map(|it| it.file_name().into_string().ok());
    let mut names = Vec::from_iter(names.map(|name| &*name.leak()));
    names.sort_unstable();
    names
}
