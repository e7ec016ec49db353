//! The world of `wasi:messaging`.

// The generated code uses it.
use wit_bindgen as _;

wit_bindgen_rust_macro::generate!({
    path: "../../../../wit/other-hosts/messaging",
    world: "messaging",
    generate_all,
});
