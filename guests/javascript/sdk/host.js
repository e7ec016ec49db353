// What the SDK needs from the host and the engine. It is "#host" in a component, and node/host.js is in unit tests.
import batchPublisher from "pumphouse:batch/batch-publisher@1.0.0";
import publisher from "pumphouse:handler/publisher@1.0.0";
import secrets from "pumphouse:handler/secrets@1.0.0";
import subscription from "pumphouse:handler/subscription@1.0.0";
import settings from "wasi:config/store@0.2.0-rc.1";

export { batchPublisher, publisher, secrets, settings, subscription };
export { batch } from "../engine/batch.js";
export { throwIfNoMessage } from "../engine/owners.js";
export { throwIfBuilding } from "../engine/snapshot.js";
export { decode, encode, parseJson, toBytes } from "../platform/web/text.js";
