// The web UI's JavaScript bundle is committed, so that building the host needs no Node.js. This test checks that it
// matches its sources.

import { execFileSync } from "node:child_process";
import path from "node:path";

import { test } from "@playwright/test";

import { ROOT } from "../support/host.js";

test("the bundle is up to date", () => {
  execFileSync(process.execPath, [path.join(ROOT, "host/admin/ui/bundle.js"), "--check"]);
});
