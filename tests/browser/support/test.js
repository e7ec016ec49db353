// Playwright's `test`, with real hosts and the checks that apply to every test.

import { test as base, expect } from "@playwright/test";

import { Host, startPostgres } from "./host.js";

export { expect };

export const test = base.extend({
  /** The origins that the browser may send requests to. */
  origins: ({}, use) => use(new Set()),

  /**
   * A function that starts a host. The hosts are removed when the test ends. If it has failed, the ends of their logs
   * are printed.
   */
  startHost: async ({ origins }, use, testInfo) => {
    const hosts = [];
    await use(async (config, options) => {
      const host = new Host(config, options);
      hosts.push(host);
      origins.add(host.url);
      await host.start();
      return host;
    });

    for (const host of hosts) {
      if (testInfo.errors.length > 0) console.log(`${host.url}:\n${host.log().slice(-2_000)}`);
      await host.remove();
    }
  },

  /** The URL of an empty PostgreSQL database. */
  store: async ({}, use) => {
    const postgres = await startPostgres();
    await use(postgres.url);
    postgres.stop();
  },

  /** Fails the test if the page violates its content security policy, throws, or sends a request to another origin. */
  context: async ({ context, origins }, use) => {
    const problems = [];
    context.on("weberror", (error) => problems.push(error.error().stack));
    context.on("request", (request) => {
      if (!origins.has(new URL(request.url()).origin)) problems.push(`request to ${request.url()}`);
    });

    await context.exposeFunction("reportViolation", (text) => problems.push(text));
    await context.addInitScript(() => {
      addEventListener("securitypolicyviolation", ({ violatedDirective, sourceFile, lineNumber }) =>
        window.reportViolation(`${violatedDirective} violated by ${sourceFile}:${lineNumber}`),
      );
    });

    await use(context);
    expect(problems).toEqual([]);
  },
});
