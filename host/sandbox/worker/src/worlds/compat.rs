//! Checks at deployment whether a component is compatible with this host, instead of failing at its
//! first message.

use std::fmt;
use std::sync::Arc;

use pumphouse_protocol::common::escape;
use pumphouse_protocol::{LAST_CALL_EXPORT, LOAD_EXPORT, MAX_LIMITS, check_initial_memory};
use wasmtime::Engine;
use wasmtime::component::types::ComponentItem;
use wasmtime::component::{
    Component, ComponentExportIndex, ComponentNamedList, InstancePre, Lift, Linker, Lower,
};
use wasmtime::error::Context;

use crate::capabilities::{Capability, Versions, WIT_VERSION};
use crate::guest::{EventBehindMiddleware, Guest};

const MESSAGING_TYPES: Interface<'_> =
    Interface { name: "wasi:messaging/types", version: "0.2.0-draft" };

/// The optional export with which a component checks that it can start.
const LOADER: Interface<'_> = Interface { name: LOAD_EXPORT, version: "1.0.0" };
/// The optional export with which an instance finishes its background work.
const LAST_CALL: Interface<'_> = Interface { name: LAST_CALL_EXPORT, version: "1.0.0" };
/// The optional export that takes batches.
const BATCH: Interface<'_> = Interface { name: "pumphouse:batch/batch-handler", version: "1.0.0" };

/// Ends every error about imports and exports.
const SEE_GUIDE: &str = "see docs/guides/components.md";

/// Packages that this host will support later, each with the configuration key that is reserved for
/// it.
const RESERVED: [(&str, &str); 2] =
    [("wasi:keyvalue", "grants.key_value"), ("wasi:messaging", "grants.publish")];

/// The newest release of WASI 0.2 that the engine implements.
const WASI_0_2: &str = "0.2.12";

/// Maximum number of exports or incompatibilities that an error lists.
const MAX_LISTED: usize = 8;
const MAX_NAME_BYTES: usize = 200;
const MAX_ERROR_BYTES: usize = 600;

/// A supported WIT world, which is a kind of handler. A component's exports identify its world.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum World {
    /// `pumphouse:handler`.
    Handler,
    /// `wasi:messaging`.
    Messaging,
    /// Spin's SQS trigger.
    SpinSqs,
}

impl World {
    const ALL: [Self; 3] = [Self::Handler, Self::Messaging, Self::SpinSqs];

    /// The interface or function that a component of this world exports.
    fn export(self) -> Interface<'static> {
        let (name, version) = match self {
            Self::Handler => ("pumphouse:handler/incoming-handler", WIT_VERSION),
            Self::Messaging => ("wasi:messaging/incoming-handler", "0.2.0-draft"),
            Self::SpinSqs => ("handle-queue-message", ""),
        };
        Interface { name, version }
    }
}

