import { hooks } from "../../engine/hooks.js";

// The error of Powertools' batch processor keeps its causes in `recordErrors`, and its message doesn't mention them.
// This hook makes the log show the first cause.
hooks.causeFinders.push((error) => error.recordErrors?.[0]);
