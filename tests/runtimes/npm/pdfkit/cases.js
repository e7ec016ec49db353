import { buffer } from "node:stream/consumers";
import { inflateSync } from "node:zlib";

import PDFDocument from "pdfkit";

export async function readme() {
  const invoice = new PDFDocument({ size: "A4" });
  invoice.fontSize(18).text("Invoice 7", 50, 50);
  invoice.moveTo(50, 80).lineTo(300, 80).stroke();
  invoice.end();
  const bytes = await buffer(invoice);

  // The first stream has the page's drawing commands.
  const page = bytes.subarray(bytes.indexOf("stream\n") + "stream\n".length, bytes.indexOf("\nendstream"));
  return [String(bytes.subarray(0, 8)), String(inflateSync(page))];
}