/// Why this host can't run a valid component as a handler.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Incompatibility {
    #[error(
        "it imports {import}, which this host does not offer yet; `{grant}` is reserved for it"
    )]
    Reserved { import: String, grant: &'static str },
    #[error(
        "it imports {0}, which this host does not offer{advice}",
        advice = if .0.starts_with("pumphouse:") { "; rebuild it for this host, or update the host" } else { "" }
    )]
    UnknownImport(String),
    #[error(
        "it exports {0}, which this host would never call; rebuild it for this host, or update the host"
    )]
    UnknownExport(String),
    #[error(
        "it imports {0}, so it is middleware; compose it with a handler, and deploy the result"
    )]
    Middleware(String),
    #[error(
        "it exports {0} of a part behind middleware, so those messages would bypass the \
         middleware; remove that export, or let the middleware pass the messages on"
    )]
    BypassedMiddleware(String),
    #[error(
        "{EventBehindMiddleware}; if it already is `handle` in Python or JavaScript, export its \
         `loader` with `wac compose`, so that the host can check that"
    )]
    MayReadEvent,
    #[error("it was built for {found}, but this host supports {supported}")]
    UnsupportedVersion { found: String, supported: String },
    #[error(
        "it was built for WASI {found}, but this host has {supported} and lacks {missing}; \
         update the host or build with an older compiler"
    )]
    NewerWasi { found: String, supported: &'static str, missing: String },
    #[error(
        "it uses async functions or WASI 0.3, which this host does not support; \
         build it for WASI 0.2 (componentize-qjs: `--sync`)"
    )]
    Async,
    #[error("it exports {}; it must export only one of them", .0.join(" and "))]
    SeveralWorlds(Vec<String>),
    #[error("it does not export {expected}; it exports {0}", expected = World::Handler.export())]
    MissingExport(String),
    #[error("type mismatch in an interface: {}", escape(.0, MAX_ERROR_BYTES))]
    TypeMismatch(String),
    #[error("{0}")]
    Memory(String),
    #[error("it has a table of {needed} elements, and the limit is {limit}")]
    Table { needed: u64, limit: u64 },
}

impl Incompatibility {
    fn is_about_interface(&self) -> bool {
        !matches!(self, Self::Memory(_) | Self::Table { .. })
    }
}

/// Lists the problems in one line.
pub(super) fn describe(problems: &[Incompatibility]) -> String {
    let mut texts: Vec<_> = problems.iter().take(MAX_LISTED).map(ToString::to_string).collect();
    if problems.len() > MAX_LISTED {
        texts.push(format!("and {} more", problems.len() - MAX_LISTED));
    }
    if problems.iter().any(Incompatibility::is_about_interface) {
        texts.push(SEE_GUIDE.to_owned());
    }
    texts.join("; ")
}

/// Checks a component's imports, exports and sizes. Returns the world that it exports, or lists the
/// incompatibilities.
pub(super) fn check(component: &Component, max_memory: u64) -> Result<World, String> {
    let engine = component.engine();
    let ty = component.component_type();
    let exports: Vec<&str> = ty.exports(engine).map(|(name, _)| name).collect();
    let imports = ty.imports(engine).filter(|(_, item)| needs_linking(engine, &item.ty));
    check_names(&exports, imports.map(|(name, _)| name), check_sizes(component, max_memory))
}

/// Checks the names of imports and exports. The error also lists `other_problems`.
pub(super) fn check_names<'a>(
    exports: &[&str],
    imports: impl Iterator<Item = &'a str>,
    other_problems: Vec<Incompatibility>,
) -> Result<World, String> {
    let mut problems = Vec::new();
    let world = detect_world(exports).map_err(|problem| problems.push(problem)).ok();
    problems.extend(exports.iter().filter_map(|name| check_export(name).err()));
    problems.extend(imports.filter_map(|name| check_import(name, world).err()));
    problems.extend(other_problems);

    match world {
        Some(world) if problems.is_empty() => Ok(world),
        _ => Err(describe(&problems)),
    }
}

/// Returns a linker that also offers our draft interfaces, such as `wasi:config`, under the other
/// names and versions that the component imports. The engine itself links a draft only if its
/// version matches exactly. Copies the linker only if there are such imports.
pub(super) fn add_other_drafts(
    mut linker: Arc<Linker<Guest>>,
    component: &Component,
) -> wasmtime::Result<Arc<Linker<Guest>>> {
    for (name, _) in component.component_type().imports(component.engine()) {
        let import = Interface::parse(name);
        if let Some(Versions::Draft { link_as, .. }) = import.versions()
            && import.supported_draft() != Some(import)
        {
            link_as(Arc::make_mut(&mut linker), name)?;
        }
    }
    Ok(linker)
}

