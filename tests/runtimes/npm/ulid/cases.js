import { decodeTime, monotonicFactory, ulid } from "ulid";

export function readme() {
  const orderedAt = Date.UTC(2024, 2, 1);
  const nextId = monotonicFactory();
  const ids = Array.from({ length: 100 }, () => nextId(orderedAt));
  return {
    hasShape: /^[0-9A-Z]{26}$/.test(ulid()),
    unique: new Set(ids).size,
    isSorted: String(ids) === String([...ids].sort()),
    orderedAt: decodeTime(ids[0]),
  };
}
