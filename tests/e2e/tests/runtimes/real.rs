//! The real side of the comparison with handlers. It runs each case in a "worker", a process of
//! Node, CPython or Go.

use std::collections::HashMap;
use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{BufRead as _, BufReader, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{self, Receiver};
use std::thread;

use pumphouse_e2e::{BUILD_TIMEOUT, run_within};
use pumphouse_test_brokers::{install_cpython, install_node};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tempfile::NamedTempFile;

use crate::project::Language;
use crate::servers::Servers;
use crate::side::{Message, Side, is_lifecycle};

/// The prefix of the lines that a worker prints for us. Cases may print anything else.
const ANSWER: &str = "answer: ";

pub(crate) struct RealSide {
    folder: PathBuf,
    /// The program, and its first arguments.
    command: Vec<OsString>,
    variables: Vec<(&'static str, String)>,
    /// The workers of the cases that get several messages.
    running: HashMap<String, Worker>,
    results: HashMap<String, Vec<Result<String, String>>>,
}

impl RealSide {
    /// Installs the runtime and the project's packages, or compiles the project. npm installs into
    /// the project's folder, so the handler's build later uses the same packages. pip and Go write
    /// outside that folder.
    pub(crate) fn prepare(language: Language, folder: &Path, servers: &Servers) -> Self {
        let run_or_panic = |command: &mut Command| {
            let _ = run_within(BUILD_TIMEOUT, command.current_dir(folder), "").ok();
        };
        let mut variables = servers.variables();
        variables.extend([("TZ", "UTC".into()), ("LANG", "C.UTF-8".into())]);

        let command = match language {
            Language::JavaScript => {
                if fs::read_to_string(folder.join("package.json"))
                    .expect("a file")
                    .contains("dependencies")
                {
                    run_or_panic(Command::new("npm").args(["install", "--no-audit", "--no-fund"]));
                }
                let node = servers.runtime.block_on(install_node()).expect("Node");
                vec![node.into(), "worker.js".into()]
            }
            Language::Python => {
                let python = servers.runtime.block_on(install_cpython()).expect("CPython");
                if folder.join("requirements.txt").exists() {
                    let install = ["-m", "pip", "install", "--no-compile", "--target=../packages"];
                    run_or_panic(
                        Command::new(&python).args(install).args(["-r", "requirements.txt"]),
                    );
                }
                variables.push(("PYTHONPATH", "../packages".into()));
                vec![python.into(), "-B".into(), "worker.py".into()]
            }
            Language::Go => {
                let program = folder.with_file_name("worker");
                run_or_panic(Command::new("go").args(["build", "-o"]).arg(&program));
                vec![program.into()]
            }
        };

        let folder = folder.to_owned();
        Self { folder, command, variables, running: HashMap::new(), results: HashMap::new() }
    }

    /// The cases' names, sorted.
    pub(crate) fn list_cases(&self) -> Vec<String> {
        let answer = Worker::start(self.command().arg("--list")).read_answer();
        let mut cases: Vec<String> =
            answer.unwrap_or_else(|it| panic!("can't list the cases: {it}"));
        cases.sort();
        cases
    }

    /// The results of these messages, which all go to one process.
    pub(crate) fn run_all(&self, messages: &[Value]) -> Vec<String> {
        let mut worker = Worker::start(&mut self.command());
        messages
            .iter()
            .map(|it| worker.call(it).unwrap_or_else(|error| panic!("{error}")))
            .collect()
    }

    fn command(&self) -> Command {
        let mut command = Command::new(&self.command[0]);
        command.args(&self.command[1..]).current_dir(&self.folder);
        command.env_clear().envs(self.variables.iter().cloned());
        command
    }
}

impl Side for RealSide {
    const NAME: &'static str = "real";

    fn deliver(&mut self, message: &Message<'_>) {
        let running = self.running.remove(message.case);
        let mut worker = running.unwrap_or_else(|| Worker::start(&mut self.command()));
        self.results.entry(message.case.to_owned()).or_default().push(worker.call(message));

        if is_lifecycle(message.case) {
            self.running.insert(message.case.to_owned(), worker);
        }
    }

    fn stop(&mut self, cases: &[String]) -> Vec<Result<Vec<String>, String>> {
        self.running.clear();
        cases.iter().map(|case| self.results[case].iter().cloned().collect()).collect()
    }
}

/// A process of the real runtime that runs cases. Dropping this closes its input, and waits for its
/// end.
struct Worker {
    process: Child,
    answers: Receiver<String>,
    errors: NamedTempFile,
}

impl Worker {
    fn start(command: &mut Command) -> Self {
        let errors = NamedTempFile::new().expect("a file");
        command.stderr(File::create(errors.path()).expect("a file"));
        let mut process =
            command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("a worker");

        let output = BufReader::new(process.stdout.take().expect("a pipe"));
        let (sender, answers) = mpsc::channel();
        thread::spawn(move || {
            for line in output.split(b'\n').map_while(Result::ok) {
                if let Some(answer) = String::from_utf8_lossy(&line).strip_prefix(ANSWER) {
                    let _ = sender.send(answer.to_owned());
                }
            }
        });
        Self { process, answers, errors }
    }

    fn call(&mut self, message: &impl Serialize) -> Result<String, String> {
        let line = serde_json::to_string(message).expect("JSON");
        // Ignores errors. If the process has ended, `read_answer` reports that.
        let _ = writeln!(self.process.stdin.as_ref().expect("a pipe"), "{line}");
        self.read_answer()
    }

    /// Reads the next answer. If none comes, the error contains what the process has printed to its
    /// standard error.
    fn read_answer<T: DeserializeOwned>(&mut self) -> Result<T, String> {
        match self.answers.recv_timeout(pumphouse_e2e::TIMEOUT) {
            Ok(answer) => Ok(serde_json::from_str(&answer).expect("JSON")),
            Err(cause) => {
                let _ = self.process.kill();
                let errors = fs::read_to_string(self.errors.path()).unwrap_or_default();
                Err(format!("no answer ({cause})\n{errors}"))
            }
        }
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        drop(self.process.stdin.take());
        // Waits for the process to end: the channel closes when its output does.
        let _ = self.answers.recv_timeout(pumphouse_e2e::TIMEOUT);
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
