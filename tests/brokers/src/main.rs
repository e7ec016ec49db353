//! Installs the test servers, or runs one until its standard input closes or it gets a signal.

use std::error::Error;
use std::io::{Write, stderr, stdout};
use std::process::ExitCode;
use std::time::Instant;

use pumphouse_test_brokers::{
    ElasticMq, Fauxqs, Postgres, PubsubEmulator, RocketMq, Setup, install,
};
use tokio::signal::unix::{SignalKind, signal};

const USAGE: &str =
    "usage: pumphouse-test-brokers install [fauxqs|elasticmq|pubsub|rocketmq|postgres|moto]
       pumphouse-test-brokers start fauxqs|elasticmq|pubsub|rocketmq|postgres";

type Outcome = Result<(), Box<dyn Error>>;

#[tokio::main]
async fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let outcome = match arguments.as_slice() {
        ["install"] => install_all().await,
        ["install", server] => install_one(server).await,
        ["start", "fauxqs"] => start_fauxqs().await,
        ["start", "pubsub"] => start_pubsub().await,
        ["start", "rocketmq"] => start_rocketmq().await,
        ["start", "elasticmq"] => start_elasticmq().await,
        ["start", "postgres"] => start_postgres().await,
        _ => Err(USAGE.into()),
    };
    let Err(error) = outcome else { return ExitCode::SUCCESS };
    let _ = writeln!(stderr(), "{error}");
    if let Some(cause) = error.source() {
        let _ = writeln!(stderr(), "because: {cause}");
    }
    ExitCode::FAILURE
}

async fn install_all() -> Outcome {
    install_one("fauxqs").await?;
    install_one("elasticmq").await?;
    install_one("pubsub").await?;
    install_one("rocketmq").await?;
    install_one("postgres").await?;
    install_one("moto").await
}

async fn install_one(server: &str) -> Outcome {
    writeln!(stderr(), "installing {server}, which may take a minute")?;
    let start = Instant::now();
    let folder = match server {
        "fauxqs" => install::fauxqs().await?,
        "elasticmq" => install::elasticmq().await?,
        "pubsub" => install::pubsub().await?,
        "rocketmq" => install::rocketmq().await?,
        "postgres" => install::postgres().await?,
        "moto" => install::moto().await?,
        _ => return Err(USAGE.into()),
    };
    Ok(writeln!(stderr(), "{server} is in {} ({:.0?})", folder.display(), start.elapsed())?)
}

async fn start_fauxqs() -> Outcome {
    let server = Fauxqs::start().await?;
    serve(&server.endpoint()).await
}

async fn start_elasticmq() -> Outcome {
    let server = ElasticMq::start().await?;
    serve(&server.endpoint()).await
}

async fn start_pubsub() -> Outcome {
    let server = PubsubEmulator::start().await?;
    serve(&server.endpoint()).await
}

async fn start_rocketmq() -> Outcome {
    let setup = Setup::default().auto_create_topics().auto_create_groups();
    let server = RocketMq::start(setup).await?;
    serve(&server.namesrv()).await
}

async fn start_postgres() -> Outcome {
    let server = Postgres::start().await?;
    serve(&server.create_database().await?).await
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
