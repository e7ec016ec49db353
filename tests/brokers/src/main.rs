//! Installs the test servers, or runs one until its standard input closes or it gets a signal.

use std::error::Error;
use std::io::{Write, stderr, stdout};
use std::process::ExitCode;
use std::time::Instant;

use pumphouse_test_brokers::{
    SERVERS, ServerKind, Service, install_from_broker_folder, servers_in_broker_folders,
};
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
    format!("{USAGE}\nservers: {}", all_names().join(", "))
}

fn all_names() -> Vec<String> {
    SERVERS.iter().map(|server| server.name.to_owned()).chain(servers_in_broker_folders()).collect()
}

/// Looks up a server by name. `None` if it is defined in a broker's crate instead of `SERVERS`.
/// Fails for an unknown name.
fn find(name: &str) -> Result<Option<&'static ServerKind>, Box<dyn Error>> {
    if !all_names().iter().any(|known| known == name) {
        return Err(usage().into());
    }
    Ok(SERVERS.iter().find(|server| server.name == name))
}

async fn install_all() -> Outcome {
    for name in all_names() {
        install_one(&name).await?;
    }
    Ok(())
}

async fn install_one(name: &str) -> Outcome {
    let server = find(name)?;
    writeln!(stderr(), "installing {name}, which may take a minute")?;
    let start = Instant::now();
    let folder = match server {
        Some(server) => (server.install)().await?,
        None => install_from_broker_folder(name).await?,
    };
    Ok(writeln!(stderr(), "{name} is in {} ({:.0?})", folder.display(), start.elapsed())?)
}

async fn start(name: &str) -> Outcome {
    let Some(server) = find(name)? else {
        let service = Service::start_from_broker_folder(name, &[]).await?;
        return serve(&format!("127.0.0.1:{}", service.port())).await;
    };
    let server = (server.start)().await?;
    serve(&server.address).await
}

/// Prints the endpoint as the only line of standard output. Then waits for a signal, or for
/// standard input to close.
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

/// Waits until standard input closes. Reads on a separate thread, because a pending read on the
/// runtime would keep the process from exiting.
async fn end_of_input() {
    let (ended, wait) = tokio::sync::oneshot::channel();
    std::thread::spawn(move || {
        let _ = std::io::copy(&mut std::io::stdin(), &mut std::io::sink());
        let _ = ended.send(());
    });
    let _ = wait.await;
}
