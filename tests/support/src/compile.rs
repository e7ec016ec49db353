//! Saves the time of compiling the same component for many tenants.

use std::ffi::OsString;
use std::path::Path;

/// Returns the arguments that make `/bin/sh` a compile worker. It runs the real worker once for each
/// small component, and keeps the response in `folder`.
///
/// `argument` makes `program` a worker, and may be empty. Only one build of the program may use the
/// folder.
pub fn caching_compile_worker(program: &Path, argument: &str, folder: &Path) -> Vec<OsString> {
    // The host passes its process id as `$1`, and the component's size as `$4`. The worker checks
    // its parent's id, and can't write to files. If it crashes, its response is empty.
    let script = format!(
        r#"set -e
        if [ $4 -gt 1000000 ]; then exec {program:?} {argument} "$@"; fi
        shift
        mkdir -p {folder:?}
        cd {folder:?}
        cat > $$.input
        key=$(cksum < $$.input | tr ' ' -)
        exec 9> $key.lock
        flock 9 2> /dev/null || true
        if [ ! -s $key ]; then
            {program:?} {argument} $$ "$@" < $$.input 9>&- | cat > $$.output
            mv $$.output $key
        fi
        rm $$.input
        exec cat $key"#
    );
    ["-c", script.as_str(), "worker"].map(OsString::from).into()
}
