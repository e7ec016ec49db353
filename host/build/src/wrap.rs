//! Turns a module from a C or Go compiler into a component.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::{Context, Result, anyhow, bail};
use wasi_preview1_component_adapter_provider::{
    WASI_SNAPSHOT_PREVIEW1_ADAPTER_NAME as PREVIEW1,
    WASI_SNAPSHOT_PREVIEW1_REACTOR_ADAPTER as ADAPTER,
};
use wasmparser::{Parser, Payload};
use wit_component::{ComponentEncoder, StringEncoding, embed_component_metadata};
use wit_parser::{Resolve, UnresolvedPackageGroup, WorldId};

use crate::wit;

/// The start of the WIT *world* for a module, which is the list of its imports and exports. The
/// world may list more imports than the module uses, because the component keeps only the used
/// ones. But the module must have every export of its world. So the function `world` appends only
/// the optional exports that the module has.
const WORLD_START: &str = "
    package pumphouse:wrap;

    world module {
        include pumphouse:worlds/middleware;
        import pumphouse:load/loader@1.0.0;
        import pumphouse:background/last-call@1.0.0;
        import pumphouse:batch/batch-handler@1.0.0;
        import pumphouse:aws/lambda@1.0.0;
        import pumphouse:google/events@1.0.0;
        import pumphouse:sql/session@1.0.0;
        import pumphouse:requests/client@1.0.0;
        import pumphouse:system/file-modes@1.0.0;
        import pumphouse:system/server-names@1.0.0;";

const OPTIONAL_EXPORTS: [&str; 3] =
    ["pumphouse:load/loader@", "pumphouse:background/last-call@", "pumphouse:batch/batch-handler@"];

const MAGIC: &[u8] = b"\0asm";
const CORE_MODULE: &[u8] = &[1, 0, 0, 0];

/// Creates a component from a module that uses the canonical ABI's export names.
pub fn wrap_module(module: &[u8]) -> Result<Vec<u8>> {
    match (module.get(..4), module.get(4..8)) {
        (Some(MAGIC), Some(CORE_MODULE)) => {}
        (Some(MAGIC), Some(_)) => bail!("it is already a component"),
        _ => bail!("it isn't a WebAssembly module"),
    }

    if is_go_program(module) {
        bail!("it was built as a Go program; build it again with -buildmode=c-shared");
    }

    let mut module = without_debug_info(module)?;
    let (resolve, world) = world(&optional_exports(&module)?)?;
    embed_component_metadata(&mut module, &resolve, world, StringEncoding::UTF8)?;
    ComponentEncoder::default().validate(true).module(&module)?.adapter(PREVIEW1, ADAPTER)?.encode()
}

/// Whether Go built the module as a program instead of a library. A program initializes Go's
/// runtime in `_start`, which the host never calls, so every call would trap.
fn is_go_program(module: &[u8]) -> bool {
    let is_go = payloads(module)
        .any(|payload| matches!(payload, Payload::CustomSection(it) if it.name() == "go:buildid"));
    is_go && exports(module).any(|name| name == "_start")
}

/// Returns the entries of `OPTIONAL_EXPORTS` that the module exports. Fails if it exports an
/// unknown interface of Pumphouse, because the component would silently lack that export.
fn optional_exports(module: &[u8]) -> Result<BTreeSet<&'static str>> {
    let mut found = BTreeSet::new();
    // The canonical ABI has several spellings, but each contains the name of the interface.
    for name in exports(module).filter(|name| name.contains("pumphouse:")) {
        if let Some(export) = OPTIONAL_EXPORTS.into_iter().find(|export| name.contains(export)) {
            found.insert(export);
        } else if !name.contains("pumphouse:handler/incoming-handler@") {
            bail!("it exports {name:?}, which this release would never call");
        }
    }
    Ok(found)
}

fn exports(module: &[u8]) -> impl Iterator<Item = &str> {
    let sections = payloads(module).filter_map(|payload| match payload {
        Payload::ExportSection(section) => Some(section),
        _ => None,
    });
    sections.flatten().map_while(Result::ok).map(|export| export.name)
}

