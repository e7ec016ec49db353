import { customAlphabet, nanoid } from "nanoid";

export function readme() {
  const ids = Array.from({ length: 100 }, () => nanoid());
  const voucher = customAlphabet("ABCDEF123", 8)();
  return [new Set(ids).size, ids.every((id) => /^[\w-]{21}$/.test(id)), /^[A-F1-3]{8}$/.test(voucher)];
}
