//! Google's events and tokens.

wit_bindgen_rust_macro::generate!({
    path: [
        "../../../wit",
        "../../../wit/internal/google.wit",
        "../../../wit/internal/sql.wit",
        "wit/world.wit",
    ],
    world: "testing:random/google",
    generate_all,
});
