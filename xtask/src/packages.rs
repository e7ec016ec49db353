//! `cargo xtask packages`: runs the image, the Compose file and the Kubernetes manifests.
//! See docs/adr/0097-testing-the-packages.md.

mod api_server;
mod certificate;
mod compose;
mod docker;
mod images;
mod pod;
mod rollout;
mod wait;

use std::path::Path;

use anyhow::{Context, Result};

use self::docker::docker;
use self::images::BaseImages;
use crate::run::{check, recreate_folder};

pub(crate) fn test() -> Result<()> {
    check(&mut docker(&["info"])).context("no Docker engine; start one, or set DOCKER_HOST")?;
    let folder = recreate_folder("packages")?;

    // An interrupted run leaves its containers behind.
    docker::remove_all()?;
    let bases = BaseImages::from_env();
    let result = run_steps(&bases, &folder);
    if result.is_err() {
        // Ignores a failure to print the logs, because the test's own error matters more.
        let _ = docker::print_logs();
    }
    result.and(docker::remove_all())?;

    println!("\nAll checks passed. {}", bases.describe());
    Ok(())
}

fn run_steps(bases: &BaseImages, folder: &Path) -> Result<()> {
    println!("{}", bases.describe());
    let manifests = api_server::apply_manifests(folder)?;
    println!("ok: an API server accepts the manifests, under the policy `restricted`");

    bases.build_image(folder)?;
    println!("ok: the Dockerfile builds");

    compose::test(bases, folder)?;
    println!("ok: `docker compose up` handles a message");

    rollout::test(&manifests, folder)
}
