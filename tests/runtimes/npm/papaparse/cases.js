import Papa from "papaparse";

export function readme() {
  const text = 'sku;name;price\nA-1;"Tea; green";4.5\nB-2;Café;12';
  const { data, errors, meta } = Papa.parse(text, { header: true, dynamicTyping: true });
  return [data, errors, meta.delimiter, Papa.unparse(data)];
}
