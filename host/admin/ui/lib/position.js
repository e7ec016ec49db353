// Remembers where the user was in a list, so that going back to it shows the same rows.

import { useState } from "preact/hooks";

const positions = new Map();

/** Like `useState`, but the value outlasts the component. A null `key` remembers nothing. */
export function usePosition(key, initial) {
  const [value, setValue] = useState(positions.get(key) ?? initial);

  function change(value) {
    if (key !== null) positions.set(key, value);
    setValue(value);
  }
  return [value, change];
}
