//! `pumphouse sdk`: adds the SDK to an existing project, or updates the project's copy.

use anyhow::Result;
use pumphouse_build::write_sdk;

use crate::exit::{Exit, note, print};

pub(crate) fn sdk() -> Result<Exit> {
    let current = std::env::current_dir()?;
    let copy = write_sdk(&current)?;

    let folder = copy.folder.strip_prefix(&current).unwrap_or(&copy.folder);
    if copy.is_update {
        print(format!("updated the SDK in {}/", folder.display()));
    } else {
        print(format!("wrote the SDK to {}/; {}", folder.display(), copy.usage));
    }

    for file in copy.other_files {
        let file = folder.join(file);
        note(format!(
            "warning: {} isn't part of the SDK; remove it if it came from an older version",
            file.display()
        ));
    }
    Ok(Exit::Done)
}
