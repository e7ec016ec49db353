import Joi from "joi";

export function readme() {
  const customer = Joi.object({
    email: Joi.string().email().required(),
    seats: Joi.number().integer().min(1),
    plan: Joi.string().valid("free", "team").default("free"),
  });
  const accepted = customer.validate({ email: "ana@example.com", seats: "3" });
  const rejected = customer.validate({ email: "ana@", seats: 0 }, { abortEarly: false });
  return [accepted, rejected.error.message];
}
