// A reverse proxy with TLS, which serves a host below a path.

import { execFileSync } from "node:child_process";
import { once } from "node:events";
import http from "node:http";
import https from "node:https";

const NEW_CERTIFICATE = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=proxy -keyout - -out -";

/** Returns the proxy's `origin`, and `stop`. It answers 404 outside of `prefix`. */
export async function startProxy(host, prefix) {
  const pem = execFileSync("openssl", NEW_CERTIFICATE.split(" "), { stdio: "pipe" });
  const server = https.createServer({ key: pem, cert: pem }, (request, response) => {
    if (!request.url.startsWith(`${prefix}/`)) return response.writeHead(404).end();

    const { method, headers } = request;
    const forwarded = http.request(host.url + request.url.slice(prefix.length), { method, headers, agent: false });
    forwarded.on("response", (answer) => answer.pipe(response.writeHead(answer.statusCode, answer.headers)));
    forwarded.on("error", () => response.destroy());
    request.pipe(forwarded);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");

  return { origin: `https://127.0.0.1:${server.address().port}`, stop: () => server.close().closeAllConnections() };
}
