//! Builds the handlers and installs the workers, in a copy of their sources in `target/everyday`.
//!
//! The folder also has the logs, and the hosts' compiled code. It stays for the next run.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf, absolute};
use std::process::Command;
use std::{env, fs};

use anyhow::{Context, Result, anyhow};
use pumphouse_test_brokers::{Certificate, Fauxqs};

use crate::process::Process;
use crate::rows::{Broker, Entrant, Handler, Language, PYTHON_FETCH, Runner};

const ROUNDS: usize = 5;

pub(crate) fn sources() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

pub(crate) fn repository() -> &'static Path {
    sources().ancestors().nth(3).unwrap_or(sources())
}

/// A `pumphouse` program.
pub(crate) struct Program {
    name: &'static str,
    pub(crate) path: PathBuf,
    /// The folder with this program's copy of the handlers, and the components that it has built.
    folder: PathBuf,
}

impl Program {
    fn from_variable(variable: &str, name: &'static str, parent: &Path) -> Result<Option<Self>> {
        let Some(path) = env::var_os(variable) else { return Ok(None) };
        let folder = parent.join(name);
        copy_folder(&sources().join("handlers"), &folder)?;
        Ok(Some(Self { name, path: absolute(path)?, folder }))
    }
}

pub(crate) struct Setup {
    pub(crate) is_quick: bool,
    pub(crate) rounds: usize,
    current: Program,
    pub(crate) baseline: Option<Program>,
    pub(crate) folder: PathBuf,
    pub(crate) fauxqs: PathBuf,
    pub(crate) node: PathBuf,
    pub(crate) certificate: Certificate,
    /// The result of each preparation step that has run, by name, so that no step runs twice.
    steps: RefCell<BTreeMap<String, Result<(), String>>>,
}

impl Setup {
    pub(crate) fn new(is_quick: bool) -> Result<Self> {
        let rounds = match env::var("PUMPHOUSE_ROUNDS") {
            Ok(text) => text.parse::<NonZeroUsize>().context("invalid PUMPHOUSE_ROUNDS")?.get(),
            Err(_) if is_quick => 1,
            Err(_) => ROUNDS,
        };
        let target = env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into());
        let folder = repository().join(target).join("everyday");
        let current = Program::from_variable("PUMPHOUSE_BINARY", "current", &folder)?
            .context("set PUMPHOUSE_BINARY, or run `cargo xtask bench everyday`")?;
        copy_folder(&sources().join("workers"), &folder.join("workers"))?;
        fs::create_dir_all(folder.join("logs"))?;

