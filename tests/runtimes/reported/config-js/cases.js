// The package finds config/default.js at run time, and loads it as a module.
import config from "config";

export const readsSettingFromModule = () => config.get("payments.retries");
