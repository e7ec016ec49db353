import { CronExpressionParser } from "cron-parser";

export function readme() {
  const currentDate = "2024-03-28T12:00:00Z";
  const nextRuns = (options) =>
    CronExpressionParser.parse("30 9 * * 1-5", options)
      .take(3)
      .map((run) => run.toISOString());
  return [nextRuns({ currentDate }), nextRuns({ currentDate, tz: "Europe/Berlin" })];
}
