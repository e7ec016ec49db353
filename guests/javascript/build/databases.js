// Adapts two clients for databases. Both changes concern loading the modules again: see ../runtime/tcp/lifecycle.js.
import fs from "node:fs";

export const databaseClients = {
  name: "database clients",
  setup(builder) {
    const replace = (filter, before, after) =>
      builder.onLoad({ filter }, ({ path: file }) => ({
        contents: fs.readFileSync(file, "utf8").replace(before, after),
      }));

    // A single connection never reconnects. Its error would make the modules load again before the next message. But
    // `createConnection` leaves a listener behind, which swallows that error.
    replace(
      /node_modules\/mysql2\/promise\.js$/,
      "coreConnection.once('connect', () => {",
      "$& coreConnection.removeAllListeners('error');",
    );

    // Each load of bson allocates 17 MiB for serializing, so a second one could exceed the memory limit. No data stays
    // there between calls, so all loads can share the buffer.
    replace(
      /node_modules\/bson\/lib\/bson(\.node)?\.[cm]?js$/,
      /(?<=buffer = )[\w.]+\(MAXSIZE\)/,
      '(process[Symbol.for("$&")] ??= $&)',
    );
  },
};
