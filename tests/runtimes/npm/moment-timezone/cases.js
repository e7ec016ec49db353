import moment from "moment-timezone";

export function readme() {
  const ordered = moment.tz("2024-03-30 18:00", "Europe/Berlin");
  const delivery = ordered.clone().add(1, "day");
  return [delivery.format(), delivery.diff(ordered, "hours"), delivery.clone().tz("America/New_York").format("LLLL z")];
}
