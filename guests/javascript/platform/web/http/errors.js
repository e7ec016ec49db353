// Turns the errors of wasi:http into Node's. Clients use an error's code to decide whether to try again.

const INVALID_TARGET = ["ERR_INVALID_URL", "has an invalid method, host or path"];
const ERRORS = {
  "HTTP-request-denied": ["EACCES", "is not granted; allow its host and method in `grants.http`"],
  "destination-IP-prohibited": [
    "EACCES",
    "goes to a private or reserved address; no rule allows a cloud's metadata service or the host's admin address, and another private one needs `private = true` in its rule in `grants.http`",
  ],
  "DNS-error": ["ENOTFOUND", "failed: the name wasn't found"],
  "DNS-timeout": ["EAI_AGAIN", "failed: looking up the name took too long"],
  "connection-refused": ["ECONNREFUSED", "failed: connection refused"],
  "connection-terminated": ["ECONNRESET", "failed: the connection was closed"],
  "HTTP-response-incomplete": ["ECONNRESET", "failed: the response is incomplete"],
  "connection-timeout": ["ETIMEDOUT", "failed: connecting took too long"],
  "connection-read-timeout": ["ETIMEDOUT", "failed: the server took too long"],
  "connection-write-timeout": ["ETIMEDOUT", "failed: the server took too long"],
  "HTTP-response-timeout": ["ETIMEDOUT", "failed: the server took too long"],
  "TLS-certificate-error": [
    "UNABLE_TO_VERIFY_LEAF_SIGNATURE",
    "failed: the certificate isn't trusted; for a private authority, set `host.http.ca_file`",
  ],
  "HTTP-request-body-size": [
    "ERR_HTTP_CONTENT_LENGTH_MISMATCH",
    "failed: the body doesn't have the length of `content-length`",
  ],
  "cut-off": ["ECONNRESET", "was cut off at the end of its call"],
  forbidden: ["ERR_INVALID_HTTP_TOKEN", "has a header that handlers can't set"],
  "invalid-syntax": ["ERR_INVALID_HTTP_TOKEN", "has an invalid header"],
  "HTTP-request-method-invalid": INVALID_TARGET,
  "HTTP-request-URI-invalid": INVALID_TARGET,
  // The request's setters, such as `setMethod`, fail without giving a reason.
  undefined: INVALID_TARGET,
};

const NO_SERVICE_ACCOUNT = ["EACCES", "is not granted; name a service account in `grants.google_service_account`"];

const isForGoogleMetadata = ([name]) => name === "metadata-flavor";
const isForbidden = ([name]) => name === "proxy-authorization" || name === "proxy-authenticate";

/** Returns the error for a failed request. Its text leaves out the URL's path, which may contain a secret. */
export function networkError(reason, { method, protocol, host, headers }) {
  // If the request was sent in one piece (see exchange.js), the host reports a forbidden header only as
  // "internal-error".
  if (reason?.tag === "internal-error" && headers.some(isForbidden)) reason = { tag: "forbidden" };

  const detail = typeof reason?.val === "string" ? reason.val : reason?.tag;
  let [code, text] = ERRORS[reason?.tag] ?? ["EPROTO", `failed: ${detail}`];
  if (code === "EACCES" && headers.some(isForGoogleMetadata)) [code, text] = NO_SERVICE_ACCOUNT;
  return Object.assign(new Error(`${method} ${protocol}//${host} ${text}`), { code });
}
