//! Checks a component's features and the names of its imports and exports, without compiling it.
//! That takes milliseconds. `compat.rs` checks their types after the compilation.

use std::collections::BTreeSet;

use pumphouse_protocol::compile::CompileError;
use wasmparser::{
    ComponentAlias, ComponentExternalKind as Kind, ElementKind, ElementSectionReader, Parser,
    Payload,
};

use super::compat::{self, Incompatibility};
use crate::capabilities::Capability;
use crate::engine::is_async;

/// Maximum length of each list in `Names`, so that a hostile component can't use much memory.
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

/// Refuses passive element segments. The engine copies them for each instance, at 16 times their
/// size, and no limit counts that memory. No supported toolchain writes them.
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
    /// The imports whose functions the component uses. Leaves out those that only provide types,
    /// because the host needn't offer them.
    used_imports: BTreeSet<&'a str>,
    /// The component's instances by index. Each has the name of the import that it comes from, if
    /// any.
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

    /// Records an instance or a function. `import` is the import that it comes from, if any.
    fn add_item(&mut self, kind: Kind, import: Option<&'a str>) {
        match kind {
            Kind::Instance if self.instances.len() < MAX_ITEMS => self.instances.push(import),
            Kind::Func if self.used_imports.len() < MAX_ITEMS => self.used_imports.extend(import),
            _ => {}
        }
    }
}
