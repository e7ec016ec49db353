//! Checks rules for the host's code that Clippy has no lint for.

use std::path::Path;

use crate::dependencies::files_in;

#[test]
fn no_filter_hides_a_condition() {
    let host = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../host");
    for path in files_in(&host) {
        if path.extension().is_some_and(|extension| extension == "rs") {
            let text = std::fs::read_to_string(&path).unwrap();
            let pattern = ".filter(|_|";
            assert!(!text.contains(pattern), "{}: replace `{pattern}` with `if`", path.display());
        }
    }
}
