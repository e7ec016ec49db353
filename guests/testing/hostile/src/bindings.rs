//! The host's functions that the attacks call directly.

// The generated code uses it.
use wit_bindgen as _;

wit_bindgen_rust_macro::generate!({
    path: "wit",
    world: "calls",
    generate_all,
});
