// Adds the parts of V8's errors that libraries rely on. engine/stack.js translates the text of `error.stack`.
import { callSite, positionOf, translatePlace } from "../../engine/stack.js";

/** Returns the file and the line in the source, or else those in the bundle. */
function placeOf(site) {
  const [script, line, column] = positionOf(site);
  const place = /^(.*):(\d+)$/.exec(translatePlace(script, line, column) ?? "");
  return place ? [`/${place[1]}`, Number(place[2])] : [script, line];
}

// In QuickJS, call sites know their function and place, but lack V8's other methods. Express calls those while it
// loads, for its deprecation warnings.
Object.assign(callSite, {
  getFileName() {
    return placeOf(this)[0];
  },
  getLineNumber() {
    return placeOf(this)[1];
  },
  getEvalOrigin: () => undefined,
  getMethodName: () => null,
  getThis: () => undefined,
  getTypeName: () => null,
  isAsync: () => false,
  isConstructor: () => false,
  isEval: () => false,
  isToplevel: () => true,
  toString() {
    const place = `${this.getFileName()}:${this.getLineNumber()}:${this.getColumnNumber()}`;
    return `${this.getFunctionName() ?? "<anonymous>"} (${place})`;
  },
});

// In QuickJS, `stack` is inherited, and not an error's own property. Loggers that serialize an error's own properties
// would leave it out, so our `Object.getOwnPropertyNames` first makes `stack` an own property.
const { getOwnPropertyNames } = Object;
Object.getOwnPropertyNames = function (object) {
  if (Error.isError(object) && !Object.hasOwn(object, "stack"))
    Reflect.defineProperty(object, "stack", { value: object.stack, writable: true, configurable: true });
  return getOwnPropertyNames(object);
};
