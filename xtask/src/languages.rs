//! Builds the example handler in languages other than Rust, with `pumphouse build`.
//!
//! A component is only built if its sources or tools changed. A language whose tools are missing is
//! skipped with a message. With `CI=true`, that is an error.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{fs, thread};

use anyhow::{Context, Result, bail};

use crate::cache::cache;
use crate::run::{check, join, root, run};
use crate::tools::{self, Missing, Tool};

/// Files that affect the components of all languages.
const SHARED: [&str; 3] = ["wit", "host/build", "xtask/src/languages.rs"];

struct Language {
    name: &'static str,
    tool: &'static Tool,
    /// Checks the language's programs. `pumphouse build` installs the rest.
    install: fn() -> Result<()>,
    /// The files that affect the component.
    sources: &'static [&'static str],
    build: fn(&Builder, &Path) -> Result<()>,
}

const LANGUAGES: [Language; 4] = [
    Language {
        name: "c",
        tool: &tools::C,
        install: python_with_pip,
        sources: &["guests/c"],
        build: c,
    },
    Language {
        name: "go",
        tool: &tools::GO,
        install: go_modules,
        sources: &["guests/go"],
        build: go,
    },
    Language {
        name: "ts",
        tool: &tools::JAVASCRIPT,
        install: node,
        sources: &["guests/javascript"],
        build: ts,
    },
    Language {
        name: "python",
        tool: &tools::PYTHON,
        install: python_with_pip,
        sources: &["guests/python"],
        build: python,
    },
];

/// Installs the tools, and builds all components that are missing or out of date.
pub(crate) fn build(pumphouse: &Path) -> Result<()> {
    let missing = install();
    for Missing { tool, .. } in &missing {
        if tools::are_required() {
            bail!("missing: {}; {}", tool.name, tool.advice);
        }
        println!("to get {}: {}", tool.name, tool.advice);
    }
    build_available(pumphouse, &missing)
}

/// Installs the tools of all languages. Returns those that are missing.
pub(crate) fn install() -> Vec<Missing> {
    LANGUAGES.iter().filter_map(|language| language.tool.install(language.install)).collect()
}

/// Builds the components of all languages whose tools aren't missing. The languages are built
/// concurrently, because most of their tools use only one core.
pub(crate) fn build_available(pumphouse: &Path, missing: &[Missing]) -> Result<()> {
    let builder = Builder { pumphouse: pumphouse.to_owned() };
    let build = |language: &Language| {
        if missing.iter().any(|missing| missing.tool.name == language.tool.name) {
            return Ok(());
        }
        builder.build(language).with_context(|| format!("the handler in {}", language.name))
    };

    thread::scope(|scope| {
        let builds = LANGUAGES.map(|language| scope.spawn(move || build(&language)));
        builds.into_iter().try_for_each(join)
    })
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
    check(go.current_dir(root().join("guests/go/probes")))
}

struct Builder {
    pumphouse: PathBuf,
}

impl Builder {
    fn build(&self, language: &Language) -> Result<()> {
        let component = folder().join(format!("orders-{}.wasm", language.name));
        let sources = SHARED.iter().chain(language.sources);
        let fingerprint = fingerprint(sources.map(|path| root().join(path)))?;
        let fingerprint_file = component.with_extension("mark");
        if component.exists()
            && fs::read_to_string(&fingerprint_file).is_ok_and(|found| found == fingerprint)
        {
            println!("the handler in {} is up to date", language.name);
            return Ok(());
        }
        (language.build)(self, &component)?;
        Ok(fs::write(fingerprint_file, fingerprint)?)
    }

    fn build_project(&self, project: &Path, component: &Path) -> Result<()> {
        run(&mut self.command(project, component))
    }

    /// `pumphouse build`. The tests of new projects share its tools and caches.
    fn command(&self, project: &Path, component: &Path) -> Command {
        let mut build = Command::new(&self.pumphouse);
        build.args(["build", "-C"]).arg(project).arg("--output").arg(component);
        build.env("XDG_CACHE_HOME", cache().join("user-cache"));
        build
    }
}

fn c(builder: &Builder, component: &Path) -> Result<()> {
    builder.build_project(&root().join("guests/c/probe"), &folder().join("probe-c.wasm"))?;
    builder.build_project(&root().join("guests/c/orders"), component)
}

fn go(builder: &Builder, component: &Path) -> Result<()> {
    builder.build_project(&root().join("guests/go/probes"), &folder().join("probes-go.wasm"))?;
    builder.build_project(&root().join("guests/go/sql"), &folder().join("sql-go.wasm"))?;
    builder.build_project(&root().join("guests/go/orders"), component)
}

/// Builds the probe twice, for its two entries. The components have the same code.
fn ts(builder: &Builder, component: &Path) -> Result<()> {
    let project = folder().join("js");
    for part in ["orders", "probe", "probe.js", "s3", "webhook"] {
        copy(&root().join("guests/javascript").join(part), &project.join(part))?;
    }

    let lambda = folder().join("lambda-ts.wasm");
    for (entry, output) in [("probe.handler", &*lambda), ("probe.handle", component)] {
        run(builder.command(&project, output).args(["--entry", entry]))?;
    }
    Ok(())
}

fn python_with_pip() -> Result<()> {
    let is_usable = "import pip, sys; assert sys.version_info >= (3, 10), sys.version";
    check(Command::new("python3").args(["-c", is_usable]))
}

fn python(builder: &Builder, component: &Path) -> Result<()> {
    builder.build_project(&root().join("guests/python/orders"), component)
}

/// Returns a hash of the files' paths and contents.
fn fingerprint(paths: impl Iterator<Item = PathBuf>) -> Result<String> {
    let mut files = Vec::new();
    paths.into_iter().try_for_each(|path| collect(&path, &mut files))?;
    files.sort();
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
