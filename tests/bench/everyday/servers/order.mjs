// The orders in the queue, and the sums that the service expects for them.

const ITEMS = Array.from({ length: 20 }, (_, index) => ({
  sku: `SKU-${10_000 + index * 37}`,
  name: `Stainless steel bottle, 750 ml, model ${index}`,
  quantity: 1 + (index % 4),
  cents: 499 + index * 150,
}));
const ITEMS_JSON = JSON.stringify(ITEMS);
const ITEMS_CENTS = ITEMS.reduce((sum, item) => sum + item.quantity * item.cents, 0);

// The shipping cost depends on the order, so that a handler can't pass by sending a constant sum.
const shipping = (id) => id % 1000;

// 2 KB of JSON.
export const order = (id) =>
  `{"id":${id},"customer":{"name":"Zoë Müller","city":"Zürich"},"shipping":${shipping(id)},"items":${ITEMS_JSON}}`;

export const expectedCents = (id) => ITEMS_CENTS + shipping(id);