        // `sqs-consumer` needs Node 22. Use the one that is installed with fauxqs, our SQS
        // emulator.
        let fauxqs = tokio::runtime::Runtime::new()?.block_on(Fauxqs::install())?;
        let node = fauxqs.join("node_modules/.bin/node");
        Ok(Self {
            is_quick,
            rounds,
            current,
            baseline: Program::from_variable("PUMPHOUSE_BASELINE", "baseline", &folder)?,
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

    pub(crate) fn program(&self, runner: Runner) -> &Program {
        match (runner, &self.baseline) {
            (Runner::Baseline, Some(baseline)) => baseline,
            _ => &self.current,
        }
    }

    /// Pumphouse, followed by the baseline if there is one.
    pub(crate) fn hosts(&self) -> &'static [Runner] {
        match self.baseline {
            Some(_) => &[Runner::Pumphouse, Runner::Baseline],
            None => &[Runner::Pumphouse],
        }
    }

    /// Builds the handler with the runner's program, and returns the path of its component.
    pub(crate) fn component(&self, runner: Runner, handler: Handler) -> Result<PathBuf> {
        let program = self.program(runner);
        if handler.language == Language::Rust {
            self.complete_rust_project(program, handler.folder)?;
        }
        self.build(program, handler.folder, handler.folder)
    }

    /// Builds a Python handler whose code differs for each number.
    pub(crate) fn numbered_component(&self, runner: Runner, number: usize) -> Result<PathBuf> {
        let program = self.program(runner);
        let file = Path::new(PYTHON_FETCH.folder).join("lambda_function.py");
        let code = fs::read_to_string(sources().join("handlers").join(&file))?;

        // Clear the build's cache, so that each handler gets its own snapshot of the interpreter,
        // as separate projects would. The host would compile identical snapshots only once.
        clear_folder(&program.folder.join(PYTHON_FETCH.folder).join(".pumphouse"))?;
        let file = program.folder.join(file);
        fs::write(&file, format!("{code}\n\nHEADERS['x-handler'] = '{number}'\n"))?;
        let component = self.build(program, PYTHON_FETCH.folder, &format!("python-{number}"));
        fs::write(&file, code)?;
        component
    }

    /// Builds the example of a Cloud Run function, and installs its plain worker. Returns the
    /// component, and the worker's command without its last argument.
    pub(crate) fn google_example(&self) -> Result<(PathBuf, Command)> {
        let name = "pubsub-function";
        let project = self.current.folder.join(name);
        copy_folder(&repository().join("guests/python/examples").join(name), &project)?;

        let mut worker = self.python_worker("google", &project.join("requirements.txt"))?;
        worker.arg(project);
        Ok((self.build(&self.current, name, name)?, worker))
    }

    fn build(&self, program: &Program, project: &str, name: &str) -> Result<PathBuf> {
        let component = program.folder.join(format!("{name}.wasm"));
        let mut build = Command::new(&program.path);
        build.args(["build", "-C"]).arg(program.folder.join(project)).arg("-o").arg(&component);
        self.run_once(&format!("build-{}-{name}", program.name), &mut build)?;
        Ok(component)
    }

    /// Copies `Cargo.toml`, the compiler flags and the SDK into a Rust handler's folder, from a
    /// project that `program` creates with `pumphouse new`.
    fn complete_rust_project(&self, program: &Program, name: &str) -> Result<()> {
        let parent = program.folder.join("new");
        clear_folder(&parent)?;
        let mut new = Command::new(&program.path);
        Process::start(new.args(["new", name]).current_dir(&parent), &self.log("new"))?.finish()?;

        let (template, project) = (parent.join(name), program.folder.join(name));
        fs::copy(template.join("Cargo.toml"), project.join("Cargo.toml"))?;
        copy_folder(&template.join(".cargo"), &project.join(".cargo"))?;
        copy_folder(&template.join("sdk"), &project.join("sdk"))
    }

    /// Installs the plain worker for the handler, and returns its command. The caller adds the
    /// arguments about the broker.
    pub(crate) fn worker(&self, Entrant { runner, handler, load }: Entrant) -> Result<Command> {
        let mut command;
        if handler.language == Language::Python {
            // Use the original file, because its relative paths don't work in the copied folder.
            let requirements = sources().join("workers/python/requirements.txt");
            command = self.python_worker("python", &requirements)?;
        } else if runner == Runner::Workerd {
            let folder = self.folder.join("workers/workerd");
            self.install_packages("npm-workerd", &folder)?;

            command = Command::new(&self.node);
            command.arg(folder.join("worker.mjs"));
        } else {
            let folder = self.node_worker(load.broker)?;
            self.node_project(handler)?;

            command = Command::new(&self.node);
            command.arg(folder.join("worker.mjs"));
        }

        command.arg(self.project(handler));
        Ok(command)
    }

    fn python_worker(&self, name: &str, requirements: &Path) -> Result<Command> {
        let folder = self.folder.join("workers").join(name);
        let mut venv = Command::new("python3");
        venv.args(["-m", "venv", "venv"]).current_dir(&folder);
        self.run_once(&format!("venv-{name}"), &mut venv)?;

        let python = folder.join("venv/bin/python");
        let mut pip = Command::new(&python);
        pip.args(["-m", "pip", "install", "-r"]).arg(requirements);
        self.run_once(&format!("pip-{name}"), &mut pip)?;

        let mut command = Command::new(python);
        command.arg(folder.join("worker.py"));
        Ok(command)
    }

    /// Installs the broker's worker for Node, and returns its folder.
    pub(crate) fn node_worker(&self, broker: Broker) -> Result<PathBuf> {
        let folder = self.folder.join("workers").join(broker.node_worker());
        self.install_packages(&format!("npm-worker-{}", broker.key()), &folder)?;
        Ok(folder)
    }

    /// Installs the handler's packages for Node, and returns its folder.
    pub(crate) fn node_project(&self, handler: Handler) -> Result<PathBuf> {
        let folder = self.project(handler);
        self.install_packages(&format!("npm-{}", handler.folder), &folder)?;
        Ok(folder)
    }

    fn project(&self, handler: Handler) -> PathBuf {
        self.current.folder.join(handler.folder)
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

/// Creates the folder, or empties it if it exists.
pub(crate) fn clear_folder(folder: &Path) -> Result<()> {
    if folder.exists() {
        fs::remove_dir_all(folder)?;
    }
    Ok(fs::create_dir_all(folder)?)
}

fn copy_folder(from: &Path, to: &Path) -> Result<()> {
    fs::create_dir_all(to).with_context(|| format!("can't create {}", to.display()))?;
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
