//! Builds projects in JavaScript and TypeScript. The script `guests/javascript/build.js` does the work.

use anyhow::Result;

use crate::bundle::Built;
use crate::project::Project;
use crate::script::{self, Sdk};

/// Embeds files of `guests/javascript`, and the interface that only this language uses.
macro_rules! sdk {
    ($($path:literal)*) => {
        &[
            $(($path, include_str!(concat!("../../../guests/javascript/", $path))),)*
            ("wit/deps/native.wit", include_str!("../../../wit/native/native.wit")),
        ]
    };
}

const SDK: &Sdk = sdk! {
    "build.js"
    "build/entry.js"
    "build/errors.js"
    "build/handler.js"
    "build/install.js"
    "build/lowering.js"
    "build/places.js"
    "build/refusals.js"
    "build/snapshot.js"
    "node/async_hooks.js"
    "node/buffer.js"
    "node/cls-hooked.js"
    "node/crypto.js"
    "node/diagnostics_channel.js"
    "node/events.js"
    "node/fs-sync.js"
    "node/fs.js"
    "node/http-request.js"
    "node/http.js"
    "node/modules.js"
    "node/net.js"
    "node/os.js"
    "node/path.js"
    "node/process.js"
    "node/querystring.js"
    "node/readline.js"
    "node/stream.js"
    "node/timers.js"
    "node/unsupported.js"
    "node/url.js"
    "node/util.js"
    "node/zlib.js"
    "package-lock.json"
    "package.json"
    "pumphouse.d.ts"
    "runtime/advice.js"
    "runtime/clone.js"
    "runtime/console.js"
    "runtime/crypto/der.js"
    "runtime/crypto/hash.js"
    "runtime/crypto/keys.js"
    "runtime/crypto/operations.js"
    "runtime/crypto/subtle.js"
    "runtime/env-file.js"
    "runtime/event-loop.js"
    "runtime/events.js"
    "runtime/files.js"
    "runtime/globals.js"
    "runtime/http/body.js"
    "runtime/http/download.js"
    "runtime/http/errors.js"
    "runtime/http/exchange.js"
    "runtime/http/fetch.js"
    "runtime/http/forms.js"
    "runtime/http/headers.js"
    "runtime/http/shortcut.js"
    "runtime/http/status.js"
    "runtime/http/unpack.js"
    "runtime/lambda.js"
    "runtime/libraries.js"
    "runtime/locale.js"
    "runtime/main.js"
    "runtime/message.js"
    "runtime/promise.js"
    "runtime/proxies.js"
    "runtime/publish.js"
    "runtime/pumphouse.js"
    "runtime/random.js"
    "runtime/snapshot.js"
    "runtime/sql/parameters.js"
    "runtime/sql/pg.js"
    "runtime/sql/session.js"
    "runtime/sql/statement.js"
    "runtime/sql/types.js"
    "runtime/stack.js"
    "runtime/streams.js"
    "runtime/text.js"
    "runtime/url.js"
    "testing.js"
    "wit/javascript.wit"
};

pub(crate) fn build(project: &Project) -> Result<Built> {
    script::build(project, "node", "build.js", SDK)
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    /// A missing module of the runtime would only show in a user's build.
    #[test]
    fn every_file_of_the_runtime_is_embedded() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../guests/javascript");
        for folder in ["build", "node", "runtime", "wit"] {
            let entries = ignore::Walk::new(root.join(folder)).map(Result::unwrap);
            for entry in entries.filter(|entry| entry.path().is_file()) {
                let path = entry.path().strip_prefix(&root).unwrap();
                assert!(SDK.iter().any(|(name, _)| Path::new(name) == path), "{path:?}");
            }
        }
    }
}
