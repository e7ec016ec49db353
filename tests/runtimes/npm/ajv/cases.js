import Ajv from "ajv";

export function readme() {
  const validate = new Ajv({ allErrors: true }).compile({
    type: "object",
    properties: { sku: { type: "string", pattern: "^[A-Z]-\\d+$" }, quantity: { type: "integer", minimum: 1 } },
    required: ["sku", "quantity"],
    additionalProperties: false,
  });
  return [validate({ sku: "A-1", quantity: 2 }), validate({ sku: "tea", quantity: 0, gift: true }), validate.errors];
}