/// Iterates over the parts of a module, and stops silently at the first invalid one.
fn payloads(module: &[u8]) -> impl Iterator<Item = Payload<'_>> {
    Parser::new(0).parse_all(module).map_while(Result::ok)
}

/// Removes DWARF debug information, which the host doesn't read. We can't leave that to Zig,
/// because it would also remove the functions' names, which stack traces need.
fn without_debug_info(module: &[u8]) -> Result<Vec<u8>> {
    let mut kept = [MAGIC, CORE_MODULE].concat();
    let mut start = kept.len();
    for payload in Parser::new(0).parse_all(module) {
        let payload = payload?;
        let Some((_, range)) = payload.as_section() else { continue };
        if !matches!(payload, Payload::CustomSection(section) if section.name().starts_with(".debug_"))
        {
            kept.extend(module.get(start..range.end).context("the module is incomplete")?);
        }
        start = range.end;
    }

    Ok(kept)
}

fn world(optional_exports: &BTreeSet<&str>) -> Result<(Resolve, WorldId)> {
    let exports = String::from_iter(optional_exports.iter().map(|it| format!("export {it}1.0.0;")));
    let world = format!("{WORLD_START} {exports} }}");

    let parse = |(path, text): (&str, &str)| {
        UnresolvedPackageGroup::parse(Path::new(path), text)
            .map_err(|(_, error)| anyhow!("{path}: {error}"))
    };
    let dependencies = wit::packages().into_iter().map(parse).collect::<Result<_>>()?;

    let mut resolve = Resolve::default();
    let package = resolve.push_groups(parse(("world.wit", &world))?, dependencies)?;
    let world = resolve.select_world(&[package], Some("module"))?;
    Ok((resolve, world))
}

#[cfg(test)]
mod tests {
    use wasm_encoder::{ExportKind, ExportSection, Module};

    use super::*;

    #[test]
    fn other_files_than_modules_are_refused() {
        let error = |bytes: &[u8]| wrap_module(bytes).unwrap_err().to_string();
        assert_eq!(error(b""), "it isn't a WebAssembly module");
        assert_eq!(error(b"#!/bin/sh"), "it isn't a WebAssembly module");
        assert_eq!(error(b"\0asm\x0d\0\x01\0"), "it is already a component");
        let go_program = b"\0asm\x01\0\0\0\0\x0b\x0ago:buildid\x07\x0a\x01\x06_start\0\0";
        assert!(error(go_program).contains("-buildmode=c-shared"));
    }

    #[test]
    fn debug_info_is_removed_and_names_stay() {
        let module = b"\0asm\x01\0\0\0\0\x0b\x0a.debug_str\0\x05\x04name";
        assert_eq!(without_debug_info(module).unwrap(), b"\0asm\x01\0\0\0\0\x05\x04name");
    }

    #[test]
    fn no_export_for_pumphouse_is_dropped() {
        let choose = |name: &str| {
            let (mut module, mut section) = (Module::new(), ExportSection::new());
            module.section(section.export(name, ExportKind::Func, 0));
            let found = optional_exports(&module.finish());
            found.map(String::from_iter).map_err(|error| error.to_string())
        };

        for (name, expected) in [
            ("pumphouse:handler/incoming-handler@1.0.0#handle", ""),
            ("pumphouse:load/loader@1.0.0#load", "pumphouse:load/loader@"),
            ("cm32p2|pumphouse:load/loader@1|load", "pumphouse:load/loader@"),
            ("pumphouse:background/last-call@1.0.0#run", "pumphouse:background/last-call@"),
        ] {
            assert_eq!(choose(name).as_deref(), Ok(expected));
        }
        assert!(choose("pumphouse:later/hook@1.0.0#run").unwrap_err().contains("never call"));
        world(&OPTIONAL_EXPORTS.into()).unwrap();
    }

    #[test]
    fn the_error_names_a_missing_export() {
        let error = wrap_module(b"\0asm\x01\0\0\0").unwrap_err();
        assert!(format!("{error:#}").contains("incoming-handler"), "{error:#}");
    }
}
