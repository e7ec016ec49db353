//! The interfaces that handlers in all languages are built against.

use crate::guests::WIT;

/// The names and texts of the files in `wit/`, without those in `other-hosts/`. Each file is one
/// WIT package.
pub(crate) fn packages() -> Vec<(&'static str, &'static str)> {
    let is_package = |path: &str| path.ends_with(".wit") && !path.starts_with("other-hosts/");
    let name = |path: &'static str| path.rsplit_once('/').map_or(path, |(_, name)| name);
    WIT.iter()
        .filter(|(path, _)| is_package(path))
        .map(|(path, text)| (name(path), *text))
        .collect()
}
