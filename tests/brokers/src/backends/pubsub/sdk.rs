//! Finds the Pub/Sub emulator in an installation of Google's SDK.

use std::env;
use std::path::{Path, PathBuf};

use crate::Error;

/// The environment variable for the emulator's script, if it isn't in a usual folder.
const SCRIPT_VARIABLE: &str = "PUMPHOUSE_PUBSUB_EMULATOR";

/// The emulator's script, in the SDK and in the emulator's own archive.
pub(crate) const SCRIPT: &str = "platform/pubsub-emulator/bin/cloud-pubsub-emulator";

/// The usual folders of the SDK. A relative path starts at the home folder.
const SDK_FOLDERS: [&str; 6] = [
    "/usr/lib/google-cloud-sdk",
    "google-cloud-sdk",
    "/opt/google-cloud-sdk",
    "/usr/local/google-cloud-sdk",
    "/usr/share/google-cloud-sdk",
    "/snap/google-cloud-cli/current",
];

const JAR_PREFIX: &str = "cloud-pubsub-emulator-";
const JAR_SUFFIX: &str = "-all.jar";

/// Returns the script that starts the emulator, or `None` if no SDK has it. If the environment
/// names a script that doesn't exist, this fails instead of searching, because another emulator
/// might have a different version.
pub(crate) fn pubsub_script() -> Result<Option<PathBuf>, Error> {
    if let Some(configured) = env::var_os(SCRIPT_VARIABLE) {
        return existing(PathBuf::from(configured)).map(Some);
    }
    Ok(sdks().map(|sdk| sdk.join(SCRIPT)).find(|script| script.is_file()))
}

/// Returns the emulator's jar, which is in the folder `lib` next to the script's folder. We prefer
/// to start the jar directly, because the script wouldn't apply our memory limits.
pub(crate) fn pubsub_jar(script: &Path) -> Option<PathBuf> {
    let script = script.canonicalize().ok()?;
    let folder = script.ancestors().nth(2)?.join("lib");
    let entries = std::fs::read_dir(folder).ok()?;
    entries.flatten().map(|entry| entry.path()).find(|path| is_jar(path))
}

fn is_jar(path: &Path) -> bool {
    let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
    name.starts_with(JAR_PREFIX) && name.ends_with(JAR_SUFFIX)
}

pub(crate) fn existing(script: PathBuf) -> Result<PathBuf, Error> {
    if script.is_file() {
        return Ok(script);
    }
    Err(Error::MissingEmulator { location: script.display().to_string() })
}

pub(crate) fn sdks() -> impl Iterator<Item = PathBuf> {
    let home = env::home_dir().unwrap_or_default();
    SDK_FOLDERS.iter().map(move |location| home.join(location)).chain(sdk_of_gcloud())
}

/// Finds the SDK through the `gcloud` on the search path, which is often a link into it.
fn sdk_of_gcloud() -> Option<PathBuf> {
    let path = env::var_os("PATH")?;
    let gcloud = env::split_paths(&path).map(|folder| folder.join("gcloud"));
    let real = gcloud.filter_map(|candidate| candidate.canonicalize().ok()).next()?;
    real.ancestors().nth(2).map(Path::to_path_buf)
}
