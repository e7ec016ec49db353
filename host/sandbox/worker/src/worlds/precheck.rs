//! Checks a component in milliseconds, without compiling it. `compat.rs` checks types after that.

use std::collections::BTreeSet;

use pumphouse_protocol::compile::CompileError;
use wasmparser::{
    ComponentAlias, ComponentExternalKind as Kind, ElementKind, ElementSectionReader, Parser,
    Payload,
};

use super::compat::{self, Incompatibility};
use crate::capabilities::Capability;
use crate::engine::is_async;

/// Limits the memory that a hostile component costs.
const MAX_ITEMS: usize = 100_000;

/// Returns the keys of the grants that a component seems to use, such as `http`. Runs none of its
/// code.
///
/// # Errors
/// The compiler would refuse the component's features, imports or exports.
pub fn used_grants(component: &[u8]) -> Result<BTreeSet<&'static str>, CompileError> {
    let names = check(component)?.into_iter().filter_map(|import| import.split('@').next());
    Ok(names.filter_map(|name| Capability::find(name)?.grant).collect())
}

/// Checks features, imports and exports. Returns the imports whose functions the component uses.
pub(crate) fn check(component: &[u8]) -> Result<BTreeSet<&str>, CompileError> {
    for payload in Parser::new(0).parse_all(component).map_while(Result::ok) {
        if is_async(&payload, component) {
            return Err(CompileError::Incompatible(compat::describe(&[Incompatibility::Async])));
        }
        if let Payload::ElementSection(section) = payload {
            check_elements(section)?;
        }
    }

    let names =
        Names::parse(component).map_err(|error| CompileError::Invalid(error.to_string()))?;
    compat::check_names(&names.exports, names.used_imports.iter().copied(), Vec::new())
        .map_err(CompileError::Incompatible)?;
    Ok(names.used_imports)
}

/// The engine copies passive segments for each instance, at 16 times their size, and no limit counts
/// that memory. No supported toolchain writes them.
fn check_elements(section: ElementSectionReader<'_>) -> Result<(), CompileError> {
    let mut segments = section.into_iter().map_while(Result::ok);
    if segments.any(|segment| matches!(segment.kind, ElementKind::Passive)) {
        let problem = "it has a passive element segment, which this host does not support; \
                       fill its tables with active segments";
        return Err(CompileError::Invalid(problem.to_owned()));
    }
    Ok(())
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