/// Explains why a component didn't link. Names the version as the cause if the failing import is a
/// different draft of an interface than the one that we implement, or comes from a newer WASI.
pub(super) fn explain_link_error(error: &wasmtime::Error) -> Incompatibility {
    let text = format!("{error:#}");
    // The linker quotes the import first, and then the function or resource.
    let mut quoted = text.split('`').skip(1).step_by(2);
    let import = Interface::parse(quoted.next().unwrap_or_default());
    if let Some(supported) = import.supported_draft().filter(|supported| *supported != import) {
        let found = import.to_string();
        let supported = supported.to_string();
        return Incompatibility::UnsupportedVersion { found, supported };
    }

    let patch = |version: &str| version.rsplit('.').next()?.parse::<u64>().ok();
    match import.supported_wasi() {
        Some(supported) if patch(import.version) > patch(supported) => {
            let missing = format!("`{}` of {}", quoted.next().unwrap_or_default(), import.name);
            let [found, missing] =
                [import.version, &missing].map(|text| escape(text, MAX_NAME_BYTES));
            Incompatibility::NewerWasi { found, supported, missing }
        }
        _ => Incompatibility::TypeMismatch(text),
    }
}

/// Finds the function that takes the world's messages, and checks that it takes a `P` and returns
/// an `R`. The engine itself would check that only after creating an instance.
pub(super) fn find_export<P: Lower, R: Lift>(
    pre: &InstancePre<Guest>,
    world: World,
) -> wasmtime::Result<ComponentExportIndex> {
    let export = world.export();
    if world == World::SpinSqs {
        let function = find_function::<(P,), R>(pre, None, export.name);
        return function.context("fermyon:spin-sqs");
    }

    let interface = export.find_in(pre.component()).context("the export is missing")?;
    find_function::<(P,), R>(pre, Some(&interface), "handle").with_context(|| export.to_string())
}

/// Finds the function `load`, and checks its type. `None` if the component exports no loader.
pub(super) fn find_load(
    pre: &InstancePre<Guest>,
) -> wasmtime::Result<Option<ComponentExportIndex>> {
    find_optional::<(), Result<(), String>>(pre, LOADER, "load")
}

/// Finds the function with which an instance finishes its background work, and checks its type.
/// `None` if the component doesn't export it.
pub(super) fn find_last_call(
    pre: &InstancePre<Guest>,
) -> wasmtime::Result<Option<ComponentExportIndex>> {
    find_optional::<(u32,), Result<(), String>>(pre, LAST_CALL, "run")
}

/// Finds the function that takes batches, and checks that it takes a `P` and returns an `R`. `None`
/// if the component doesn't export it.
pub(super) fn find_batch<P: Lower, R: Lift>(
    pre: &InstancePre<Guest>,
) -> wasmtime::Result<Option<ComponentExportIndex>> {
    find_optional::<(P,), R>(pre, BATCH, "handle-batch")
}

fn find_optional<P: ComponentNamedList + Lower, R: Lift>(
    pre: &InstancePre<Guest>,
    export: Interface<'_>,
    name: &str,
) -> wasmtime::Result<Option<ComponentExportIndex>> {
    let Some(interface) = export.find_in(pre.component()) else { return Ok(None) };
    let function = find_function::<P, R>(pre, Some(&interface), name);
    function.map(Some).with_context(|| export.to_string())
}

fn find_function<P: ComponentNamedList + Lower, R: Lift>(
    pre: &InstancePre<Guest>,
    interface: Option<&ComponentExportIndex>,
    name: &str,
) -> wasmtime::Result<ComponentExportIndex> {
    match pre.component().get_export(interface, name) {
        Some((ComponentItem::ComponentFunc(function), index)) => function
            .typecheck::<P, (R,)>(&pre.instance_type())
            .map(|()| index)
            .with_context(|| format!("the function `{name}`")),
        _ => Err(wasmtime::Error::msg(format!("it has no function `{name}`"))),
    }
}

