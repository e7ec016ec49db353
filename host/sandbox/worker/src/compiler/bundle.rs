//! Finds and lists a component's bundle of files.
//!
//! The files are a tar archive in a custom section. The archive isn't compressed, because it would
//! have to be unpacked during calls, in native code, which a call's deadline can't interrupt.

use std::io;

use pumphouse_protocol::bundle::{
    BundleIndex, FILES_SECTION, MAX_PATH_BYTES, is_temporary, resolve,
};
use pumphouse_protocol::common::escape;
use pumphouse_protocol::compile::CompileError;
use pumphouse_protocol::encode;
use wasmparser::{Parser, Payload};

// Limits for the list of files, which stays in the worker's memory.
const MAX_ENTRIES: usize = 50_000;
const MAX_TOTAL_PATH_BYTES: usize = 4 * 1024 * 1024;

/// The magic bytes and the version, with which a component starts.
const HEADER_BYTES: usize = 8;
const MAX_SHOWN_BYTES: usize = 200;

const SEVERAL_ARCHIVES: &str = "several of its parts have bundled files, but a handler has only one \
    file system; see docs/guides/components.md";

/// Splits a component into its code, which is still a component, and the archive of its files.
///
/// A build puts the archive at the very end, and only there can it be cut off. If another tool has
/// since composed or extended the component, the archive is elsewhere, and stays in the returned
/// code too.
///
/// Parse the component's `Requirements` first, because that refuses components that are nested too
/// deeply.
pub(crate) fn split(component: &[u8]) -> Result<(&[u8], Option<&[u8]>), CompileError> {
    let (mut code, mut archive) = (component, None);
    let mut depth = 0;
    // Where the previous section of the outermost component ends.
    let mut previous_end = HEADER_BYTES;
    for payload in Parser::new(0).parse_all(component).map_while(Result::ok) {
        match &payload {
            Payload::Version { .. } => depth += 1,
            Payload::End(_) => depth -= 1,
            Payload::CustomSection(section) if section.name() == FILES_SECTION => {
                if archive.replace(section.data()).is_some() {
                    return Err(CompileError::Incompatible(SEVERAL_ARCHIVES.to_owned()));
                }
                if depth == 1 && section.range().end == component.len() {
                    code = component.get(..previous_end).unwrap_or(component);
                }
            }
            _ => {}
        }

        if depth == 1
            && let Some((_id, content)) = payload.as_section()
        {
            previous_end = content.end;
        }
    }
    Ok((code, archive))
}

/// Returns a bundle as the host stores it: an index of the archive's files, followed by the
/// archive.
pub(super) fn with_index(archive: &[u8]) -> Result<Vec<u8>, CompileError> {
    let index = refuse_sparse_files(archive).and_then(|()| list(archive)).map_err(|error| {
        let problem = escape(&error.to_string(), MAX_SHOWN_BYTES);
        CompileError::Invalid(format!("can't read its bundled files: {problem}"))
    })?;
    Ok([&encode(&index), archive].concat())
}

/// Fails if the archive has a sparse file. This must come before `list`, in which the crate `tar`
/// would read the file's whole list of holes. That needs several times the list's size in memory.
fn refuse_sparse_files(archive: &[u8]) -> io::Result<()> {
    let mut archive = tar::Archive::new(io::Cursor::new(archive));
    // Ignore errors here. In raw mode, the crate `tar` disregards the sizes in PAX headers, so even
    // a valid archive can cause an error. `list` finds the real errors.
    for entry in archive.entries_with_seek()?.raw(true).map_while(Result::ok) {
        if entry.header().entry_type().is_gnu_sparse() {
            let name = String::from_utf8_lossy(&entry.header().path_bytes()).into_owned();
            return Err(io::Error::other(format!("not a complete, regular file: {name}")));
        }
    }
    Ok(())
}

