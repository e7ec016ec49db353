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

use crate::{Error, cache, postgres, sdk};

const FETCH_TIMEOUT: Duration = Duration::from_secs(10 * 60);

/// Longer than `FETCH_TIMEOUT`, because another process may be installing the same server.
const LOCK_TIMEOUT: Duration = Duration::from_secs(11 * 60);
const LOCK_POLL: Duration = Duration::from_millis(200);

const OUTPUT_TAIL: usize = 2_000;

/// Little memory and only the fast compiler, because a test's Java program runs for seconds.
pub(crate) const JVM_OPTIONS: [&str; 4] =
    ["-Xms32m", "-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"];

struct Recipe {
    server: &'static str,
    files: &'static [(&'static str, &'static str)],
    steps: &'static [Step],
}

struct Step {
    program: &'static str,
    package: &'static str,
    arguments: &'static [&'static str],
}

/// Downloads the dependencies in a `pom.xml`.
const MAVEN: Step = Step {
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

/// Compiles our Java programs for RocketMQ.
const JAVAC: Step = Step {
    program: "javac",
    package: "openjdk-17-jdk-headless",
    arguments: &["-cp", "lib/*", "-d", "classes", "NoReplication.java", "Client.java"],
};

const FAUXQS: Recipe = Recipe {
    server: "fauxqs",
    files: &[
        ("package.json", include_str!("../fauxqs/package.json")),
        ("package-lock.json", include_str!("../fauxqs/package-lock.json")),
        ("start.mjs", include_str!("../fauxqs/start.mjs")),
    ],
    steps: &[Step {
        program: "npm",
        package: "npm (it comes with Node.js)",
        // Node.js itself is a package with a binary, so no install script has to run.
        arguments: &["ci", "--ignore-scripts", "--no-audit", "--no-fund", "--loglevel=error"],
    }],
};

const ELASTICMQ: Recipe = Recipe {
    server: "elasticmq",
    files: &[("pom.xml", include_str!("../elasticmq/pom.xml"))],
    steps: &[MAVEN],
};

const PUBSUB: Recipe = Recipe {
    server: "pubsub",
    files: &[("curl.conf", include_str!("../pubsub/curl.conf"))],
    steps: &[
        Step { program: "curl", package: "curl", arguments: &["--config", "curl.conf"] },
        Step { program: "tar", package: "tar", arguments: &["-xzf", "emulator.tar.gz"] },
    ],
};

const ROCKETMQ: Recipe = Recipe {
    server: "rocketmq",
    files: &[
        ("pom.xml", include_str!("../rocketmq/pom.xml")),
        ("Client.java", include_str!("../rocketmq/Client.java")),
        ("NoReplication.java", include_str!("../rocketmq/NoReplication.java")),
        (
            "classes/META-INF/service/org.apache.rocketmq.store.ha.HAService",
            include_str!("../rocketmq/ha-service"),
        ),
        ("classes/rmq.logback.xml", include_str!("../rocketmq/rmq.logback.xml")),
    ],
    steps: &[MAVEN, JAVAC],
};

const MOTO: Recipe = Recipe {
    server: "moto",
    files: &[
        ("requirements.txt", include_str!("../moto/requirements.txt")),
        ("start.py", include_str!("../moto/start.py")),
    ],
    steps: &[
        Step { program: "python3", package: "python3-venv", arguments: &["-m", "venv", "venv"] },
        Step {
            program: "sh",
            package: "a shell",
            // Compiling all modules in advance takes longer than the tests.
            arguments: &[
                "-c",
                "venv/bin/pip install -q --no-compile --no-deps -r requirements.txt",
            ],
        },
    ],
};

const POSTGRES: Recipe = Recipe {
    server: "postgres",
    files: &[
        ("download.sh", include_str!("../postgres/download.sh")),
        ("run.sh", include_str!("../postgres/run.sh")),
    ],
    steps: &[Step { program: "sh", package: "a shell", arguments: &["download.sh"] }],
};

/// Installs moto and httpbin if necessary, and returns their folder.
///
/// # Errors
/// Python is missing, pip fails, or the folder can't be written.
pub async fn moto() -> Result<PathBuf, Error> {
    install_once(&MOTO).await
}

/// Installs fauxqs and Node.js if necessary, and returns their folder.
///
/// # Errors
/// npm is missing or fails, or the folder can't be written.
pub async fn fauxqs() -> Result<PathBuf, Error> {
    install_once(&FAUXQS).await
}

/// Installs ElasticMQ if necessary, and returns its folder.
///
/// # Errors
/// Maven or Java is missing, Maven fails, or the folder can't be written.
pub async fn elasticmq() -> Result<PathBuf, Error> {
    java(ELASTICMQ.server)?;
    install_once(&ELASTICMQ).await
}

/// Returns the script that starts the Pub/Sub emulator. Downloads the emulator, unless Google's SDK
/// has it.
///
/// # Errors
/// Java or curl is missing, the download fails, or the folder can't be written.
pub async fn pubsub() -> Result<PathBuf, Error> {
    java(PUBSUB.server)?;
    if let Some(script) = sdk::pubsub_script()? {
        return Ok(script);
    }
    sdk::existing(install_once(&PUBSUB).await?.join(sdk::SCRIPT))
}

/// Installs RocketMQ and its Java client if necessary, and returns their folder.
///
/// # Errors
/// Maven, Java or its compiler is missing or fails, or the folder can't be written.
pub async fn rocketmq() -> Result<PathBuf, Error> {
    // Check this before Maven: the compiler's package also contains Java.
    find(JAVAC.program, ROCKETMQ.server, JAVAC.package)?;
    install_once(&ROCKETMQ).await
}

/// Returns the folder of PostgreSQL's programs. Downloads Debian's package, unless a server is
/// installed.
///
/// # Errors
/// There is neither a server nor `apt-get`, the download fails, or the folder can't be written.
pub async fn postgres() -> Result<PathBuf, Error> {
    if let Some(folder) = postgres::programs::find_installed().await {
        return Ok(folder);
    }

    let server = POSTGRES.server;
    let missing = Error::MissingProgram { program: "initdb", server, package: "PostgreSQL" };
    find("apt-get", server, "apt").map_err(|_| missing)?;
    install_once(&POSTGRES).await
}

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

async fn install_once(recipe: &Recipe) -> Result<PathBuf, Error> {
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

/// The content of `.installed`, which is written last. It changes with the files of the recipe.
fn fingerprint(recipe: &Recipe) -> String {
    recipe.files.iter().map(|(_, content)| *content).collect()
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
