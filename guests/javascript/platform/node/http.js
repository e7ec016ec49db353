// The clients of node:http and node:https.
import EventEmitter from "events";

import { checkName, checkValue } from "../web/http/headers.js";
import { STATUS_CODES } from "../web/http/status.js";
import { ClientRequest, IncomingMessage } from "./http-request.js";
import { refuse } from "./unsupported.js";

const METHODS = ["DELETE", "GET", "HEAD", "OPTIONS", "PATCH", "POST", "PUT", "TRACE"];

export function createModule(protocol) {
  /**
   * The host manages the connections, so an agent only holds options. It is a function and not a class, because old
   * libraries inherit from it with `Agent.call(this)`.
   */
  function Agent(options = {}) {
    EventEmitter.call(this);
    const { keepAlive = false, maxSockets = Infinity } = options;
    Object.assign(this, { options, protocol, keepAlive, maxSockets, sockets: {}, freeSockets: {}, requests: {} });
  }
  Object.setPrototypeOf(Agent.prototype, EventEmitter.prototype);
  Agent.prototype.destroy = () => {};

  function request(...values) {
    const onResponse = typeof values.at(-1) === "function" ? values.pop() : undefined;
    const isUrl = typeof values[0] === "string" || values[0] instanceof URL;
    const fromUrl = isUrl ? require("./url.js").urlToHttpOptions(new URL(values.shift())) : {};
    const options = { ...fromUrl, ...values[0] };
    if ((options.protocol ??= protocol) !== protocol) {
      throw Object.assign(new TypeError(`Protocol "${options.protocol}" not supported. Expected "${protocol}"`), {
        code: "ERR_INVALID_PROTOCOL",
      });
    }

    const request = new ClientRequest({ ...options, agent: options.agent ?? module.globalAgent });
    return onResponse ? request.once("response", onResponse) : request;
  }

  const noServer = refuse("a server", "handlers only send requests");
  const module = {
    Agent,
    ClientRequest,
    IncomingMessage,
    METHODS,
    STATUS_CODES,
    Server: noServer,
    ServerResponse: noServer,
    createServer: noServer,
    globalAgent: new Agent({ keepAlive: true }),
    maxHeaderSize: 32 * 1024,
    request,
    get: (...values) => request(...values).end(),
    validateHeaderName: (name) => void checkName(name),
    validateHeaderValue: (name, value) => void checkValue(name, value),
  };
  return module;
}