fn list(archive: &[u8]) -> io::Result<BundleIndex> {
    let mut index = BundleIndex::new();
    let mut path_bytes = 0;
    for entry in tar::Archive::new(io::Cursor::new(archive)).entries_with_seek()? {
        let entry = entry?;
        // Cut the name before copying it. It can be as long as the whole archive, and replacing
        // invalid UTF-8 can triple its size.
        let bytes = entry.path_bytes();
        let name = String::from_utf8_lossy(bytes.get(..=MAX_PATH_BYTES).unwrap_or(&bytes));
        let refuse = |problem: &str| io::Error::other(format!("{problem}: {name}"));

        let start = entry.raw_file_position();
        let content = start..start.saturating_add(entry.size());
        let kind = entry.header().entry_type();
        if kind.is_dir() {
            continue;
        }
        if !kind.is_file() || content.end > archive.len() as u64 {
            return Err(refuse("not a complete, regular file"));
        }

        let path = resolve("", &name).ok_or_else(|| refuse("the path is too long"))?;
        if path.is_empty() || is_temporary(&path) {
            return Err(refuse("the path is reserved"));
        }

        for (end, _) in path.match_indices('/') {
            let folder = path.get(..end).unwrap_or_default();
            match index.insert(folder.to_owned(), None) {
                None => path_bytes += folder.len(),
                Some(Some(_file)) => return Err(refuse("a folder of the path is a file")),
                Some(None) => {}
            }
        }
        if index.insert(path.clone(), Some(content)).is_some() {
            return Err(refuse("the path occurs twice"));
        }

        path_bytes += path.len();
        if index.len() > MAX_ENTRIES || path_bytes > MAX_TOTAL_PATH_BYTES {
            return Err(io::Error::other(format!(
                "there are more than {MAX_ENTRIES}, or their paths are too long"
            )));
        }
    }

    Ok(index)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn archive(files: &[(&str, &str)]) -> Vec<u8> {
        let mut archive = tar::Builder::new(Vec::new());
        for (path, text) in files {
            let mut header = tar::Header::new_gnu();
            header.set_size(text.len() as u64);
            archive.append_data(&mut header, path, text.as_bytes()).unwrap();
        }
        archive.into_inner().unwrap()
    }

    const FILES: &str = r#"(@custom "pumphouse:files" "archive")"#;

    fn component(fields: &str) -> Vec<u8> {
        wat::parse_str(format!("(component {fields})")).unwrap()
    }

    #[test]
    fn files_at_the_end_are_cut_off_the_code() {
        let code = component("(core module (func))");
        assert_eq!(split(&code).unwrap(), (&code[..], None));

        let with_files = component(&format!("(core module (func)) {FILES}"));
        assert_eq!(split(&with_files).unwrap(), (&code[..], Some(&b"archive"[..])));
    }

    #[test]
    fn files_are_found_after_a_tool_has_composed_or_extended_the_component() {
        for fields in [format!("(component) (component {FILES})"), format!("{FILES} (core module)")]
        {
            let whole = component(&fields);
            assert_eq!(split(&whole).unwrap(), (&whole[..], Some(&b"archive"[..])));
        }
    }

    #[test]
    fn two_parts_with_files_are_refused() {
        let error = split(&component(&format!("(component {FILES}) {FILES}"))).unwrap_err();
        assert_eq!(error, CompileError::Incompatible(SEVERAL_ARCHIVES.to_owned()));
    }

    #[test]
    fn a_file_with_a_long_path_is_found() {
        let long_path = "folder/".repeat(30) + "b";
        let archive = archive(&[("a", "first"), (&long_path, "second")]);

        let content = list(&archive).unwrap()[&long_path].clone().unwrap();
        assert_eq!(&archive[content.start as usize..content.end as usize], b"second");
    }

    #[test]
    fn an_invalid_archive_is_refused_with_the_path() {
        let mut link = tar::Builder::new(Vec::new());
        let mut header = tar::Header::new_gnu();
        header.set_entry_type(tar::EntryType::Symlink);
        header.set_size(0);
        link.append_link(&mut header, "key", "/etc/passwd").unwrap();

        for (archive, expected) in [
            (link.into_inner().unwrap(), "regular file: key"),
            (archive(&[("a", "text")])[..514].to_vec(), "regular file: a"),
            (archive(&[("tmp/a", "")]), "reserved: tmp/a"),
            (archive(&[("a", ""), ("a", "")]), "twice: a"),
            (archive(&[("a", ""), ("a/b", "")]), "is a file: a/b"),
        ] {
            let error = list(&archive).unwrap_err().to_string();
            assert!(error.ends_with(expected), "{error}");
        }
    }

    #[test]
    fn a_sparse_file_is_refused_before_its_holes_are_read() {
        let mut header = tar::Header::new_gnu();
        header.set_entry_type(tar::EntryType::GNUSparse);
        header.set_size(0);
        // The header announces a list of holes, but none follows. An attempt to read that list
        // would give another error than the one expected below.
        header.as_gnu_mut().unwrap().isextended = [1];
        header.set_cksum();

        let error = refuse_sparse_files(header.as_bytes()).unwrap_err().to_string();
        assert!(error.contains("regular file"), "{error}");
    }

    #[test]
    fn folders_count_towards_the_limits() {
        let paths: Vec<_> = (0..30).map(|n| format!("{n}/{}f", "a/".repeat(500))).collect();
        let files: Vec<_> = paths.iter().map(|path| (path.as_str(), "")).collect();
        assert!(list(&archive(&files)).unwrap_err().to_string().contains("too long"));
    }
}
