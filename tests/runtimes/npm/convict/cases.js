import convict from "convict";

export function readme() {
  process.env.SHOP_BATCH_SIZE = "25";
  const config = convict({
    stage: { format: ["test", "production"], default: "test" },
    batchSize: { format: "nat", default: 10, env: "SHOP_BATCH_SIZE" },
    mail: { port: { format: "port", default: 587 } },
  });
  config.load({ stage: "production" }).validate({ allowed: "strict" });
  return config.getProperties();
}
