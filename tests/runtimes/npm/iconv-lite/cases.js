import iconv from "iconv-lite";

export function readme() {
  return Object.entries({ win1252: "Café 5 €", shift_jis: "請求書", utf16be: "Счёт" }).map(([encoding, text]) => {
    const bytes = iconv.encode(text, encoding);
    return [bytes.toString("hex"), iconv.decode(bytes, encoding)];
  });
}
