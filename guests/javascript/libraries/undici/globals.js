// Replaces undici when another package imports it. It has the parts that are also globals, and the others throw.
import { refuse } from "../../platform/node/unsupported.js";

export const { File, FormData, Headers, Request, Response, fetch } = globalThis;

const unsupported = (name) =>
  refuse(`undici.${name}`, "let the library use fetch() or node:http, if it has such an option");

export const [Agent, Client, Pool, ProxyAgent, request] = ["Agent", "Client", "Pool", "ProxyAgent", "request"].map(
  unsupported,
);
