//! Builds the Dockerfile, on the real base images or on stand-ins. A stand-in is an image made from
//! this machine's files, for machines that can't reach a registry.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;

use super::docker::{IMAGE, PROJECT, docker};
use crate::run::{root, run};

/// Where the images come from that we don't build.
pub(super) enum BaseImages {
    Registry,
    StandIns { program: PathBuf },
}

impl BaseImages {
    pub(super) fn from_env() -> Self {
        match std::env::var_os("PUMPHOUSE_BINARY") {
            Some(program) => Self::StandIns { program: program.into() },
            None => Self::Registry,
        }
    }

    pub(super) fn describe(&self) -> String {
        match self {
            Self::Registry => "The base images are the real ones. Without a registry, set \
                PUMPHOUSE_BINARY to a finished program."
                .to_owned(),
            Self::StandIns { program } => format!(
                "The base images and PostgreSQL's image are stand-ins from this machine's files.\n\
                 The build copies {}, so compiling and the real images' libraries are not tested.",
                program.display()
            ),
        }
    }

    pub(super) fn build_arguments(&self) -> Vec<String> {
        match self {
            Self::Registry => Vec::new(),
            Self::StandIns { .. } => vec![
                format!("BUILD_IMAGE={}", stand_in("build")),
                format!("RUNTIME_IMAGE={}", stand_in("runtime")),
                // The stand-in for cargo copies `program` into the target folder, which Docker
                // caches. A separate cache keeps real builds from finding it there.
                format!("BUILDKIT_CACHE_MOUNT_NS={PROJECT}"),
            ],
        }
    }

    pub(super) fn build_image(&self, folder: &Path) -> Result<()> {
        if let Self::StandIns { program } = self {
            let mut script = Command::new("bash");
            script.arg(root().join("xtask/src/packages/stand-ins.sh"));
            run(script.arg(program).arg(stand_in("")).arg(folder.join("stand-in")))?;
        }

        let mut build = docker(&["build", "--tag", IMAGE]);
        for argument in self.build_arguments() {
            build.args(["--build-arg", &argument]);
        }
        run(build.arg("."))
    }
}

/// The name of a stand-in's image.
pub(super) fn stand_in(role: &str) -> String {
    format!("{PROJECT}-stand-in-{role}")
}
