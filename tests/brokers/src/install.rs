//! Installs the servers once, into a folder that all tests share.
//!
//! The folder is `test-servers` in the workspace's target folder, or the value of the environment
//! variable `PUMPHOUSE_TEST_CACHE`. The files next to this crate's `Cargo.toml` pin the versions.
//! If they change, the server is installed again.

use std::ffi::OsString;
use std::fs::{File, TryLockError};
use std::path::{Path, PathBuf};
use std::time::Duration;

use tokio::process::Command;
use tokio::time::{Instant, sleep, timeout};

use crate::{Error, cache};

const FETCH_TIMEOUT: Duration = Duration::from_secs(10 * 60);

/// How long to wait while another process installs the same server. That can take up to
/// `FETCH_TIMEOUT`, so this is longer.
const LOCK_TIMEOUT: Duration = Duration::from_secs(11 * 60);
const LOCK_POLL: Duration = Duration::from_millis(200);

const OUTPUT_TAIL: usize = 2_000;

/// Options that make Java start quickly: only the fast compiler, and no verification of the
/// bytecode. A test's Java program often runs for only seconds.
pub(crate) const JVM_OPTIONS: [&str; 4] = [
    "-XX:+UseSerialGC",
    "-XX:TieredStopAtLevel=1",
    "-XX:+UnlockDiagnosticVMOptions",
    "-XX:-BytecodeVerificationRemote",
];

/// Enough for most Java programs of the tests.
pub(crate) const JVM_MEMORY: [&str; 2] = ["-Xms32m", "-Xmx256m"];

/// How to install a server into an empty folder.
#[derive(Debug)]
pub(crate) struct Recipe {
    pub(crate) server: &'static str,
    /// The names and contents of the files that the steps find in the folder.
    pub(crate) files: &'static [(&'static str, &'static str)],
    pub(crate) steps: &'static [Step],
}

/// A command that runs in the server's folder.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Step {
    pub(crate) program: &'static str,
    /// What to install if the program is missing.
    pub(crate) package: &'static str,
    pub(crate) arguments: &'static [&'static str],
}

/// Downloads the dependencies in a `pom.xml`.
pub(crate) const MAVEN: Step = Step {
    program: "mvn",
    package: "maven",
    arguments: &[
        "-q",
        "-B",
        "dependency:copy-dependencies",
        "-DincludeScope=runtime",
        "-DoutputDirectory=lib",
    ],
};

/// Installs the packages in `packages.txt` from conda-forge into the folder `server`. Leaves the
/// folder `downloads` behind.
pub(crate) const MICROMAMBA: Step = Step {
    program: "micromamba",
    package: "micromamba, the installer for conda-forge",
    arguments: &[
        "create",
        "--yes",
        "--quiet",
        "--root-prefix=./downloads",
        "--prefix=./server",
        "--override-channels",
        "--channel=conda-forge",
        "--file=packages.txt",
    ],
};

/// Like `MICROMAMBA`, but removes the downloads afterwards.
pub(crate) const FROM_CONDA_FORGE: &[Step] =
    &[MICROMAMBA, Step { program: "rm", package: "coreutils", arguments: &["-rf", "downloads"] }];

/// Installs the Python packages in `requirements.txt` into `packages`.
pub(crate) const PIP: Step = Step {
    program: "python3",
    package: "python3-pip",
    arguments: &["-m", "pip", "install", "-q", "--target=packages", "-r", "requirements.txt"],
};

/// The Java class path of an installed server.
pub(crate) fn class_path(folder: &Path) -> OsString {
    let mut path = folder.join("classes").into_os_string();
    path.push(":");
    path.push(folder.join("lib").join("*"));
    path
}

pub(crate) fn java(server: &'static str) -> Result<PathBuf, Error> {
    find("java", server, "openjdk-17-jre-headless")
}

pub(crate) fn find(
    program: &'static str,
    server: &'static str,
    package: &'static str,
) -> Result<PathBuf, Error> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    std::env::split_paths(&path)
        .map(|folder| folder.join(program))
        .find(|candidate| candidate.is_file())
        .ok_or(Error::MissingProgram { program, server, package })
}

/// Returns the folder of the server. Installs it first, unless the same recipe has done so.
pub(crate) async fn install_once(recipe: &Recipe) -> Result<PathBuf, Error> {
    let root = cache::root();
    let folder = root.join(recipe.server);
    if is_installed(recipe, &folder) {
        return Ok(folder);
    }
    let programs = recipe.steps.iter().map(|step| find(step.program, recipe.server, step.package));
    let programs: Vec<PathBuf> = programs.collect::<Result<_, _>>()?;
    std::fs::create_dir_all(&root).map_err(Error::path("creating", &root))?;
    let _lock = lock(&root.join(format!("{}.lock", recipe.server))).await?;
    if !is_installed(recipe, &folder) {
        fetch(recipe, &programs, &folder).await?;
    }
    Ok(folder)
}

/// The content of `.installed`, which is written last. It changes with the recipe.
fn fingerprint(recipe: &Recipe) -> String {
    format!("{recipe:?}")
}

fn is_installed(recipe: &Recipe, folder: &Path) -> bool {
    std::fs::read_to_string(folder.join(".installed"))
        .is_ok_and(|found| found == fingerprint(recipe))
}

async fn lock(path: &Path) -> Result<File, Error> {
    let file = File::create(path).map_err(Error::path("creating", path))?;
    let deadline = Instant::now() + LOCK_TIMEOUT;
    loop {
        match file.try_lock() {
            Ok(()) => return Ok(file),
            Err(TryLockError::WouldBlock) if Instant::now() < deadline => sleep(LOCK_POLL).await,
            Err(error) => return Err(Error::path("locking", path)(error.into())),
        }
    }
}

async fn fetch(recipe: &Recipe, programs: &[PathBuf], folder: &Path) -> Result<(), Error> {
    if folder.exists() {
        std::fs::remove_dir_all(folder).map_err(Error::path("removing", folder))?;
    }
    std::fs::create_dir_all(folder).map_err(Error::path("creating", folder))?;
    for (name, content) in recipe.files {
        let path = folder.join(name);
        let parent = path.parent().unwrap_or(folder);
        std::fs::create_dir_all(parent).map_err(Error::path("creating", parent))?;
        std::fs::write(&path, content).map_err(Error::path("writing", &path))?;
    }
    for (step, program) in recipe.steps.iter().zip(programs) {
        run(recipe.server, step, program, folder).await?;
    }
    let mark = folder.join(".installed");
    std::fs::write(&mark, fingerprint(recipe)).map_err(Error::path("writing", &mark))
}

async fn run(
    server: &'static str,
    step: &Step,
    program: &Path,
    folder: &Path,
) -> Result<(), Error> {
    let mut command = Command::new(program);
    command.args(step.arguments).current_dir(folder).kill_on_drop(true);
    let failed = |detail| Error::Install { server, detail };
    let output = timeout(FETCH_TIMEOUT, command.output())
        .await
        .map_err(|_| failed(format!("timed out after {} s", FETCH_TIMEOUT.as_secs())))?
        .map_err(Error::path("running", program))?;
    if output.status.success() {
        return Ok(());
    }
    Err(failed(format!("{}: {}", output.status, tail(&output.stdout, &output.stderr))))
}

fn tail(stdout: &[u8], stderr: &[u8]) -> String {
    let all = [stdout, stderr].concat();
    let end = all.get(all.len().saturating_sub(OUTPUT_TAIL)..).unwrap_or(&all);
    String::from_utf8_lossy(end).into_owned()
}
