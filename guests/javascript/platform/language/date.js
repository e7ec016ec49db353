// Replaces the global `Date` with one that reads and prints text as Node does.
import { throwIfBuilding } from "../../engine/snapshot.js";
import { localTime, parseDate } from "./date-parser.js";

const NativeDate = globalThis.Date;

/** It isn't a class, because `Date()` also works without `new`. */
function Date(...values) {
  if (!new.target) return String(new Date());

  if (values.length === 0) throwIfBuilding();
  if (values.length === 1 && !(values[0] instanceof NativeDate)) {
    const value = toPrimitive(values[0]);
    values[0] = typeof value === "string" ? parseDate(value) : value;
  }
  if (values.length > 1) values = [localTime.toUtc(NativeDate.UTC(...values))];
  return Reflect.construct(NativeDate, values, new.target);
}

function toPrimitive(value) {
  if (Object(value) !== value) return value;
  if (value[Symbol.toPrimitive]) return value[Symbol.toPrimitive]("default");
  const primitive = value.valueOf();
  return Object(primitive) === primitive ? value.toString() : primitive;
}

Object.defineProperties(Date, {
  ...Object.getOwnPropertyDescriptors(NativeDate),
  parse: { value: (text) => parseDate(`${text}`), writable: true, configurable: true },
});
Date.prototype.constructor = globalThis.Date = Date;

for (const name of ["toString", "toTimeString"]) {
  const withoutZoneName = Date.prototype[name];
  Date.prototype[name] = function () {
    return withoutZoneName.call(this).replace(/GMT\+0000$/, "$& (Coordinated Universal Time)");
  };
}
