// Day.js gets its zones from `Intl` and `toLocaleString`.
import dayjs from "dayjs";
import timezone from "dayjs/plugin/timezone.js";
import utc from "dayjs/plugin/utc.js";

dayjs.extend(utc);
dayjs.extend(timezone);

export const convertsToZone = () => dayjs("2026-03-29T15:00:00Z").tz("America/New_York").format();

export const parsesInZone = () => dayjs.tz("2026-03-29 10:00", "Europe/Berlin").toISOString();
