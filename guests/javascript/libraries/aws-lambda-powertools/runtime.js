import { hooks } from "../../engine/hooks.js";

// The batch processor's error has its causes in `recordErrors`. Its own text says nothing about them.
hooks.causeFinders.push((error) => error.recordErrors?.[0]);