/// Whether this is the name of an interface or function through which a component gets messages.
pub(super) fn takes_messages(name: &str) -> bool {
    let name = Interface::parse(name).name;
    name == BATCH.name || World::ALL.iter().any(|world| world.export().name == name)
}

fn detect_world(exports: &[&str]) -> Result<World, Incompatibility> {
    let export_of = |world: World| {
        let mut exports = exports.iter().map(|name| Interface::parse(name));
        Some((world, exports.find(|export| export.name == world.export().name)?))
    };
    let found: Vec<_> = World::ALL.into_iter().filter_map(export_of).collect();

    match found.as_slice() {
        [(world, export)] => export.check_version(world.export().version).map(|()| *world),
        [] if exports.is_empty() => Err(Incompatibility::MissingExport("nothing".to_owned())),
        [] => {
            let names = exports.iter().take(MAX_LISTED).map(|name| escape(name, MAX_NAME_BYTES));
            Err(Incompatibility::MissingExport(names.collect::<Vec<_>>().join(", ")))
        }
        several => {
            let names = several.iter().map(|(_, export)| export.to_string());
            Err(Incompatibility::SeveralWorlds(names.collect()))
        }
    }
}

/// Refuses an export that only another release of Pumphouse would call. The component's author
/// expects it to be called, so ignoring it would be a silent failure. Exports for other hosts do no
/// harm.
fn check_export(name: &str) -> Result<(), Incompatibility> {
    let export = Interface::parse(name);
    if let Some(optional) = [LOADER, LAST_CALL, BATCH].iter().find(|it| it.name == export.name) {
        return export.check_version(optional.version);
    }
    // These two need no check here: `detect_world` checks the handler's version, and `types` has no
    // function to call.
    let is_known = [World::Handler.export().name, "pumphouse:handler/types"].contains(&export.name);
    if name.starts_with("pumphouse") && !is_known {
        return Err(Incompatibility::UnknownExport(export.to_string()));
    }
    Ok(())
}

fn check_import(name: &str, world: Option<World>) -> Result<(), Incompatibility> {
    let import = Interface::parse(name);
    match import.versions() {
        // Accept any version of a draft. If its functions differ from ours, linking fails later.
        Some(Versions::Draft { .. }) => return Ok(()),
        Some(Versions::Release(version)) => return import.check_version(version),
        Some(Versions::Wasi) => return import.check_version(WASI_0_2),
        None => {}
    }

    if import.name == MESSAGING_TYPES.name && world == Some(World::Messaging) {
        return import.check_version(MESSAGING_TYPES.version);
    }
    if import.name == World::Handler.export().name {
        return Err(Incompatibility::Middleware(import.to_string()));
    }
    if import.package() == "pumphouse:handler" {
        import.check_version(WIT_VERSION)?;
    }

    match RESERVED.iter().find(|(package, _)| *package == import.package()) {
        Some((_, grant)) => Err(Incompatibility::Reserved { import: import.to_string(), grant }),
        None => Err(Incompatibility::UnknownImport(import.to_string())),
    }
}

/// Whether an import contains more than types.
fn needs_linking(engine: &Engine, item: &ComponentItem) -> bool {
    match item {
        ComponentItem::ComponentInstance(instance) => {
            instance.exports(engine).any(|(_, item)| needs_linking(engine, &item.ty))
        }
        ComponentItem::Type(_) => false,
        _ => true,
    }
}

fn check_sizes(component: &Component, limit: u64) -> Vec<Incompatibility> {
    let Some(required) = component.resources_required() else { return Vec::new() };
    let pages = required.max_initial_memory_size.unwrap_or(0);
    let memory = check_initial_memory(pages, limit).err().map(Incompatibility::Memory);
    let elements = required.max_initial_table_size.unwrap_or(0);
    let max = MAX_LIMITS.table_elements;
    let table = (elements > max).then_some(Incompatibility::Table { needed: elements, limit: max });
    memory.into_iter().chain(table).collect()
}

