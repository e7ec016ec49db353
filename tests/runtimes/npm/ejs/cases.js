import ejs from "ejs";

export function readme() {
  const template = "<h1><%= name %></h1><% for (const item of items) { %><li><%= item.price.toFixed(2) %></li><% } %>";
  return ejs.render(template, { name: "Tea & Co", items: [{ price: 4.5 }, { price: 12 }] });
}
