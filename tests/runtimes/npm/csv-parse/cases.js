import { parse } from "csv-parse";

export async function readme() {
  const parser = parse({ columns: true, cast: true });
  parser.write('sku,name,price\nA-1,"Tea, gre');
  parser.end('en",4.5\nB-2,"Café ""Crema""",12\n');

  const products = [];
  for await (const product of parser) products.push(product);
  return products;
}
