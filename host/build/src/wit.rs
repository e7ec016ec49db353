//! The interfaces that handlers in all languages are built against.

/// The names and texts of their files. Each comes after those that it uses.
pub(crate) const PACKAGES: [(&str, &str); 9] = [
    ("io.wit", include_str!("../../../wit/wasi/io.wit")),
    ("clocks.wit", include_str!("../../../wit/wasi/clocks.wit")),
    ("http.wit", include_str!("../../../wit/wasi/http.wit")),
    ("requests.wit", include_str!("../../../wit/native/requests.wit")),
    ("tcp.wit", include_str!("../../../wit/tcp/tcp.wit")),
    ("google.wit", include_str!("../../../wit/google/google.wit")),
    ("config.wit", include_str!("../../../wit/deps/config/config.wit")),
    ("logging.wit", include_str!("../../../wit/deps/logging/logging.wit")),
    ("handler.wit", include_str!("../../../wit/handler.wit")),
];
