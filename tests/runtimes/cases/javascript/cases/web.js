// URLs, addresses and the web's classes, without a server.
import net from "node:net";
import punycode from "node:punycode";
import querystring from "node:querystring";
import url from "node:url";

export async function buildsUrlAndResponse() {
  const address = new URL("../a b?q=1#top", "https://EXAMPLE.com:443/x/y");
  address.searchParams.append("city", "São Paulo");
  const response = new Response(address.searchParams, {
    status: 404,
    headers: [
      ["A", "1"],
      ["a", "2"],
    ],
  });
  return [address, response.ok, response.headers.get("b"), ...response.headers, await response.text()];
}

export function parsesUrlsWithLegacyModules() {
  return [
    querystring.parse("a=1&a=2&b=%C3%A9+x&c&d=%zz"),
    querystring.stringify({ a: [1, 2], b: "é x", c: null }),
    url.parse("https://u:p@example.com:8080/a?b[c]=1#c", true),
    url.resolve("http://a/b/c", "../d"),
  ];
}

export function convertsHostNames() {
  const hosts = ["Bücher.example", "xn--bcher-kva.example", "a b", "a@b", "[::1]", ""];
  return {
    domains: hosts.map((host) => [url.domainToASCII(host), url.domainToUnicode(host)]),
    punycode: [punycode.toASCII("zürich.example"), punycode.toUnicode("xn--caf-dma.example")],
    ipVersions: ["1.2.3.4", "1.2.3", "::1", "1::2::3", "a"].map(net.isIP),
  };
}
