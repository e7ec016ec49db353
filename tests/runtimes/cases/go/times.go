// Dates, clocks and time zones.
package main

import "time"

func init() {
	register("times", Cases{
		"parsesTimestamp":          parsesTimestamp,
		"formatsLocalTime":         formatsLocalTime,
		"convertsToCustomerZone":   convertsToCustomerZone,
		"addsDayAcrossClockChange": addsDayAcrossClockChange,
		"measuresSleep":            measuresSleep,
	})
}

func parsesTimestamp(Message) any {
	placed := must(time.Parse(time.RFC3339, "2026-03-29T10:00:00.123-05:00"))
	return []any{placed.UTC().Format(time.RFC3339Nano), placed.UnixMilli(), placed.Weekday()}
}

func formatsLocalTime(Message) any {
	return time.Unix(4_102_444_800, 0).Format(time.RFC1123)
}

func convertsToCustomerZone(Message) any {
	shipped := time.Date(2026, time.July, 1, 12, 0, 0, 0, time.UTC)
	return shipped.In(must(time.LoadLocation("America/Los_Angeles"))).Format("Monday, January 2, 3:04 PM MST")
}

func addsDayAcrossClockChange(Message) any {
	start := time.Date(2026, time.March, 28, 9, 0, 0, 0, must(time.LoadLocation("Europe/Berlin")))
	return start.AddDate(0, 0, 1).Sub(start)
}

func measuresSleep(Message) any {
	start := time.Now()
	time.Sleep(20 * time.Millisecond)
	return time.Since(start) >= 20*time.Millisecond
}