/// The name and version of an interface, as in `namespace:package/interface@version`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Interface<'a> {
    name: &'a str,
    version: &'a str,
}

impl<'a> Interface<'a> {
    fn parse(text: &'a str) -> Self {
        let (name, version) = text.split_once('@').unwrap_or((text, ""));
        Self { name, version }
    }

    fn package(&self) -> &'a str {
        self.name.split_once('/').map_or(self.name, |(package, _)| package)
    }

    /// Finds the export with this name and a compatible version.
    fn find_in(&self, component: &Component) -> Option<ComponentExportIndex> {
        component.get_export_index(None, self.to_string().as_str())
    }

    /// The versions of this interface that the host offers.
    fn versions(&self) -> Option<&'static Versions> {
        Capability::find(self.name).map(|capability| &capability.versions)
    }

    /// The draft of this interface that the host implements.
    fn supported_draft(&self) -> Option<Interface<'static>> {
        let capability = Capability::find(self.name)?;
        let Versions::Draft { version, .. } = capability.versions else { return None };
        Some(Interface { name: capability.names.first()?, version })
    }

    /// The version that the host implements, if this is a part of WASI.
    fn supported_wasi(&self) -> Option<&'static str> {
        matches!(self.versions()?, Versions::Wasi).then_some(WASI_0_2)
    }

    /// Whether the engine treats the two versions as compatible. From 1.0 on, they need the same
    /// major version, as 1.0.0 and 1.9.0. Before that, they need the same minor version, as 0.2.0
    /// and 0.2.6. A pre-release is compatible only with itself.
    fn is_compatible(&self, other: Interface<'_>) -> bool {
        self.version == other.version
            || release_line(self.version)
                .is_some_and(|ours| Some(ours) == release_line(other.version))
    }

    fn check_version(&self, version: &str) -> Result<(), Incompatibility> {
        let supported = Interface { name: self.name, version };
        if self.is_compatible(supported) {
            return Ok(());
        }
        let found = self.to_string();
        let supported = supported.to_string();
        Err(Incompatibility::UnsupportedVersion { found, supported })
    }
}

/// Escapes the text, because it comes from an untrusted component.
impl fmt::Display for Interface<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [name, version] = [self.name, self.version].map(|text| escape(text, MAX_NAME_BYTES));
        if version.is_empty() { f.write_str(&name) } else { write!(f, "{name}@{version}") }
    }
}

