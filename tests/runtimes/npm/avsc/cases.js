import avro from "avsc";

export function readme() {
  const type = avro.Type.forSchema({
    type: "record",
    name: "Order",
    fields: [
      { name: "id", type: "long" },
      { name: "total", type: "double" },
      { name: "items", type: { type: "array", items: "string" } },
    ],
  });
  const bytes = type.toBuffer({ id: 7, total: 16.5, items: ["Tea", "Café"] });
  return [bytes.toString("hex"), type.fromBuffer(bytes), type.isValid({ id: "7" })];
}
