//! A project's folder: its language, its own files, and the places where a build keeps things.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use ignore::{DirEntry, WalkBuilder};

use crate::host_files;
use crate::private_files::{check_gitignore, is_private};

/// The folder for a project's test cases, which the build leaves out of the component. The name has
/// a hyphen so that it can't be the name of one of the project's Python packages, which would be
/// left out too.
pub const CASES_FOLDER: &str = "test-cases";

/// The folder in a project where builds keep their intermediate results.
const WORK_FOLDER: &str = ".pumphouse";

/// The symbolic links that builds create in `WORK_FOLDER`.
const OWN_LINKS: [&str; 2] = ["sdk/node_modules", "files/python"];
/// Where npm links to the programs of packages. Builds don't use them.
const NPM_LINKS_FOLDER: &str = "node_modules/.bin";

/// File names that show a project's language. The first entry that matches decides. A name that
/// starts with a dot matches any file with that extension.
const LANGUAGE_MARKERS: [(Language, &[&str]); 8] = [
    (Language::Rust, &["Cargo.toml"]),
    (Language::Go, &["go.mod"]),
    (Language::C, &[".c"]),
    (Language::Python, &["requirements.txt", "pyproject.toml"]),
    (Language::JavaScript, &["package.json"]),
    (Language::Go, &[".go"]),
    (Language::Python, &[".py"]),
    (Language::JavaScript, &[".js", ".mjs", ".cjs", ".ts", ".mts"]),
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Language {
    Rust,
    Go,
    C,
    Python,
    /// Also TypeScript.
    JavaScript,
}

#[derive(Debug)]
pub(crate) struct Project {
    /// An absolute path.
    pub(crate) folder: PathBuf,
    /// The name of the folder.
    pub(crate) name: String,
    pub(crate) language: Language,
    /// The entry point, as `MODULE.FUNCTION`. In Go, it is the folder of a package. For a Cloud Run
    /// function, it is only the function's name.
    pub(crate) entry: Option<String>,
}

impl Project {
    pub(crate) fn open(folder: &Path, entry: Option<String>) -> Result<Self> {
        let cannot_read = || format!("can't read {}", folder.display());
        let folder = folder.canonicalize().with_context(cannot_read)?;
        let mut names = Vec::new();
        for file in fs::read_dir(&folder).with_context(cannot_read)? {
            names.push(file?.file_name().to_string_lossy().into_owned());
        }

        let Some(language) = detect_language(&names) else {
            bail!(
                "{} has no project in Python, JavaScript, TypeScript, Go, C or Rust; \
                 create one with `pumphouse new`, or name a finished component as in \
                 `pumphouse deploy FILE` and `pumphouse test --component FILE`",
                folder.display()
            );
        };
        if entry.is_some() && matches!(language, Language::Rust | Language::C) {
            bail!("a project in {language:?} has no entry point to choose");
        }

        let name = folder.file_name().map_or("handler".into(), |name| name.to_string_lossy());
        Ok(Self { name: name.into_owned(), folder, language, entry })
    }

    /// Makes other builds of this project wait until the returned file is dropped. Otherwise, they
    /// would overwrite this build's intermediate results.
    pub(crate) fn lock(&self) -> Result<File> {
        File::open(&self.folder)
            .and_then(|folder| folder.lock().map(|()| folder))
            .with_context(|| format!("can't lock {}", self.folder.display()))
    }

    /// Fails if `WORK_FOLDER` contains a symbolic link. An untrusted project could ship that folder
    /// with a link in it, and the build would then overwrite or bundle the link's target.
    ///
    /// A link at a path where our own builds create one isn't an error. An untrusted project could
    /// have put it there too, so this function removes it.
    pub(crate) fn refuse_links(&self) -> Result<()> {
        let work = self.folder.join(WORK_FOLDER);
        let mut pending = vec![work.clone()];
        while let Some(path) = pending.pop() {
            if path.is_symlink() {
                let is_own = OWN_LINKS.iter().any(|link| path == work.join(link))
                    || path.parent().is_some_and(|folder| folder.ends_with(NPM_LINKS_FOLDER));
                ensure!(
                    is_own,
                    "{path:?} is a symbolic link; delete {WORK_FOLDER}, and build again"
                );
                fs::remove_file(&path).with_context(|| format!("can't remove {path:?}"))?;
            } else if path.is_dir() {
                for entry in fs::read_dir(&path).with_context(|| format!("can't read {path:?}"))? {
                    pending.push(entry?.path());
                }
            }
        }
        Ok(())
    }

    /// Creates the folder for this project's intermediate results. Git ignores it.
    pub(crate) fn work_folder(&self) -> Result<PathBuf> {
        let folder = self.folder.join(WORK_FOLDER);
        fs::create_dir_all(&folder)
            .and_then(|()| fs::write(folder.join(".gitignore"), "*\n"))
            .with_context(|| format!("can't create {}", folder.display()))?;
        Ok(folder)
    }

    /// Creates the folder for downloaded compilers, which all of the user's projects share.
    pub(crate) fn tools_folder(&self) -> Result<PathBuf> {
        let folder = match cache_home() {
            Some(cache) => cache.join("pumphouse-tools"),
            None => self.work_folder()?.join("tools"),
        };
        fs::create_dir_all(&folder)
            .with_context(|| format!("can't create {}", folder.display()))?;
        Ok(folder)
    }

    /// Lists the files that the project's authors wrote, relative to its folder.
    ///
    /// Leaves out what often holds secrets: hidden files, those that Git ignores, those that a
    /// host's configuration names, and saved dead letters. Doesn't follow links, which could lead to
    /// such files.
    pub(crate) fn own_files(&self) -> Result<Vec<PathBuf>> {
        let mut walk = walk(&self.folder);

        // Search ignored files for configurations too. An ignored configuration may name a secret
        // file that Git doesn't ignore.
        let mut all_files = WalkBuilder::new(&self.folder);
        all_files.standard_filters(false).filter_entry(should_bundle);
        let host_paths = host_files::find(all_files.build())?;
        walk.filter_entry(move |entry| should_bundle(entry) && !host_paths.contains(entry.path()));

        let mut files = Vec::new();
        for entry in walk.build() {
            let entry = entry?;
            let Some(kind) = entry.file_type() else { continue };
            if kind.is_dir() {
                check_gitignore(entry.path())?;
            } else if kind.is_file() && !is_private(entry.path()) {
                files.push(entry.path().strip_prefix(&self.folder)?.to_owned());
            }
        }
        Ok(files)
    }

    /// The folder that has all of the project's code. In Go, that is the folder with `go.mod`,
    /// which may be above the project's folder.
    pub(crate) fn source_folder(&self) -> &Path {
        if self.language != Language::Go {
            return &self.folder;
        }
        let module = self.folder.ancestors().find(|folder| folder.join("go.mod").exists());
        module.unwrap_or(&self.folder)
    }
}

/// Visits everything in a folder that Git doesn't ignore.
pub(crate) fn walk(folder: &Path) -> WalkBuilder {
    // Use only `.gitignore` files, and not the user's global or local excludes, so that every
    // machine builds the same component.
    let is_in_repository = folder.ancestors().any(|folder| folder.join(".git").exists());
    let mut walk = WalkBuilder::new(folder);
    walk.standard_filters(false).git_ignore(true);
    walk.parents(is_in_repository).require_git(is_in_repository);
    walk
}

/// The user's folder for caches.
pub fn cache_home() -> Option<PathBuf> {
    let configured = std::env::var_os("XDG_CACHE_HOME").map(PathBuf::from);
    configured
        .filter(|path| path.is_absolute())
        .or_else(|| Some(std::env::home_dir()?.join(".cache")))
}

fn detect_language(names: &[String]) -> Option<Language> {
    let is_present = |marker: &&str| {
        names
            .iter()
            .any(|name| name == marker || (marker.starts_with('.') && name.ends_with(marker)))
    };
    LANGUAGE_MARKERS
        .iter()
        .find(|(_, markers)| markers.iter().any(is_present))
        .map(|(language, _)| *language)
}

/// Whether a file or folder may go into the component. False for hidden files, installed packages,
/// build output and reserved folders.
pub(crate) fn should_bundle(entry: &DirEntry) -> bool {
    let name = entry.file_name().to_string_lossy();
    let path = entry.path();
    if name.starts_with('.') {
        return false;
    }

    if path.is_dir() {
        let is_host_state = name == "state" && !path.join("__init__.py").exists();
        let is_reserved =
            entry.depth() == 1 && (name == "tmp" || name == CASES_FOLDER || is_host_state);
        let is_installed = name == "node_modules" || path.join("pyvenv.cfg").exists();
        return !is_reserved && !is_installed && name != "__pycache__";
    }
    !name.ends_with(".wasm")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_of_dependencies_says_more_than_a_source_file() {
        for (names, expected) in [
            (&["lambda_function.py"][..], Some(Language::Python)),
            (&["package.json", "deploy.py"], Some(Language::JavaScript)),
            (&["requirements.txt", "handler.c"], Some(Language::C)),
            (&["main.go", "deploy.py"], Some(Language::Go)),
            (&["index.mjs"], Some(Language::JavaScript)),
            (&["README.md"], None),
        ] {
            let names: Vec<_> = names.iter().map(ToString::to_string).collect();
            assert_eq!(detect_language(&names), expected, "{names:?}");
        }
    }

    #[test]
    fn the_links_that_builds_create_are_removed_without_their_targets() {
        let folder = tempfile::tempdir().unwrap();
        let target = folder.path().join("handler.py");
        fs::write(&target, "").unwrap();

        for name in ["sdk/node_modules", "files/python", "provided/node_modules/.bin/uuid"] {
            let link = folder.path().join(WORK_FOLDER).join(name);
            fs::create_dir_all(link.parent().unwrap()).unwrap();
            std::os::unix::fs::symlink(folder.path(), &link).unwrap();

            Project::open(folder.path(), None).unwrap().refuse_links().unwrap();
            assert!(!link.is_symlink() && target.exists(), "{name}");
        }
    }

    #[test]
    fn secrets_and_installed_files_are_not_the_projects_own() {
        let repository = tempfile::tempdir().unwrap();
        let project = repository.path().join("functions/orders");
        let write = |path: PathBuf, text| {
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        };

        let own = ["handler.py", "mail/state/order.html", "settings.toml"];
        let others = [
            ".env",
            "key.pem",
            "local.json",
            "secrets/token",
            "google.json",
            "state/admin.token",
            "deploy/token",
            "deploy/secrets-key",
            "deploy/state/admin.token",
            "orders.wasm",
            "test-cases/order.toml",
            "venv/pyvenv.cfg",
            "node_modules/a/index.js",
        ];
        own.iter().chain(&others).for_each(|path| write(project.join(path), ""));
        write(repository.path().join(".git/HEAD"), "");
        write(repository.path().join(".gitignore"), "*.pem");
        write(project.join(".gitignore"), "local.json\n!.env");
        let configuration = "host.admin.token = { file = './secrets/token' }\n\
                             pubsub.credentials_file = 'google.json'";
        // In UTF-16, as PowerShell saves them.
        let dead_letter = r#"{"id":"1","dead_letter_id":"7d59","source":"a","delivery_count":0}"#;
        for (name, text) in [("pumphouse.toml", configuration), ("exported.txt", dead_letter)] {
            let text = format!("\u{feff}{text}");
            let bytes = Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes));
            fs::write(project.join(name), bytes).unwrap();
        }
        write(
            project.join("deploy/prod.toml"),
            "tenants.a.handlers.b = { component = 'b.wasm', grants.secrets.c.file = 'token' }",
        );
        std::os::unix::fs::symlink(".env", project.join("link")).unwrap();

        let mut files = Project::open(&project, None).unwrap().own_files().unwrap();
        files.sort();
        assert_eq!(files, own.map(PathBuf::from));
    }
}
