// The part of pg/lib/utils that pg-promise uses.
import { toParameter } from "./parameters.js";

export const prepareValue = (value) => toParameter(value).value;
