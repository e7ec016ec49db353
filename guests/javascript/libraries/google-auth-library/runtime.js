import { hooks } from "../../engine/hooks.js";

hooks.errorAdvice.push([
  /Could not load the default credentials|Unable to detect a Project Id in the current environment/,
  "name a service account in `grants.google_service_account`",
]);
