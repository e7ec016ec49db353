// Luxon gets its zones from `Intl`. Without them, it returns an invalid date instead of throwing.
import { DateTime } from "luxon";

export const setsZone = () => DateTime.fromISO("2026-03-29T15:00:00Z").setZone("America/New_York").toISO();
