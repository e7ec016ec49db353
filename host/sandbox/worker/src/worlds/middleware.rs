//! Refuses a composed component in which a message would bypass the middleware.
//!
//! Middleware may check or mask a message, so the part behind it must not get the original from the
//! host. There are two ways around it. The composition may export the inner part's function, such
//! as the one for batches. Or the inner part may ask the host for an event of Lambda or Cloud Run.
//!
//! The runtimes for Python and JavaScript import the functions for events, whether or not their
//! program uses them. Such a runtime asks for an event in its `loader` if the program needs one.
//! `Guest::request_event` refuses that, and so fails the deployment.

use std::collections::BTreeSet;

use pumphouse_protocol::LOAD_EXPORT;
use pumphouse_protocol::common::escape;
use pumphouse_protocol::compile::CompileError;
use wasmparser::{
    ComponentAlias, ComponentExternalKind as Kind, ComponentInstance, Import, Parser, Payload,
};

use super::compat::{self, Incompatibility};

/// Limits the instances that we track, so that a hostile component can't use much memory. The
/// engine refuses a component with far fewer.
const MAX_INSTANCES: usize = 100_000;
const MAX_NAME_BYTES: usize = 200;

/// Returns whether the component has middleware. Ignores invalid sections, because the compilation
/// reports them later.
///
/// Parse the component's `Requirements` first, because that refuses components that are nested too
/// deeply.
pub(crate) fn check(component: &[u8]) -> Result<bool, CompileError> {
    let refuse = |problem| CompileError::Incompatible(compat::describe(&[problem]));
    let (mut has_middleware, mut imports_event, mut has_loader) = (false, false, false);
    // One for each component or module that surrounds the current section.
    let mut scopes: Vec<Scope<'_>> = Vec::new();

    for payload in Parser::new(0).parse_all(component).map_while(Result::ok) {
        match payload {
            Payload::Version { .. } => scopes.push(Scope::default()),
            Payload::End(_) => {
                let scope = scopes.pop().unwrap_or_default();
                if let Some(export) = scope.find_bypass() {
                    let export = escape(export, MAX_NAME_BYTES);
                    return Err(refuse(Incompatibility::BypassedMiddleware(export)));
                }
                has_middleware |= !scope.inner_parts.is_empty();
                // The outermost component ends last.
                has_loader = scope.has_loader;
            }
            Payload::ImportSection(imports) => {
                imports_event |= imports.into_imports().map_while(Result::ok).any(returns_event);
            }
            section => scopes.last_mut().into_iter().for_each(|scope| scope.add(&section)),
        }
    }

    if has_middleware && imports_event && !has_loader {
        return Err(refuse(Incompatibility::MayReadEvent));
    }
    Ok(has_middleware)
}

fn returns_event(import: Import<'_>) -> bool {
    let is_from = |interface| import.module.contains(interface);
    is_from("pumphouse:google/events")
        || (is_from("pumphouse:aws/lambda") && import.name != "get-context")
}

/// How one component connects its parts. A part is identified by the index of its instance.
#[derive(Default)]
struct Scope<'a> {
    /// For each instance, the part that it comes from. An interface that a part exports is an
    /// instance too.
    origins: Vec<usize>,
    /// The parts that get their messages from another part.
    inner_parts: BTreeSet<usize>,
    /// The exports that take messages, each with its part.
    entries: Vec<(&'a str, usize)>,
    has_loader: bool,
}

