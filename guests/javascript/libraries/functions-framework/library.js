import { FRAMEWORK } from "../../triggers/cloud-run/framework.js";

export default {
  replaces: { [FRAMEWORK]: "./functions.js" },
};
