//! `pumphouse build` and `pumphouse wrap`. The crate `pumphouse_build` does the work.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, anyhow, ensure};
use pumphouse_build::{Output, read_entry, save_entry, wrap_module};
use pumphouse_sandbox::{Limits, SandboxSettings};

use crate::args::{Build, CONFIG_FILE, Wrap};
use crate::exit::{Exit, note, print};
use crate::input::read;
use crate::output::progress::ProgressLines;
use crate::output::render;

pub(crate) fn build(arguments: &Build) -> Result<Exit> {
    build_component(arguments)?;
    if let Some(warning) = env_file_warning(".".as_ref()) {
        note(warning);
    }

    // Save `--entry` as the project's entry point, but not with `--output`: the user may then be
    // building one of several functions in this folder.
    if let Build { entry: Some(entry), output: None } = arguments {
        save_entry(CONFIG_FILE.as_ref(), entry).with_context(|| {
            format!("can't save the entry point; set `build.entry` in {CONFIG_FILE} yourself")
        })?;
        note(format!("saved {entry} in {CONFIG_FILE}; `dev`, `test` and `deploy` use it too"));
    }
    Ok(Exit::Done)
}

/// Fails if the file of `--config` has a `build.entry` that differs from the project's own. A build
/// uses only the project's, so the user would deploy the wrong function.
pub(super) fn refuse_other_entry(config: &Path) -> Result<()> {
    let Some(entry) = read_entry(config)? else { return Ok(()) };
    ensure!(
        read_entry(CONFIG_FILE.as_ref())?.as_ref() == Some(&entry),
        "`build.entry` counts only in the project's {CONFIG_FILE}, not in {}; run \
         `pumphouse build --entry {entry} --output FILE`, and deploy that file",
        config.display()
    );
    Ok(())
}

/// Builds the project in the current folder, and returns the path of the component.
pub(super) fn build_component(arguments: &Build) -> Result<PathBuf> {
    let entry = match &arguments.entry {
        Some(entry) => Some(entry.clone()),
        None => read_entry(CONFIG_FILE.as_ref())?,
    };
    let from = entry.as_ref().map(|entry| format!(" from {entry}")).unwrap_or_default();

    let progress = ProgressLines::start("building");
    let output = pumphouse_build::build(entry, arguments.output.clone())?;
    drop(progress);
    let size = render::size(output.size as u64);
    print(format!("created {} ({size}){from}", output.path.display()));
    if let Some(warning) = size_warning(&output) {
        note(warning);
    }
    Ok(output.path)
}

/// A warning if the component exceeds a host's default limit for its size or its memory. A host
/// would refuse such a component, but only the build knows which packages make it so large.
fn size_warning(output: &Output) -> Option<String> {
    const MAX_PACKAGES: usize = 5;
    let max_size = SandboxSettings::default().max_component_bytes;
    let max_memory = Limits::default().memory;

    let problem = if output.size as u64 > max_size {
        format!(
            "a host refuses components above {}MiB; leave out files, dependencies or debugging \
             information",
            max_size >> 20
        )
    } else if output.initial_memory > max_memory {
        format!(
            "the handler needs {}MiB of memory to start, and `limits.memory` is {}MiB by default",
            output.initial_memory.div_ceil(1 << 20),
            max_memory >> 20
        )
    } else {
        return None;
    };

    let describe = |(name, size): &(String, u64)| format!("{name} ({})", render::size(*size));
    let largest = Vec::from_iter(output.packages.iter().take(MAX_PACKAGES).map(describe));
    Some(match largest.join(", ").as_str() {
        "" => format!("warning: {problem}"),
        names => format!("warning: {problem}\nthe packages with the most code are {names}"),
    })
}

/// A warning if the project has a `.env` file, which the component won't include. A handler that
/// lacks one of those variables may silently use a default, and acknowledge messages without doing
/// its work.
fn env_file_warning(project: &Path) -> Option<&'static str> {
    project.join(".env").is_file().then_some(
        "warning: the component doesn't include .env; give the handler its values as settings and \
         secrets",
    )
}

pub(crate) fn wrap(arguments: &Wrap) -> Result<Exit> {
    let module = read(&arguments.module, SandboxSettings::default().max_component_bytes)?;
    let path = arguments.module.display();
    let component = wrap_module(&module).map_err(|error| {
        anyhow!("can't turn {path} into a component: {error:#}; see docs/guides/components.md")
    })?;

    let output = &arguments.output;
    std::fs::write(output, &component)
        .with_context(|| format!("can't write {}", output.display()))?;
    print(format!("created {} ({})", output.display(), render::size(component.len() as u64)));
    Ok(Exit::Done)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_file_named_env_gets_a_warning() {
        let project = tempfile::tempdir().unwrap();
        let path = project.path().join(".env");

        // Some projects have a folder `.env` with their Python virtual environment.
        std::fs::create_dir(&path).unwrap();
        assert_eq!(env_file_warning(project.path()), None);
        std::fs::remove_dir(&path).unwrap();
        std::fs::write(&path, "BUCKET=a").unwrap();
        assert!(env_file_warning(project.path()).is_some());
    }

    #[test]
    fn only_a_component_above_a_limit_gets_a_warning_and_it_names_the_packages() {
        let warning = |size, initial_memory| {
            let packages = vec![("firebase-admin".to_owned(), 3 << 20)];
            size_warning(&Output { path: PathBuf::new(), size, initial_memory, packages })
        };

        assert_eq!(warning(128 << 20, 64 << 20), None);
        assert!(warning((128 << 20) + 1, 0).unwrap().contains("above 128MiB"));
        let text = warning(0, 174 << 20).unwrap();
        assert!(text.contains("174MiB") && text.contains("firebase-admin (3.0MiB)"), "{text}");
    }
}