impl<'a> Scope<'a> {
    /// Finds an export that leads directly to a part behind middleware.
    fn find_bypass(&self) -> Option<&'a str> {
        self.entries.iter().find(|(_, part)| self.inner_parts.contains(part)).map(|(name, _)| *name)
    }

    fn add(&mut self, section: &Payload<'a>) {
        match section {
            Payload::ComponentImportSection(imports) => {
                for import in imports.clone().into_iter().map_while(Result::ok) {
                    self.define(import.ty.kind(), None);
                }
            }
            Payload::ComponentAliasSection(aliases) => {
                for alias in aliases.clone().into_iter().map_while(Result::ok) {
                    if let ComponentAlias::InstanceExport { kind, instance_index, .. } = alias {
                        self.define(kind, self.origin(Kind::Instance, instance_index));
                    }
                }
            }
            Payload::ComponentInstanceSection(instances) => {
                for instance in instances.clone().into_iter().map_while(Result::ok) {
                    if let ComponentInstance::Instantiate { args, .. } = instance {
                        for arg in args.iter().filter(|arg| compat::takes_messages(arg.name)) {
                            self.inner_parts.extend(self.origin(arg.kind, arg.index));
                        }
                    }
                    self.define(Kind::Instance, None);
                }
            }
            Payload::ComponentExportSection(exports) => {
                for export in exports.clone().into_iter().map_while(Result::ok) {
                    let (name, part) = (export.name.name, self.origin(export.kind, export.index));
                    self.has_loader |= name.starts_with(LOAD_EXPORT);
                    if compat::takes_messages(name) && self.entries.len() < MAX_INSTANCES {
                        self.entries.extend(part.map(|part| (name, part)));
                    }
                    self.define(export.kind, part);
                }
            }
            _ => {}
        }
    }

    /// Gives an instance the next index. Without an `origin`, it is a new part.
    fn define(&mut self, kind: Kind, origin: Option<usize>) {
        if kind == Kind::Instance && self.origins.len() < MAX_INSTANCES {
            self.origins.push(origin.unwrap_or(self.origins.len()));
        }
    }

    fn origin(&self, kind: Kind, index: u32) -> Option<usize> {
        if kind == Kind::Instance { self.origins.get(index as usize).copied() } else { None }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HANDLER: &str = "pumphouse:handler/incoming-handler@1.0.0";
    const BATCH: &str = "pumphouse:batch/batch-handler@1.0.0";
    const LAMBDA_EVENT: &str = r#"(import "pumphouse:aws/lambda@1.0.0" "event" (func))"#;

    /// The outline of a composition. `imports` are those of the inner part's module.
    fn compose(imports: &str, exports: &str) -> String {
        format!(
            r#"(component
                (component $handler (core module {imports}))
                (component $middleware)
                (instance $inner (instantiate $handler))
                (instance $outer (instantiate $middleware
                    (with "{HANDLER}" (instance $inner "{HANDLER}"))))
                (export "{HANDLER}" (instance $outer "{HANDLER}"))
                {exports})"#
        )
    }

    fn export(name: &str, part: &str) -> String {
        format!(r#"(export "{name}" (instance {part} "{name}"))"#)
    }

    fn check_text(text: &str) -> Result<bool, String> {
        check(&wat::parse_str(text).unwrap()).map_err(|error| format!("{error:?}"))
    }

    #[test]
    fn a_part_that_imports_an_event_is_refused_behind_middleware() {
        for import in [
            LAMBDA_EVENT,
            r#"(import "pumphouse:aws/lambda@1.0.0" "event-and-body" (func))"#,
            r#"(import "cm32p2|pumphouse:google/events@1" "cloud-event" (func))"#,
        ] {
            assert!(check_text(&compose(import, "")).unwrap_err().contains("behind middleware"));
        }
        let context = r#"(import "pumphouse:aws/lambda@1.0.0" "get-context" (func))"#;
        assert_eq!(check_text(&compose(context, "")), Ok(true));
    }

    #[test]
    fn only_the_outermost_loader_can_check_a_runtime() {
        let with_loader = compose(LAMBDA_EVENT, &export("pumphouse:load/loader@1.0.0", "$inner"));
        assert_eq!(check_text(&with_loader), Ok(true));
        assert!(check_text(&format!("(component {with_loader})")).is_err());
    }

    #[test]
    fn parts_without_middleware_may_read_events() {
        let text = compose(LAMBDA_EVENT, "").replace(&format!("with \"{HANDLER}"), "with \"other");
        assert_eq!(check_text(&text), Ok(false));
    }

    #[test]
    fn batches_must_pass_through_the_middleware() {
        assert_eq!(check_text(&compose("", &export(BATCH, "$outer"))), Ok(true));

        let bypassed = compose("", &export(BATCH, "$inner"));
        for text in [format!("(component {bypassed})"), bypassed] {
            assert!(check_text(&text).unwrap_err().contains(BATCH));
        }
    }
}
