//! Checks that the files of a crate don't import each other in a circle. A module and its own
//! submodules may use each other.

use std::collections::{BTreeMap, BTreeSet};

use crate::pages::{File, text_files};

/// A module or an item, such as `["source", "state"]`.
type Name = Vec<String>;
/// The names in the `use` declarations of each module of a crate, as they are written.
type Crate = BTreeMap<Name, Vec<Name>>;

#[test]
fn no_files_import_each_other() {
    let mut crates = BTreeMap::<String, Crate>::new();
    for File { path, text } in text_files() {
        let Some((folder, file)) = path.strip_suffix(".rs").and_then(|it| it.split_once("/src/"))
        else {
            continue;
        };
        let module = file.split('/').filter(|part| !["lib", "main", "mod"].contains(part));
        let imports = read_imports(&text);
        crates.entry(folder.into()).or_default().insert(module.map(Into::into).collect(), imports);
    }

    assert!(crates.contains_key("host/pump"), "{:?}", crates.keys());
    let found = crates.iter().map(|(folder, modules)| (folder, modules_in_circles(modules)));
    let circles = Vec::from_iter(found.filter(|(_, modules)| !modules.is_empty()));
    assert!(circles.is_empty(), "these modules import each other: {circles:?}");
}

#[test]
fn a_circle_is_found_behind_groups_and_reexports() {
    let files = [
        ("lib", "pub use self::a::A;"),
        ("a", "use crate::{\n    b::{self, B},\n    c::C,\n};"),
        ("b", "use crate::A as Other;"),
        ("c", "use std::fs;"),
    ];
    let name = |file: &str| Vec::from_iter((file != "lib").then(|| file.to_owned()));
    let modules = Crate::from(files.map(|(file, text)| (name(file), read_imports(text))));
    assert_eq!(modules_in_circles(&modules), ["a", "b"]);
}

/// Leaves out indented declarations, such as those of a module of tests.
fn read_imports(text: &str) -> Vec<Name> {
    let mut imports = Vec::new();
    for start in ["\nuse ", "\npub use ", "\npub(crate) use ", "\npub(super) use "] {
        for declaration in format!("\n{text}").split(start).skip(1) {
            imports.extend(expand(declaration.split(';').next().unwrap()));
        }
    }
    imports
}

/// Turns `a::{b, c}` into `a::b` and `a::c`.
fn expand(declaration: &str) -> Vec<Name> {
    let (mut names, mut prefixes) = (Vec::new(), vec![String::new()]);
    for part in declaration.split_inclusive(['{', '}', ',']) {
        let own = part.trim_end_matches(['{', '}', ',']).split_whitespace().next();
        let name = format!("{}{}", prefixes.last().unwrap(), own.unwrap_or_default());
        if part.ends_with('{') {
            prefixes.push(name);
        } else if own.is_some() {
            names.push(name.split("::").map(Into::into).collect());
        }
        if part.ends_with('}') {
            prefixes.pop();
        }
    }
    names
}

/// The module that defines what `module` imports as `name`. `None` if it is in another crate.
fn resolve(modules: &Crate, module: &Name, name: &Name) -> Option<Name> {
    let mut found = module.clone();
    for (index, part) in name.iter().enumerate() {
        let child = [found.clone(), vec![part.clone()]].concat();
        match part.as_str() {
            "crate" => found.clear(),
            "super" => _ = found.pop(),
            "self" => {}
            _ if modules.contains_key(&child) => found = child,
            _ if index == 0 => return None,
            _ => {
                let mut imports = modules.get(&found)?.iter();
                return match imports.find(|it| it.last() == Some(part) && found != *module) {
                    Some(reexport) => resolve(modules, &found, reexport),
                    None => Some(found),
                };
            }
        }
    }
    Some(found)
}

fn modules_in_circles(modules: &Crate) -> Vec<String> {
    let imported = |module: &Name| -> Vec<Name> {
        let found = modules[module].iter().filter_map(|name| resolve(modules, module, name));
        found.filter(|it| !it.starts_with(module) && !module.starts_with(it)).collect()
    };
    let reaches_itself = |module: &&Name| {
        let (mut reached, mut next) = (BTreeSet::new(), imported(module));
        while let Some(other) = next.pop() {
            if reached.insert(other.clone()) {
                next.extend(imported(&other));
            }
        }
        reached.contains(*module)
    };
    modules.keys().filter(reaches_itself).map(|module| module.join("::")).collect()
}
