import protobuf from "protobufjs";

export function readme() {
  const schema = 'syntax = "proto3"; message Order { int64 id = 1; double total = 2; repeated string items = 3; }';
  const Order = protobuf.parse(schema).root.lookupType("Order");
  const bytes = Order.encode(Order.fromObject({ id: "9007199254740993", total: 16.5, items: ["Café"] })).finish();
  return [[...bytes], Order.toObject(Order.decode(bytes), { longs: String }), Order.verify({ items: 1 })];
}
