import Handlebars from "handlebars";

export function readme() {
  Handlebars.registerHelper("euros", (cents) => `€${(cents / 100).toFixed(2)}`);
  const receipt = Handlebars.compile("<p>Hello {{name}}</p>{{#each items}}<li>{{sku}}: {{euros cents}}</li>{{/each}}");
  return receipt({
    name: "Tea & Co",
    items: [
      { sku: "A-1", cents: 450 },
      { sku: "B-2", cents: 1200 },
    ],
  });
}
