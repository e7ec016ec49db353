import rrule from "rrule";

const { RRule, datetime } = rrule;

export function readme() {
  const payday = new RRule({
    freq: RRule.MONTHLY,
    byweekday: RRule.FR.nth(-1),
    dtstart: datetime(2024, 1, 1, 9),
    count: 3,
  });
  return [payday.all(), payday.toString(), payday.toText()];
}
