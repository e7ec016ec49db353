import { hooks } from "../../engine/hooks.js";

// firebase-functions doesn't register its functions with the Functions Framework. Instead, it marks those that take a
// CloudEvent as "gcfv2" (second generation).
hooks.cloudEventChecks.push((handler) => handler.__endpoint?.platform === "gcfv2");
