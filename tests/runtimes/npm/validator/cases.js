import validator from "validator";

export function readme() {
  return {
    emails: ["ana@example.com", "ana@example"].map((text) => validator.isEmail(text)),
    accounts: ["DE89370400440532013000", "DE89370400440532013001"].map((text) => validator.isIBAN(text)),
    url: validator.isURL("https://shop.example.com/orders?id=7"),
    normalized: validator.normalizeEmail("Ana.Silva+shop@GMail.com"),
    escaped: validator.escape("<b>Tea & Co</b>"),
  };
}
