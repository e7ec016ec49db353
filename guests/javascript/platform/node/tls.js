// node:tls, for clients. The host does the handshake, and always verifies the server.
import { ON_CONNECT, ON_OPEN, Socket, readArguments, takeOver } from "./socket.js";
import { warnOnce } from "./tcp/lifecycle.js";
import { refuse, unsupportedError } from "./unsupported.js";

const REFUSED_OPTIONS = {
  pfx: "use `cert` and `key`",
  passphrase: "use a key that isn't encrypted",
  crl: "the host verifies the server, so remove it",
  pskCallback: "use certificates",
  isServer: "handlers can't listen",
};
/** Options that we ignore with a warning, instead of refusing them. They are usually workarounds for old servers. */
const IGNORED_OPTIONS = ["ciphers", "ecdhCurve", "sigalgs", "secureProtocol", "maxVersion", "ALPNProtocols"];

const TRUST_ADVICE = "to trust a private authority, pass its certificate as the option `ca`";
const ALWAYS_VERIFIED = "the host verifies the certificate and its name even if the client turns that off";

/**
 * Joins certificates or keys into one PEM text, or returns null if there are none. Each value is text, bytes, or a list
 * of them.
 */
function toPem(...values) {
  const parts = values.flat().filter(Boolean);
  return parts.length > 0 ? parts.map((part) => Buffer.from(part.pem ?? part).toString()).join("\n") : null;
}

export function createSecureContext(options = {}) {
  for (const [name, advice] of Object.entries(REFUSED_OPTIONS))
    if (options[name]) throw unsupportedError(`the option \`${name}\``, advice);

  const ignored = IGNORED_OPTIONS.filter((name) => options[name]);
  if (options.minVersion === "TLSv1.3") ignored.push("minVersion");
  for (const name of ignored) warnOnce(`the option \`${name}\` has no effect; the host negotiates TLS 1.2 or 1.3`);

  // The set removes a duplicate, because MongoDB's driver passes the same file as both `cert` and `key`.
  const identity = toPem([...new Set([toPem(options.cert), toPem(options.key)])]);
  const certificateAuthorities = toPem(options.ca);
  // With an empty list, Node would trust no server, but the host would use its default authorities. So we refuse it.
  if (options.ca && certificateAuthorities === null)
    throw unsupportedError("an empty list in `ca`", "add a certificate, or remove the option");
  return { certificateAuthorities, identity };
}

/** The name that the host has verified, for each result of `getPeerCertificate`. */
const verifiedNames = new WeakMap();

export function checkServerIdentity(name, certificate) {
  if (verifiedNames.get(certificate) === name) return undefined;
  return unsupportedError("checking a certificate for another name", "set the option `servername`");
}

export class TLSSocket extends Socket {
  encrypted = true;
  authorized = false;
  authorizationError = null;
  alpnProtocol = false;
  /**
   * Older clients for MySQL use some of Node's internals: this field, `_start`, and the events "secure" and
   * "_tlsError".
   */
  ssl = { verifyError: () => null };

  #options;
  #context;
  #isUpgrade;

  constructor(plain, options = {}) {
    super(options);
    const context = createSecureContext(options);
    this.#context = options.secureContext ?? context;
    this.#options = options;
    this.#isUpgrade = Boolean(plain);

    if (plain instanceof Socket) {
      takeOver(this, plain);
    } else if (plain) {
      // We don't support TLS on other streams. But the package `got` creates such a socket while it loads, just to find
      // a class in `_handle`. So the constructor succeeds, and only using the socket throws.
      const unsupported = refuse("TLS on another stream than a socket", "connect directly");
      this._handle = { _parentWrap: { constructor: unsupported } };
      this.write = this.connect = this.on = unsupported;
    }
  }

  [ON_OPEN](connection) {
    const { servername, host, rejectUnauthorized, checkServerIdentity: check } = this.#options;
    this.servername = String(servername || host || connection.name).toWellFormed();
    const skipsChecks =
      rejectUnauthorized === false ||
      process.env.NODE_TLS_REJECT_UNAUTHORIZED === "0" ||
      (check && check !== checkServerIdentity);
    const advice = skipsChecks ? `${ALWAYS_VERIFIED}; ${TRUST_ADVICE}` : TRUST_ADVICE;
    connection.startTls({ ...this.#context, serverName: this.servername }, advice);
  }

  [ON_CONNECT]() {
    this.authorized = true;
    try {
      const error = this.#options.checkServerIdentity?.(this.servername, this.getPeerCertificate());
      if (error) throw error;
    } catch (error) {
      this.authorized = false;
      this.destroy(error);
      return;
    }
    if (!this.#isUpgrade) super[ON_CONNECT]();
    this.emit("secure");
    this.emit("secureConnect");
  }

  /**
   * Returns a placeholder, because the host doesn't give us the certificate. Reading any field throws, so that code
   * that checks for a specific certificate can't pass by accident.
   */
  getPeerCertificate() {
    const get = refuse("reading the server's certificate", "to accept only some servers, use the option `ca`");
    const certificate = new Proxy({}, { get });
    if (this.authorized) verifiedNames.set(certificate, this.servername);
    return certificate;
  }

  isSessionReused() {
    return false;
  }

  _start() {
    this.on("error", (error) => this.emit("_tlsError", error));
  }
}

export function connect(...values) {
  const [options, callback] = readArguments(values);
  const socket = new TLSSocket(options.socket, options);
  if (callback) socket.once("secureConnect", callback);
  if (options.socket) return socket;

  socket.connect(options);
  return options.timeout ? socket.setTimeout(options.timeout) : socket;
}
