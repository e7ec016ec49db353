//! The export that checks a new version.

// The generated code uses it.
use wit_bindgen as _;

wit_bindgen_rust_macro::generate!({
    path: ["../../../wit", "wit/world.wit"],
    world: "testing:settings/settings",
    generate_all,
});
