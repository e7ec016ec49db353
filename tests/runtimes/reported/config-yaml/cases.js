// The package loads a YAML parser at run time. If that fails, the value from config/default.json stays.
import config from "config";

export const readsSettingFromYaml = () => config.get("payments.retries");
