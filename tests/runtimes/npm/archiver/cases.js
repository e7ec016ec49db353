import { buffer } from "node:stream/consumers";
import { inflateRawSync } from "node:zlib";

import { ZipArchive } from "archiver";

export async function readme() {
  const name = "invoices/7.csv";
  const archive = new ZipArchive({ zlib: { level: 9 } });
  archive.append("A-1,4.5\nB-2,12\n", { name });
  const [bytes] = await Promise.all([buffer(archive), archive.finalize()]);

  // A file's name follows a header of 30 bytes. Then comes its content, up to the data descriptor.
  const start = 30 + name.length;
  const content = inflateRawSync(bytes.subarray(start, bytes.indexOf("PK\x07\x08")));
  return [String(bytes.subarray(30, start)), String(content)];
}
