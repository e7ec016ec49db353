import { XMLBuilder, XMLParser } from "fast-xml-parser";

export function readme() {
  const options = { ignoreAttributes: false };
  const xml =
    '<order id="7"><item sku="A-1">Tea &amp; milk</item><item sku="B-2">Café</item><total>16.5</total></order>';
  const order = new XMLParser(options).parse(xml);
  return [order, new XMLBuilder(options).build(order)];
}
