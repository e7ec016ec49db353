import { decode, encode } from "@msgpack/msgpack";

export function readme() {
  const bytes = encode({ id: 7, total: 16.5, items: ["Tea", "Café"], paidAt: new Date("2024-03-01T10:00:00Z") });
  return [[...bytes], decode(bytes)];
}
