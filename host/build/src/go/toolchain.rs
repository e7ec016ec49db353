//! Runs Go with some files replaced by ours, without changing Go's installation, its module cache
//! or the project. To replace a file, we build a temporary copy of its directory tree, in which
//! everything else is a symbolic link to the original.

use std::collections::BTreeMap;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{fs, io};

use anyhow::{Context, Result, ensure};
use serde::Deserialize;
use serde_json::json;

use crate::guests::{GO_CLOUD_RUN, GO_LAMBDA, GO_PLATFORM, GO_SDK};
use crate::tool;

/// Edits to Go's standard library that our files in `guests/go/platform` rely on. Each has the
/// file, the text to find, and its replacement. The first patches add the field `owner`, which
/// records which message a goroutine or a timer works for. Renaming a function to `_` removes it.
const PATCHES: [(&str, &str, &str); 19] = [
    ("runtime/runtime2.go", "\tparentGoid ", "\towner uint64\n\tparentGoid "),
    ("runtime/proc.go", "newg.parentGoid = ", "newg.owner = callergp.owner; newg.parentGoid = "),
    ("runtime/time.go", "\tisFake bool ", "\towner uint64\n\tisFake bool "),
    ("runtime/time.go", "t := new(timeTimer)", "t := new(timeTimer); t.owner = getg().owner"),
    ("runtime/time.go", "\tf := t.f\n", "\tf := t.f; getg().owner = t.owner\n"),
    ("runtime/lock_wasip1.go", "func beforeIdle(", "func _("),
    ("net/tcpsock.go", "ipEmptyString(a.IP)", "hostOfIP(a.IP)"),
    ("net/dial.go", "r.internetAddrList(ctx,", "r.internetAddrList(forSocket(ctx),"),
    ("syscall/fs_wasip1.go", "func openat(", "func openWithoutMode("),
    ("syscall/fs_wasip1.go", "func Mkdir(", "func mkdirWithoutMode("),
    ("syscall/fs_wasip1.go", "func Chmod(", "func _("),
    ("syscall/fs_wasip1.go", "func Fchmod(", "func _("),
    ("syscall/fs_wasip1.go", "func setDefaultMode(", "func _("),
    ("syscall/syscall_wasip1.go", "func Umask(", "func _("),
    ("internal/syscall/unix/at_wasip1.go", "func Mkdirat(", "func mkdiratWithoutMode("),
    ("internal/syscall/unix/at_wasip1.go", "func Fchmodat(", "func _("),
    ("os/stat_wasip1.go", "fs.mode |= 0700", "fs.mode |= permissions(&fs.sys)"),
    ("os/stat_wasip1.go", "fs.mode |= 0600", "fs.mode |= permissions(&fs.sys)"),
    ("crypto/x509/root.go", "= loadSystemRoots()", "= loadHostRoots()"),
];

/// The paths under which we add our packages to the standard library. Go initializes packages in
/// the order of their paths, so the `0` makes ours come first. They can then set environment
/// variables before other packages read them.
pub(super) const GOOGLE_PACKAGE: &str = "0pumphouse/google";
pub(super) const LAMBDA_PACKAGE: &str = "0pumphouse/lambda";
pub(super) const SDK_PACKAGE: &str = "0pumphouse/sdk";

/// The absolute paths of files to add or replace, with their texts.
pub(super) type Changes = BTreeMap<PathBuf, String>;

/// The output of `go env`.
#[derive(Clone, Default, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
struct Environment {
    goroot: PathBuf,
    gomodcache: PathBuf,
    gomod: PathBuf,
    gowork: PathBuf,
    goflags: String,
}

#[derive(Clone)]
pub(super) struct Toolchain {
    /// The folder that commands run in.
    pub(super) folder: PathBuf,
    /// The flags to pass to every command.
    pub(super) flags: Vec<String>,
    scratch: PathBuf,
    environment: Environment,
}

