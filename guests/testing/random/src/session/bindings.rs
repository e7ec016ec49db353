//! The sessions of database drivers.

wit_bindgen_rust_macro::generate!({
    path: [
        "../../../wit",
        "../../../wit/internal/google.wit",
        "../../../wit/internal/sql.wit",
        "wit/world.wit",
    ],
    world: "testing:random/sessions",
    with: {
        "pumphouse:handler/sql@1.0.0": pumphouse_sdk::wit::bindings::pumphouse::handler::sql,
    },
    generate_all,
});
