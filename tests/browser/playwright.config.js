import { execSync } from "node:child_process";

import { defineConfig } from "@playwright/test";

import { TIMEOUT } from "./support/host.js";
import { DESKTOP } from "./support/page.js";

export default defineConfig({
  testDir: "specs",
  workers: 1,
  forbidOnly: Boolean(process.env.CI),
  reporter: "list",
  // Tests get a long timeout, because a host compiles handlers at low priority, which is slow on a busy machine.
  timeout: 10 * TIMEOUT,
  expect: { timeout: TIMEOUT },
  use: {
    launchOptions: {
      // An emulated graphics card only costs processor time.
      args: ["--disable-gpu"],
      executablePath: execSync("command -v chromium").toString().trim(),
    },
    actionTimeout: TIMEOUT,
    navigationTimeout: TIMEOUT,
    viewport: DESKTOP,
    locale: "en-US",
    timezoneId: "UTC",
    screenshot: "only-on-failure",
  },
});
