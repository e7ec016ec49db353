// The example handler of guests/testing/vectors/README.md in TypeScript.
import { DeliveryError, type Message, type Outcome, Unacceptable, ack, defer, reject } from "pumphouse";

interface Order {
  id: string;
  quantity: number;
  cancelled?: boolean;
  /** Seconds until the goods are in stock. */
  available_in?: number | null;
}

const MAX_QUANTITY = 0xffffffff;
const isWhole = (value: unknown): value is number => Number.isInteger(value) && (value as number) >= 0;

function isOrder(value: unknown): value is Order {
  if (value === null || typeof value !== "object") return false;
  const { id, quantity, available_in: wait } = value as Partial<Order>;
  return typeof id === "string" && isWhole(quantity) && quantity <= MAX_QUANTITY && (wait == null || isWhole(wait));
}

function gaveUp(message: Message): boolean {
  const limit = message.header("give-up-after");
  return limit !== undefined && message.deliveryCount >= Number(limit);
}

export function handle(message: Message): Outcome {
  if (message.header("hold") === "yes") return defer();
  const order = message.json();
  if (!isOrder(order)) throw new Unacceptable("the body isn't an order");
  if (order.quantity === 0) throw new Unacceptable(`order ${order.id} has quantity 0`);
  if (order.cancelled) return reject(`order ${order.id} was cancelled`);
  if (gaveUp(message)) {
    throw new DeliveryError(`order ${order.id} was tried ${message.deliveryCount} times`);
  }
  return order.available_in == null ? ack() : defer(order.available_in * 1000);
}
