//! Checks a component in milliseconds, without compiling it. `compat.rs` checks types after that.

use std::collections::BTreeSet;
use std::path::Path;

use wasmparser::{
    ComponentAlias, ComponentExternalKind as Kind, ElementKind, ElementSectionReader, Parser,
    Payload,
};

use super::compat::{self, Incompatibility};
use crate::capabilities::Capability;
use crate::engine::{Profile, is_async};
use crate::errors::{ComponentError, DeployError};
use crate::file;
use crate::settings::SandboxSettings;

/// Limits the memory that a hostile component costs the host.
const MAX_ITEMS: usize = 100_000;
/// Each level needs a dozen bytes in the file, but twenty times that in the parser.
const MAX_DEPTH: usize = 100;

/// Checks a component's file without compiling it. Blocks. Returns the keys of the grants that it
/// seems to use, such as `http`. Returns none for a component with an interpreter, because those
/// import everything, or for a composed one.
///
/// # Errors
/// The file can't be read, or the host would refuse its imports or exports, or it starts with more
/// than `max_memory` bytes.
pub fn check_component(
    path: &Path,
    max_memory: u64,
) -> Result<BTreeSet<&'static str>, DeployError> {
    let check = || {
        let bytes = file::read(path, SandboxSettings::default().max_component_bytes)?;
        check_structure(&bytes)?;
        let profile = Profile::choose(&bytes);
        let imports = check_interfaces(&bytes)?;
        check_memory(&bytes, max_memory)?;
        if profile != Profile::Lean {
            return Ok(BTreeSet::new());
        }

        let names = imports.into_iter().filter_map(|import| import.split('@').next());
        Ok(names.filter_map(|name| Capability::find(name)?.grant).collect())
    };
    check().map_err(|error: ComponentError| error.with_path(path))
}

/// Checks that the bytes are a component that is safe to parse and to instantiate. Call this first.
pub(crate) fn check_structure(bytes: &[u8]) -> Result<(), ComponentError> {
    check_header(bytes).map_err(ComponentError::NotAComponent)?;

    let mut depth = 0;
    for payload in Parser::new(0).parse_all(bytes).map_while(Result::ok) {
        match payload {
            Payload::Version { .. } => depth += 1,
            Payload::End(_) => depth -= 1,
            Payload::ElementSection(section) => check_elements(section)?,
            section if is_async(&section, bytes) => return Err(Incompatibility::Async.into()),
            _ => {}
        }
        if depth > MAX_DEPTH {
            let problem = format!("its components are nested more than {MAX_DEPTH} deep");
            return Err(ComponentError::Invalid(problem));
        }
    }
    Ok(())
}

/// The engine copies passive segments for each instance, at 16 times their size, and no limit counts
/// that memory. No supported toolchain writes them.
fn check_elements(section: ElementSectionReader<'_>) -> Result<(), ComponentError> {
    let mut segments = section.into_iter().map_while(Result::ok);
    if segments.any(|segment| matches!(segment.kind, ElementKind::Passive)) {
        let problem = "it has a passive element segment, which this host does not support; \
                       fill its tables with active segments";
        return Err(ComponentError::Invalid(problem.to_owned()));
    }
    Ok(())
}

/// A WebAssembly file starts with four magic bytes. The next four tell components from core
/// modules.
fn check_header(bytes: &[u8]) -> Result<(), &'static str> {
    match bytes.strip_prefix(b"\0asm").and_then(|rest| rest.get(..4)) {
        Some([0x0d, 0, 1, 0]) => Ok(()),
        Some([1, 0, 0, 0]) => Err(
            "it is a core module; build it for the target wasm32-wasip2, or wrap it with `pumphouse wrap`",
        ),
        Some(_) => Err("it has an unknown version of the binary format"),
        None if bytes.is_empty() => Err("the file is empty"),
        None => Err("the file has no WebAssembly header"),
    }
}

/// Checks the names of imports and exports. Returns the imports whose functions the component uses.
pub(crate) fn check_interfaces(component: &[u8]) -> Result<BTreeSet<&str>, ComponentError> {
    let names =
        Names::parse(component).map_err(|error| ComponentError::Invalid(error.to_string()))?;
    compat::check_names(&names.exports, names.used_imports.iter().copied(), Vec::new())?;
    Ok(names.used_imports)
}

/// Checks that no memory starts with more than `max_memory` bytes. The sum of all memories is
/// checked when an instance starts.
pub(crate) fn check_memory(component: &[u8], max_memory: u64) -> Result<(), ComponentError> {
    match compat::check_memory(initial_pages(component), max_memory) {
        Some(problem) => Err(problem.into()),
        None => Ok(()),
    }
}

/// The initial size of the component's largest memory.
fn initial_pages(component: &[u8]) -> u64 {
    let payloads = Parser::new(0).parse_all(component).map_while(Result::ok);
    let sections = payloads.filter_map(|payload| match payload {
        Payload::MemorySection(section) => Some(section),
        _ => None,
    });
    let memories = sections.flat_map(|section| section.into_iter().map_while(Result::ok));
    memories.map(|memory| memory.initial).max().unwrap_or(0)
}

#[derive(Default)]
struct Names<'a> {
    exports: Vec<&'a str>,
    /// Without the imports that only provide types. The host needn't offer those.
    used_imports: BTreeSet<&'a str>,
    /// The component's instances by index, with the names of the imported ones.
    instances: Vec<Option<&'a str>>,
}

impl<'a> Names<'a> {
    fn parse(component: &'a [u8]) -> wasmparser::Result<Self> {
        let mut names = Self::default();
        let mut depth = 0;
        for payload in Parser::new(0).parse_all(component) {
            match payload? {
                Payload::Version { .. } => depth += 1,
                Payload::End(_) => depth -= 1,
                section if depth == 1 => names.add(section)?,
                _ => {}
            }
        }

        Ok(names)
    }

    fn add(&mut self, section: Payload<'a>) -> wasmparser::Result<()> {
        match section {
            Payload::ComponentImportSection(imports) => {
                for import in imports {
                    let import = import?;
                    self.add_item(import.ty.kind(), Some(import.name.name));
                }
            }
            Payload::ComponentExportSection(exports) => {
                for export in exports {
                    let export = export?;
                    if self.exports.len() < MAX_ITEMS {
                        self.exports.push(export.name.name);
                    }
                    self.add_item(export.kind, None);
                }
            }
            Payload::ComponentInstanceSection(instances) => {
                for instance in instances {
                    instance?;
                    self.add_item(Kind::Instance, None);
                }
            }
            Payload::ComponentAliasSection(aliases) => {
                for alias in aliases {
                    if let ComponentAlias::InstanceExport { kind, instance_index, .. } = alias? {
                        self.add_item(
                            kind,
                            self.instances.get(instance_index as usize).copied().flatten(),
                        );
                    }
                }
            }
            _ => {}
        }

        Ok(())
    }

    /// Adds an item, and the import that it comes from.
    fn add_item(&mut self, kind: Kind, import: Option<&'a str>) {
        match kind {
            Kind::Instance if self.instances.len() < MAX_ITEMS => self.instances.push(import),
            Kind::Func if self.used_imports.len() < MAX_ITEMS => self.used_imports.extend(import),
            _ => {}
        }
    }
}
