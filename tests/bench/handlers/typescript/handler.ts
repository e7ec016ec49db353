import { type Message, ack, reject } from "pumphouse";

export function handle(message: Message) {
  const order = message.json() as { id: string; quantity: number };
  return order.quantity > 0 ? ack() : reject(`order ${order.id} is empty`);
}
