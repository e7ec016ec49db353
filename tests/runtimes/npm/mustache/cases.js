import Mustache from "mustache";

export function readme() {
  const template = "Hello {{name}}: {{#items}}{{> item}}{{/items}}{{^paid}}Please pay.{{/paid}}";
  const order = { name: "Tea & Co", paid: false, items: [{ sku: "A-1", quantity: 2 }] };
  return Mustache.render(template, order, { item: "{{quantity}} × {{sku}}. " });
}
