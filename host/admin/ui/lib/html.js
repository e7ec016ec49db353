// Templates. Preact sets every value as text or as an attribute, never as markup.

import htm from "../vendor/htm.js";
import { h } from "../vendor/preact.js";

export const html = htm.bind(h);
