// node:net, for clients.
import { Socket, readArguments } from "./socket.js";

export { Socket, Socket as Stream, connect as createConnection };

export function connect(...values) {
  const [options, callback] = readArguments(values);
  const socket = new Socket(options).connect(options, callback);
  return options.timeout ? socket.setTimeout(options.timeout) : socket;
}

/** Always true, because the Pumphouse host chooses between a name's IPv4 and IPv6 addresses. */
export const getDefaultAutoSelectFamily = () => true;

/** Four numbers from 0 to 255, with dots between them. */
export const isIPv4 = (text) => /^(?:(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)(?:\.(?!$)|$)){4}$/.test(text);
/** The URL parser does the exact check. It doesn't accept a zone such as `%eth0`, so we remove that first. */
export const isIPv6 = (text) =>
  /^[\da-f.]*:[\da-f:.]+(%[\w.-]+)?$/i.test(text) && URL.canParse(`http://[${text.split("%")[0]}]`);
export const isIP = (text) => (isIPv4(text) ? 4 : isIPv6(text) ? 6 : 0);