impl Toolchain {
    pub(super) fn create(folder: &Path, scratch: &Path) -> Result<Self> {
        let arguments = ["env", "-json", "GOROOT", "GOMODCACHE", "GOMOD", "GOWORK", "GOFLAGS"];
        let printed = tool::run(Command::new("go").args(arguments).current_dir(folder))?;
        let mut environment: Environment =
            serde_json::from_str(&printed).context("can't read the output of `go env`")?;

        let root = scratch.join("go");
        create_root(&environment.goroot, &root)?;
        environment.goroot = root;
        Ok(Self { folder: folder.into(), flags: Vec::new(), scratch: scratch.into(), environment })
    }

    pub(super) fn command(&self, name: &str) -> Command {
        let Environment { goroot, gomodcache, .. } = &self.environment;
        let mut go = Command::new(goroot.join("bin/go"));
        go.arg(name).args(&self.flags).current_dir(&self.folder);
        go.env("GOROOT", goroot).env("GOMODCACHE", gomodcache).env("GOTOOLCHAIN", "local");
        // Go reports paths as `PWD` spells them. The inherited `PWD` may contain links, and the
        // paths then wouldn't match ours.
        go.env("PWD", &self.folder);
        go.env("GOOS", "wasip1").env("GOARCH", "wasm").env("CGO_ENABLED", "0");
        // Turn off Go's index of packages, or its cache would grow by another index of the standard
        // library for each temporary `GOROOT`.
        go.env("GODEBUG", "goindex=0");
        go
    }

    /// The folder of a package in the standard library.
    pub(super) fn package_folder(&self, package: &str) -> PathBuf {
        self.environment.goroot.join("src").join(package)
    }

    /// Returns a toolchain that lets Go add missing requirements to temporary copies of `go.mod`
    /// and `go.sum`. Returns an unchanged toolchain if the project has no `go.mod`, or uses a
    /// workspace, vendoring, or its own `-mod` or `-modfile`.
    pub(super) fn completing_modules(&self) -> io::Result<Self> {
        let mut go = self.clone();
        let Environment { gomod, gowork, goflags, .. } = &self.environment;
        let is_vendored = gomod.with_file_name("vendor").is_dir();
        let has_flag = goflags.contains("-mod=") || goflags.contains("-modfile=");
        if !gomod.is_file() || gowork.is_file() || is_vendored || has_flag {
            return Ok(go);
        }

        let copy = self.scratch.join("project.mod");
        fs::write(&copy, fs::read(gomod)?)?;
        let checksums = gomod.with_extension("sum");
        if checksums.exists() {
            fs::write(copy.with_extension("sum"), fs::read(checksums)?)?;
        }
        go.flags.extend(["-mod=mod".to_owned(), format!("-modfile={}", copy.display())]);
        Ok(go)
    }

    /// Makes later commands see the changes, mostly through Go's flag `-overlay`. Go refuses an
    /// overlay for files in its module cache. For those, we create a temporary cache that has the
    /// changed files, and links to everything else.
    pub(super) fn apply(&mut self, changes: &Changes) -> io::Result<()> {
        let cache = self.scratch.join("modules");
        let real_cache = self.environment.gomodcache.clone();
        symlink(&real_cache, &cache)?;

        let mut replaced = BTreeMap::new();
        for (index, (path, text)) in changes.iter().enumerate() {
            if let Ok(path) = path.strip_prefix(&real_cache) {
                replace_file(&cache, path, text)?;
                self.environment.gomodcache.clone_from(&cache);
            } else {
                let file = self.scratch.join(format!("{index}.go"));
                fs::write(&file, text)?;
                replaced.insert(path.display().to_string(), file.display().to_string());
            }
        }

        let overlay = self.scratch.join("overlay.json");
        self.flags.push(format!("-overlay={}", overlay.display()));
        fs::write(overlay, json!({ "Replace": replaced }).to_string())
    }
}