/// The part of a version that must be equal for two versions to be compatible.
fn release_line(version: &str) -> Option<(u64, u64)> {
    if version.contains(['-', '+']) {
        return None;
    }
    let mut parts = version.split('.').map(str::parse);
    match (parts.next()?.ok()?, parts.next()?.ok()?) {
        (0, minor) => Some((0, minor)),
        (major, _) => Some((major, 0)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_with_the_same_major_number_are_compatible() {
        let supported = Interface::parse("pumphouse:handler/incoming-handler@1.0.0");
        for (version, is_compatible) in [
            ("1.0.0", true),
            ("1.0.7", true),
            ("1.9.0", true),
            ("2.0.0", false),
            ("0.9.0", false),
            ("1.0.0-rc.1", false),
            ("", false),
            ("one", false),
        ] {
            assert_eq!(
                Interface { name: World::Handler.export().name, version }.is_compatible(supported),
                is_compatible,
                "{version}"
            );
        }
    }

    #[test]
    fn before_1_0_the_minor_number_must_match_and_drafts_must_be_equal() {
        let io = |version| Interface { name: "wasi:io/poll", version };
        assert!(io("0.2.6").is_compatible(io("0.2.0")));
        assert!(!io("0.3.0").is_compatible(io("0.2.0")));
        let draft = |version| Interface { name: "wasi:logging/logging", version };
        assert!(draft("0.1.0-draft").is_compatible(draft("0.1.0-draft")));
        assert!(!draft("0.1.0").is_compatible(draft("0.1.0-draft")));
    }

    #[test]
    fn unknown_imports_and_versions_are_rejected() {
        let text = |name| check_import(name, None).err().map(|problem| problem.to_string());
        assert!(text("wasi:http/incoming-handler@0.2.4").unwrap().contains("does not offer"));
        assert!(text("wasi:http/types@0.4.0").unwrap().contains("supports"));
        assert!(text("pumphouse:handler/other@1.2.0").unwrap().contains("does not offer"));
        assert!(text("pumphouse:handler/other@2.0.0").unwrap().contains("supports"));
        assert!(text("wasi:clocks/wall-clock@0.4.0").unwrap().contains("supports"));
        assert_eq!(text("wasi:clocks/wall-clock@0.2.9"), None);
    }

    #[test]
    fn a_future_interface_is_rejected_with_its_reserved_key() {
        let text = |name, world| check_import(name, world).err().map(|problem| problem.to_string());
        for (name, grant) in [
            ("wasi:keyvalue/store@0.2.0-draft", "`grants.key_value` is reserved"),
            ("wasi:messaging/producer@0.2.0-draft", "`grants.publish` is reserved"),
            ("wasi:messaging/request-reply@0.2.0-draft", "`grants.publish` is reserved"),
            ("wasi:messaging/types@0.2.0-draft", "`grants.publish` is reserved"),
        ] {
            let text = text(name, Some(World::Handler)).unwrap();
            assert!(text.contains(grant) && text.contains(name), "{text}");
        }
        let messaging = Some(World::Messaging);
        assert_eq!(text("wasi:messaging/types@0.2.0-draft", messaging), None);
        assert!(text("wasi:messaging/types@0.3.0", messaging).unwrap().contains("supports"));
        assert!(text("wasi:messaging/producer@0.2.0-draft", messaging).is_some());
    }

    #[test]
    fn the_export_decides_the_world_and_two_worlds_are_rejected() {
        let (ours, wasi) = (
            "pumphouse:handler/incoming-handler@1.0.3",
            "wasi:messaging/incoming-handler@0.2.0-draft",
        );
        for (names, found) in [
            (&[ours][..], World::Handler),
            (&["memory", wasi], World::Messaging),
            (&["handle-queue-message"], World::SpinSqs),
        ] {
            assert_eq!(detect_world(names), Ok(found));
        }
        let other = detect_world(&["wasi:messaging/incoming-handler@0.3.0"]).unwrap_err();
        assert!(matches!(other, Incompatibility::UnsupportedVersion { .. }), "{other}");
        let two = detect_world(&[wasi, ours]).unwrap_err().to_string();
        assert_eq!(two, format!("it exports {ours} and {wasi}; it must export only one of them"));
    }

    #[test]
    fn only_the_exports_for_another_release_of_pumphouse_are_rejected() {
        let text = |name| check_export(name).err().map(|problem| problem.to_string());
        for name in ["pumphouse:load/loader@1.2.0", "wasi:http/incoming-handler@0.2.4", "run"] {
            assert_eq!(text(name), None);
        }
        assert!(text("pumphouse:load/loader@2.0.0").unwrap().contains("supports"));
        // JavaScript and Python components of `2da0c860` export the first.
        for name in
            ["pumphouse-load", "pumphouse:later/hook@1.0.0", "pumphouse:handler/later@1.1.0"]
        {
            assert!(text(name).unwrap().contains("would never call"));
        }
    }

    #[test]
    fn a_missing_export_lists_the_actual_exports() {
        let problem = detect_world(&["wasi:cli/run@0.2.0"]).unwrap_err();
        assert_eq!(
            problem.to_string(),
            "it does not export pumphouse:handler/incoming-handler@1.0.0; \
             it exports wasi:cli/run@0.2.0"
        );
        assert!(detect_world(&[]).unwrap_err().to_string().ends_with("it exports nothing"));
    }
}
