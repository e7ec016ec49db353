//! Builds the example handler and the probes (handlers that test an SDK) in languages other than
//! Rust, with `pumphouse build`.
//!
//! A component is only built if its sources or tools changed.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};

use crate::builds::Build;
use crate::cache::cache;
use crate::run::{check, root};

/// Files that affect the components of all languages.
const SHARED: [&str; 3] = ["wit", "host/build", "xtask/src/languages.rs"];

pub(crate) struct Language {
    name: &'static str,
    /// Checks that the programs that the language needs are installed. `pumphouse build` installs
    /// the rest.
    check_tools: fn() -> Result<()>,
    /// The folder whose files affect the components.
    sources: &'static str,
    /// Builds the language's probes and its example. The argument is the path for the example's
    /// component.
    build_components: fn(&Path) -> Result<()>,
}

pub(crate) const C: Language =
    Language { name: "c", check_tools: python_with_pip, sources: "guests/c", build_components: c };

pub(crate) const GO: Language =
    Language { name: "go", check_tools: go_modules, sources: "guests/go", build_components: go };

pub(crate) const JAVASCRIPT: Language = Language {
    name: "javascript",
    check_tools: node,
    sources: "guests/javascript",
    build_components: javascript,
};

pub(crate) const PYTHON: Language = Language {
    name: "python",
    check_tools: python_with_pip,
    sources: "guests/python",
    build_components: python,
};

impl Language {
    /// Builds the components if they are missing or out of date. Needs the minimal build.
    pub(crate) fn build(&self) -> Result<()> {
        (self.check_tools)()?;

        let component = folder().join(format!("orders-{}.wasm", self.name));
        let sources = SHARED.into_iter().chain([self.sources]);
        let fingerprint = fingerprint(sources.map(|path| root().join(path)))?;
        let fingerprint_file = component.with_extension("mark");
        if component.exists()
            && fs::read_to_string(&fingerprint_file).is_ok_and(|found| found == fingerprint)
        {
            return Ok(());
        }
        (self.build_components)(&component)?;
        Ok(fs::write(fingerprint_file, fingerprint)?)
    }
}

/// The folder of the built components.
fn folder() -> PathBuf {
    root().join("guests/target/languages")
}

/// Checks Node.js and npm.
pub(crate) fn node() -> Result<()> {
    let is_usable = "process.exit(parseInt(process.versions.node) >= 20 ? 0 : 1)";
    check(Command::new("node").args(["-e", is_usable]))?;
    check(Command::new("npm").arg("--version"))
}

/// Downloads the packages that the probes import. This fails if Go is too old.
fn go_modules() -> Result<()> {
    let mut go = Command::new("go");
    go.args(["list", "-deps", "./..."]).env("GOOS", "wasip1").env("GOARCH", "wasm");
    check(go.current_dir(root().join("guests/go/tests/probes")))
}

pub(crate) fn build_project(project: &Path, component: &Path) -> Result<()> {
    check(&mut build_command(project, component))
}

/// Prepares `pumphouse build`. It uses the same cache of compilers as the tests that create new
/// projects.
fn build_command(project: &Path, component: &Path) -> Command {
    let mut build = Command::new(Build::Minimal.pumphouse());
    build.args(["build", "-C"]).arg(project).arg("--output").arg(component);
    build.env("XDG_CACHE_HOME", cache().join("user-cache"));
    build
}

fn c(component: &Path) -> Result<()> {
    build_project(&root().join("guests/c/tests/probe"), &folder().join("probe-c.wasm"))?;
    build_project(&root().join("guests/c/examples/orders"), component)
}

fn go(component: &Path) -> Result<()> {
    build_project(&root().join("guests/go/tests/probes"), &folder().join("probes-go.wasm"))?;
    build_project(&root().join("guests/go/tests/sql"), &folder().join("sql-go.wasm"))?;

    let google = root().join("guests/go/tests/cloud-run");
    build_project(&google.join("registered"), &folder().join("registered-go.wasm"))?;
    build_project(&google.join("background"), &folder().join("background-go.wasm"))?;
    build_project(&root().join("guests/go/examples/orders"), component)
}

/// Builds the JavaScript probe once for each of its entry points.
fn javascript(component: &Path) -> Result<()> {
    let sources = folder().join("js");
    for part in ["examples", "tests"] {
        copy(&root().join("guests/javascript").join(part), &sources.join(part))?;
    }

    let project = sources.join("tests");
    fs::write(project.join("package.json"), r#"{ "main": "probe.js" }"#)?;

    for (entry, output) in [
        ("probe.handler", folder().join("lambda-javascript.wasm")),
        ("on-message", folder().join("cloud-event-javascript.wasm")),
        ("background", folder().join("background-javascript.wasm")),
        ("probe.handle", component.to_owned()),
    ] {
        check(build_command(&project, &output).args(["--entry", entry]))?;
    }
    Ok(())
}

fn python_with_pip() -> Result<()> {
    let is_usable = "import pip, sys; assert sys.version_info >= (3, 10), sys.version";
    check(Command::new("python3").args(["-c", is_usable]))
}

fn python(component: &Path) -> Result<()> {
    build_project(&root().join("guests/python/tests/orders"), component)
}

/// Returns a hash of the files' paths and contents.
fn fingerprint(paths: impl Iterator<Item = PathBuf>) -> Result<String> {
    let mut files = Vec::new();
    paths.into_iter().try_for_each(|path| collect(&path, &mut files))?;
    files.sort();
    // The hash is 64-bit FNV-1a.
    let mut hash = 0xcbf2_9ce4_8422_2325_u64;
    for file in files {
        let bytes = fs::read(&file).with_context(|| format!("{}", file.display()))?;
        let path = file.strip_prefix(root()).unwrap_or(&file).to_string_lossy().into_owned();
        for byte in path.bytes().chain(bytes) {
            hash = (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3);
        }
    }
    Ok(format!("{hash:016x}"))
}

fn collect(path: &Path, files: &mut Vec<PathBuf>) -> Result<()> {
    if !path.is_dir() {
        files.push(path.to_owned());
        return Ok(());
    }
    for entry in fs::read_dir(path)? {
        let entry = entry?.path();
        if !entry.ends_with("__pycache__") && !entry.ends_with(".pumphouse") {
            collect(&entry, files)?;
        }
    }
    Ok(())
}

/// Copies a file, or a folder with its contents.
fn copy(from: &Path, to: &Path) -> Result<()> {
    let mut files = Vec::new();
    collect(from, &mut files)?;
    for file in files {
        let relative = file.strip_prefix(from).unwrap_or(Path::new(""));
        let destination =
            if relative.as_os_str().is_empty() { to.to_owned() } else { to.join(relative) };
        fs::create_dir_all(destination.parent().unwrap_or(to))?;
        fs::copy(&file, destination)?;
    }
    Ok(())
}
