import { hooks } from "../../engine/hooks.js";

// The package doesn't register its functions with the Functions Framework, but marks them.
hooks.cloudEventChecks.push((handler) => handler.__endpoint?.platform === "gcfv2");
