// node:dns, for libraries that look up a name before they connect. The handler's own code can't import it.
//
// A handler's grants list the allowed servers by name. So the Pumphouse host must get the name when a socket connects,
// and resolves it itself. Therefore `lookup` returns a granted name in place of an address, and fails for any other.
// Queries for records fail with ENOTIMP, which makes nodemailer fall back to `lookup`.
import serverNames from "pumphouse:system/server-names@1.0.0";

import { hooks } from "../../engine/hooks.js";
import { throwIfBuilding } from "../../engine/snapshot.js";
import { isIP } from "./net.js";
import { UNSUPPORTED, refuseOthers, unsupportedError } from "./unsupported.js";

const CODES = ["NODATA", "NOTFOUND", "NOTIMP", "SERVFAIL", "CONNREFUSED", "REFUSED", "TIMEOUT"];
const QUERIES = ["resolve", "resolve4", "resolve6", "resolveCname", "resolveMx", "resolveSrv", "resolveTxt"];

function queryError(name) {
  const advice = hooks.dnsAdvice.find(([pattern]) => pattern.test(name))?.[1] ?? UNSUPPORTED.dns;
  return Object.assign(unsupportedError(`a DNS query for ${name}`, advice), { code: "ENOTIMP", hostname: name });
}

function find(name, options) {
  throwIfBuilding();
  if (!isIP(name) && !serverNames.isGranted(String(name).toWellFormed())) {
    const advice = "to connect to this server, add it to `grants.tcp`; for its address, ask a DNS service over HTTPS";
    throw Object.assign(unsupportedError(`looking up ${name}`, advice), { hostname: name });
  }

  const found = { address: name, family: isIP(name) || 4 };
  if (!options?.all) return found;
  // For a name, we return no addresses, and nodemailer then connects to the name. If the list had an entry, nodemailer
  // would warn that no network interface fits it.
  return isIP(name) ? [found] : [];
}

function lookup(name, options, callback = options) {
  let found;
  try {
    found = find(name, options);
  } catch (error) {
    return process.nextTick(callback, error);
  }
  if (Array.isArray(found)) process.nextTick(callback, null, found);
  else process.nextTick(callback, null, found.address, found.family);
}

function createModule(query, members) {
  const queries = Object.fromEntries(QUERIES.map((name) => [name, query]));
  const codes = Object.fromEntries(CODES.map((name) => [name, `E${name}`]));
  class Resolver {}
  Object.assign(Resolver.prototype, queries);
  return refuseOthers("dns", { ...queries, ...codes, ...members, Resolver, ADDRCONFIG: 32, ALL: 16, V4MAPPED: 8 });
}

const promises = createModule((name) => Promise.reject(queryError(name)), {
  lookup: async (name, options) => find(name, options),
});
lookup[Symbol.for("nodejs.util.promisify.custom")] = promises.lookup;

export default createModule((name, ...rest) => process.nextTick(rest.at(-1), queryError(name)), { lookup, promises });
