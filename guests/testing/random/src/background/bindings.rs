//! Background work and the last call.

wit_bindgen_rust_macro::generate!({
    path: [
        "../../../wit",
        "../../../wit/internal/google.wit",
        "../../../wit/internal/sql.wit",
        "wit/world.wit",
    ],
    world: "testing:random/background",
    generate_all,
});
