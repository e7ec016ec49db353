import { parse, parseDocument } from "yaml";

export function readme() {
  const text = "# Prices in euros\nplans:\n  team: 12.5 # per seat\nregions: [eu, us]\n";
  const document = parseDocument(text);
  document.setIn(["plans", "company"], 40);
  return [parse(text), String(document)];
}
