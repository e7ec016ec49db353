//! Finds the test servers that are defined in a broker's crate instead of this one.
//!
//! Each is a folder `host/brokers/BROKER/tests/servers/NAME`, with these files:
//!
//! - `packages.txt` lists its packages on conda-forge.
//! - `requirements.txt` is optional, and lists Python packages, such as the broker's usual client.
//! - `run.sh` starts it.

use std::fs;
use std::path::{Path, PathBuf};

use crate::install::{FROM_CONDA_FORGE, PIP, Recipe, install_once};
use crate::{Error, cache};

/// The names of all servers in brokers' folders.
#[must_use]
pub fn servers_in_broker_folders() -> Vec<String> {
    server_folders().filter_map(|folder| Some(folder.file_name()?.to_str()?.to_owned())).collect()
}

/// Installs one of these servers if necessary, and returns where it is.
///
/// # Errors
/// There is no such server, or it can't be installed.
pub async fn install_from_broker_folder(name: &str) -> Result<PathBuf, Error> {
    install_once(&find_recipe(name)?).await
}

/// Builds the installation recipe from the files in the server's folder. A `Recipe` needs `'static`
/// texts, because all other recipes are constants, so this leaks a few small strings.
pub(super) fn find_recipe(name: &str) -> Result<Recipe, Error> {
    let server: &'static str = name.to_owned().leak();
    let folder = server_folders().find(|folder| folder.ends_with(name));
    let folder =
        folder.ok_or(Error::Install { server, detail: "no broker has this server".into() })?;

    let (mut files, mut steps) = (Vec::new(), FROM_CONDA_FORGE.to_vec());
    let mut add_file = |name: &'static str| {
        let path = folder.join(name);
        let text = fs::read_to_string(&path).map_err(Error::path("reading", &path))?;
        files.push((name, &*text.leak()));
        Ok::<_, Error>(())
    };
    add_file("packages.txt")?;
    add_file("run.sh")?;
    if folder.join("requirements.txt").exists() {
        add_file("requirements.txt")?;
        steps.push(PIP);
    }
    Ok(Recipe { server, files: files.leak(), steps: steps.leak() })
}

fn server_folders() -> impl Iterator<Item = PathBuf> {
    let brokers = subfolders(&cache::workspace().join("host/brokers"));
    brokers.into_iter().flat_map(|broker| subfolders(&broker.join("tests/servers")))
}

fn subfolders(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    entries.map(|entry| entry.path()).filter(|path| path.is_dir()).collect()
}
