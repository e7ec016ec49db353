// Templates. Preact sets every value as text or as an attribute, never as markup.

import htm from "htm";
import { h } from "preact";

export const html = htm.bind(h);
