//! Builds the handlers and installs the workers, in a copy of their sources in `target/everyday`.
//!
//! The folder also has the logs, and the hosts' compiled code. It stays for the next run.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf, absolute};
use std::process::Command;
use std::{env, fs};

use anyhow::{Context, Result, anyhow};
use pumphouse_test_brokers::{Certificate, Fauxqs};

use crate::process::Process;
use crate::rows::{Broker, Handler};

pub(crate) fn sources() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

pub(crate) fn repository() -> &'static Path {
    sources().ancestors().nth(3).unwrap_or(sources())
}

pub(crate) struct Setup {
    pub(crate) is_quick: bool,
    pub(crate) pumphouse: PathBuf,
    pub(crate) folder: PathBuf,
    pub(crate) fauxqs: PathBuf,
    pub(crate) node: PathBuf,
    pub(crate) certificate: Certificate,
    /// The steps that have run, each with its error.
    steps: RefCell<BTreeMap<String, Result<(), String>>>,
}

impl Setup {
    pub(crate) fn new(is_quick: bool) -> Result<Self> {
        let pumphouse = env::var_os("PUMPHOUSE_BINARY")
            .context("set PUMPHOUSE_BINARY, or run `cargo xtask bench everyday`")?;
        let target = env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into());
        let folder = repository().join(target).join("everyday");
        for part in ["handlers", "workers"] {
            copy_folder(&sources().join(part), &folder.join(part))
                .with_context(|| format!("can't copy {part} to {}", folder.display()))?;
        }
        fs::create_dir_all(folder.join("logs"))?;

        // `sqs-consumer` needs Node 22, which fauxqs brings along.
        let fauxqs = tokio::runtime::Runtime::new()?.block_on(Fauxqs::install())?;
        let node = fauxqs.join("node_modules/.bin/node");
        Ok(Self {
            is_quick,
            pumphouse: absolute(pumphouse)?,
            certificate: Certificate::make(&folder, "service")?,
            node: if node.exists() { node } else { "node".into() },
            folder,
            fauxqs,
            steps: RefCell::default(),
        })
    }

    pub(crate) fn log(&self, name: &str) -> PathBuf {
        self.folder.join(format!("logs/{name}.log"))
    }

    /// Builds the handler, and returns the path of its component.
    pub(crate) fn component(&self, handler: Handler) -> Result<PathBuf> {
        let component = self.folder.join(format!("{}.wasm", handler.folder));
        let mut build = Command::new(&self.pumphouse);
        build.args(["build", "-C"]).arg(self.project(handler)).arg("-o").arg(&component);
        self.run_once(&format!("build-{}", handler.folder), &mut build)?;
        Ok(component)
    }

    /// Installs the plain worker for the handler, and returns the start of its command.
    pub(crate) fn worker(&self, handler: Handler, broker: Broker) -> Result<Command> {
        let mut command;
        if handler.is_python {
            let folder = self.folder.join("workers/python");
            let python = folder.join("venv/bin/python");
            let mut venv = Command::new("python3");
            self.run_once("venv", venv.args(["-m", "venv", "venv"]).current_dir(&folder))?;
            let mut pip = Command::new(&python);
            pip.args(["-m", "pip", "install", "-r", "requirements.txt"]).current_dir(&folder);
            self.run_once("pip", &mut pip)?;

            command = Command::new(python);
            command.arg(folder.join("worker.py"));
        } else {
            let folder = self.node_worker(broker)?;
            self.install_packages(&format!("npm-{}", handler.folder), &self.project(handler))?;

            command = Command::new(&self.node);
            command.arg(folder.join("worker.mjs"));
        }

        command.arg(self.project(handler));
        Ok(command)
    }

    /// Installs the broker's worker for Node, and returns its folder.
    pub(crate) fn node_worker(&self, broker: Broker) -> Result<PathBuf> {
        let folder = self.folder.join("workers").join(broker.node_worker());
        self.install_packages(&format!("npm-worker-{}", broker.key()), &folder)?;
        Ok(folder)
    }

    fn project(&self, handler: Handler) -> PathBuf {
        self.folder.join("handlers").join(handler.folder)
    }

    fn install_packages(&self, step: &str, folder: &Path) -> Result<()> {
        // Unlike `npm ci`, this keeps what an earlier run has installed.
        let arguments = ["install", "--no-save", "--ignore-scripts", "--no-audit", "--no-fund"];
        self.run_once(step, Command::new("npm").args(arguments).current_dir(folder))
    }

    fn run_once(&self, step: &str, command: &mut Command) -> Result<()> {
        let mut steps = self.steps.borrow_mut();
        let result = steps.entry(step.to_owned()).or_insert_with(|| {
            eprintln!("preparing: {step}");
            let result = Process::start(command, &self.log(step)).and_then(Process::finish);
            result.map_err(|error| format!("{step}: {error:#}"))
        });
        result.clone().map_err(|error| anyhow!(error))
    }
}

fn copy_folder(from: &Path, to: &Path) -> Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let copy = to.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            copy_folder(&entry.path(), &copy)?;
        } else {
            fs::copy(entry.path(), copy)?;
        }
    }
    Ok(())
}