/// Creates a temporary installation of Go at `root`. It has our patched and added files, and links
/// to everything else in the installation at `real`.
fn create_root(real: &Path, root: &Path) -> Result<()> {
    symlink(real, root)?;

    for (file, old, new) in PATCHES {
        let path = Path::new("src").join(file);
        let text = fs::read_to_string(root.join(&path)).unwrap_or_default();
        ensure!(text.contains(old), "this version of Go isn't supported; use Go 1.26");
        replace_file(root, &path, &text.replace(old, new))
            .with_context(|| format!("can't write {file} into {}", root.display()))?;
    }

    let folders = [
        ("", GO_PLATFORM),
        (GOOGLE_PACKAGE, GO_CLOUD_RUN),
        (LAMBDA_PACKAGE, GO_LAMBDA),
        (SDK_PACKAGE, GO_SDK),
    ];
    for (folder, files) in folders {
        for (path, text) in files {
            replace_file(root, &Path::new("src").join(folder).join(path), text)
                .with_context(|| format!("can't write {path} into {}", root.display()))?;
        }
    }
    Ok(())
}

/// Writes a file in a tree of links, without changing anything that they lead to.
fn replace_file(root: &Path, path: &Path, text: &str) -> io::Result<()> {
    let mut at = root.to_owned();
    for name in path {
        make_own_folder(&at)?;
        at.push(name);
    }

    if at.is_symlink() {
        fs::remove_file(&at)?;
    }
    fs::write(at, text)
}

/// Makes `path` a real folder. If it is a link to a folder, replaces the link with a folder that
/// has a link to each entry of the target.
fn make_own_folder(path: &Path) -> io::Result<()> {
    if !path.is_symlink() {
        return fs::create_dir_all(path);
    }

    let real = fs::read_link(path)?;
    fs::remove_file(path)?;
    fs::create_dir(path)?;
    for entry in fs::read_dir(real)? {
        let entry = entry?;
        symlink(entry.path(), path.join(entry.file_name()))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_project_and_the_module_cache_are_not_changed() {
        let (real, scratch) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let (cached, vendored) = (real.path().join("cache/a.go"), real.path().join("b.go"));
        fs::create_dir(real.path().join("cache")).unwrap();
        fs::write(&cached, "real").unwrap();
        let environment =
            Environment { gomodcache: real.path().join("cache"), ..Environment::default() };
        let mut go = Toolchain {
            folder: real.path().into(),
            flags: Vec::new(),
            scratch: scratch.path().into(),
            environment,
        };

        go.apply(&[(cached.clone(), "ours".into()), (vendored.clone(), "ours".into())].into())
            .unwrap();

        assert_eq!(fs::read_to_string(go.environment.gomodcache.join("a.go")).unwrap(), "ours");
        assert_eq!(fs::read_to_string(cached).unwrap(), "real");
        assert!(fs::read_to_string(scratch.path().join("overlay.json")).unwrap().contains("b.go"));
        assert!(!vendored.exists());
    }

    #[test]
    fn the_real_installation_is_not_changed() {
        let folder = tempfile::tempdir().unwrap();
        let (real, root) = (folder.path().join("real"), folder.path().join("root"));
        fs::create_dir_all(real.join("src")).unwrap();
        for name in ["src/kept.go", "src/replaced.go"] {
            fs::write(real.join(name), "real").unwrap();
        }
        symlink(&real, &root).unwrap();

        for path in ["src/replaced.go", "src/new/added.go"] {
            replace_file(&root, Path::new(path), "ours").unwrap();
        }

        let texts = |root: &Path| {
            ["src/kept.go", "src/replaced.go", "src/new/added.go"]
                .map(|path| fs::read_to_string(root.join(path)).unwrap_or_default())
        };
        assert_eq!(texts(&root), ["real", "ours", "ours"]);
        assert_eq!(texts(&real), ["real", "real", ""]);
    }
}
