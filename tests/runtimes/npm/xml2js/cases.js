import xml2js from "xml2js";

export async function readme() {
  const xml = '<shipment id="7"><parcel kg="2">Tea &amp; milk</parcel><parcel kg="5">Café</parcel></shipment>';
  const shipment = await xml2js.parseStringPromise(xml);
  return [shipment, new xml2js.Builder().buildObject(shipment)];
}
