import { date, number, object, string } from "yup";

export async function readme() {
  const booking = object({
    email: string().email().required(),
    guests: number().integer().positive().required(),
    arrival: date().required(),
  });
  const accepted = await booking.validate({ email: "ana@example.com", guests: "2", arrival: "2024-03-01T15:00:00Z" });
  return [accepted, await booking.isValid({ ...accepted, guests: -1 })];
}
