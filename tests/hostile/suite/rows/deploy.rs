//! Components that attack the host while it compiles or loads them.

use super::{component, handler};
use crate::generated;
use crate::row::{Expected, Row};

pub(crate) fn rows() -> Vec<Row> {
    let mut rows = refused();
    rows.extend(bombs());
    rows
}

fn refused() -> Vec<Row> {
    vec![
        Row::new(
            "large memory",
            "starts with 1 GiB of memory",
            || handler("initial-memory"),
            Expected::Refused(&["`limits.memory`"]),
        ),
        Row::new(
            "large table",
            "starts with a table of ten million elements",
            || handler("initial-table"),
            Expected::Refused(&["table", "10000000"]),
        ),
        Row::new(
            "many instances",
            "consists of a hundred core instances",
            generated::instances,
            Expected::Refused(&["exceeds the limits of an instance"]),
        ),
        Row::new(
            "passive elements",
            "has 60 instances of a module with a large passive element segment",
            generated::passive_elements,
            Expected::Refused(&["passive element segment"]),
        ),
        Row::new(
            "unknown import",
            "imports an interface that doesn't exist",
            || handler("import-unknown"),
            Expected::Refused(&["acme:payments/charge@1.0.0", "does not offer"]),
        ),
        Row::new(
            "thousands of imports",
            "imports 5,000 functions",
            generated::imports,
            Expected::Refused(&["does not offer", "and 4992 more"]),
        ),
        Row::new(
            "bundled link",
            "bundles a link to a file of the host",
            generated::bundled_links,
            Expected::Refused(&["not a complete, regular file"]),
        ),
        Row::new(
            "another interface",
            "exports a handler with other types",
            || component("incompatible/shape"),
            Expected::Refused(&["type mismatch"]),
        ),
        Row::new(
            "core module",
            "isn't a component",
            || component("incompatible/core-module"),
            Expected::Refused(&["is not a WebAssembly component"]),
        ),
        Row::new(
            "truncated file",
            "a component that ends too early, at 16 places",
            generated::truncated,
            Expected::Refused(&["component"]),
        ),
        Row::new(
            "deep nesting",
            "components within components, 5,000 deep",
            generated::nested,
            Expected::Refused(&["nested more than 100 deep"]),
        ),
    ]
}

fn bombs() -> Vec<Row> {
    vec![
        Row::new(
            "damaged",
            "a component with one byte changed, 32 times",
            generated::damaged,
            Expected::AcceptedOrRefused,
        ),
        Row::new(
            "custom section bomb",
            "64 MiB of custom sections around a handler",
            generated::custom_sections,
            Expected::AcceptedOrRefused,
        ),
        Row::new(
            "name bomb",
            "2,048 functions with names of 2 KiB",
            generated::names,
            Expected::AcceptedOrRefused,
        ),
        Row::new(
            "many functions",
            "20,000 empty functions",
            generated::functions,
            Expected::AcceptedOrRefused,
        ),
        Row::new(
            "many data segments",
            "20,000 data segments",
            generated::segments,
            Expected::AcceptedOrRefused,
        ),
        Row::new(
            "long function",
            "one function with 5,000 calls and branches",
            generated::blocks,
            Expected::AcceptedOrRefused,
        ),
    ]
}
