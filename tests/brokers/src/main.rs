//! Installs the test servers, or runs one until its standard input closes or it gets a signal.

use std::error::Error;
use std::io::{Write, stderr, stdout};
use std::process::ExitCode;
use std::time::Instant;

use pumphouse_test_brokers::{SERVERS, ServerKind};
use tokio::signal::unix::{SignalKind, signal};

const USAGE: &str = "usage: pumphouse-test-brokers install [SERVER] | start SERVER";

type Outcome = Result<(), Box<dyn Error>>;

#[tokio::main]
async fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let outcome = match arguments.as_slice() {
        ["install"] => install_all().await,
        ["install", server] => install_one(server).await,
        ["start", server] => start(server).await,
        _ => Err(usage().into()),
    };
    let Err(error) = outcome else { return ExitCode::SUCCESS };
    let _ = writeln!(stderr(), "{error}");
    if let Some(cause) = error.source() {
        let _ = writeln!(stderr(), "because: {cause}");
    }
    ExitCode::FAILURE
}

fn usage() -> String {
    let names: Vec<&str> = SERVERS.iter().map(|server| server.name).collect();
    format!("{USAGE}\nservers: {}", names.join(", "))
}

fn find(name: &str) -> Result<&'static ServerKind, Box<dyn Error>> {
    Ok(SERVERS.iter().find(|server| server.name == name).ok_or_else(usage)?)
}

async fn install_all() -> Outcome {
    for server in SERVERS {
        install_one(server.name).await?;
    }
    Ok(())
}

async fn install_one(name: &str) -> Outcome {
    let server = find(name)?;
    writeln!(stderr(), "installing {name}, which may take a minute")?;
    let start = Instant::now();
    let folder = (server.install)().await?;
    Ok(writeln!(stderr(), "{name} is in {} ({:.0?})", folder.display(), start.elapsed())?)
}

async fn start(name: &str) -> Outcome {
    let server = (find(name)?.start)().await?;
    serve(&server.address).await
}

/// Prints the endpoint as the only line of standard output, and waits for the end.
async fn serve(endpoint: &str) -> Outcome {
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    writeln!(stdout(), "{endpoint}")?;
    stdout().flush()?;
    tokio::select! {
        _ = terminate.recv() => {}
        _ = interrupt.recv() => {}
        () = end_of_input() => {}
    }
    Ok(())
}

/// Uses a separate thread, because a read on the runtime would keep the process alive.
async fn end_of_input() {
    let (ended, wait) = tokio::sync::oneshot::channel();
    std::thread::spawn(move || {
        let _ = std::io::copy(&mut std::io::stdin(), &mut std::io::sink());
        let _ = ended.send(());
    });
    let _ = wait.await;
}
