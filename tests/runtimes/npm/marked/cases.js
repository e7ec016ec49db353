import { marked } from "marked";

export function readme() {
  const text =
    "# Order 7\n\nIt has **shipped**. [Track it](https://example.com/7).\n\n| sku | count |\n|---|--:|\n| A-1 | 2 |";
  return marked.parse(text);
}
