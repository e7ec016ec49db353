// The module "pumphouse/google-gax". The patches and plugins make Google's libraries call it.
import { refuse, refuseOthers, unsupportedError } from "../../platform/node/unsupported.js";

const NO_GRPC = "handlers reach Google over REST, so use a method that doesn't stream its requests";
/** gRPC's status code for an unsupported method. We use it because clients don't retry after it. */
const UNIMPLEMENTED = 12;

export function refuseStream() {
  throw Object.assign(unsupportedError("gRPC", NO_GRPC), { code: UNIMPLEMENTED });
}

/** Replaces @grpc/grpc-js. `members` are the parts that clients also need with REST. */
export function createGrpc(members) {
  const credentials = {
    createInsecure: () => ({ _isSecure: () => false }),
    createSsl: () => ({ _isSecure: () => true }),
  };
  const Client = refuse("gRPC", NO_GRPC);
  return refuseOthers("grpc", { ...members, credentials, Client, __esModule: true }, NO_GRPC);
}

/**
 * Stops google-gax's REST transport from using TLS and real credentials with an emulator. Its gRPC transport already
 * leaves them out.
 */
export function supportEmulators({ prototype }, { OAuth2Client }) {
  const { createStub } = prototype;
  prototype.createStub = function (service, options, ...rest) {
    if (options.sslCreds?._isSecure() === false) {
      this.auth = this.authClient = new OAuth2Client();
      // Firestore's emulator expects this token, and the others ignore it.
      this.auth.setCredentials({ access_token: "owner" });
      options = { ...options, protocol: "http" };
    }
    return createStub.call(this, service, options, ...rest);
  };
}

/**
 * Returns the exports of a generated file with protobuf classes. The file is read when one of `names` is first used.
 */
export function loadLazily(file, names, protobuf) {
  let exported;
  function load() {
    const module = { exports: {} };
    const code = __require_external("fs").readFileSync(file, "utf8");
    (0, eval)(`(function (module, require) {${code}})`)(module, () => protobuf);
    return module.exports;
  }

  const lazy = {};
  for (const name of names)
    Object.defineProperty(lazy, name, { get: () => (exported ??= load())[name], enumerable: true });
  return lazy;
}
