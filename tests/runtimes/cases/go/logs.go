// Logging. The cases capture their records, because the test doesn't compare the output.
package main

import (
	"log"
	"log/slog"
	"strings"
)

func init() {
	register("logs", Cases{
		"formatsRecordsAsJSON":  formatsRecordsAsJSON,
		"replacesDefaultLogger": replacesDefaultLogger,
		"logsNameOfSourceFile":  logsNameOfSourceFile,
	})
}

func omitTime(_ []string, attribute slog.Attr) slog.Attr {
	if attribute.Key == slog.TimeKey {
		return slog.Attr{}
	}
	return attribute
}

func formatsRecordsAsJSON(Message) any {
	var output strings.Builder
	logger := slog.New(slog.NewJSONHandler(&output, &slog.HandlerOptions{ReplaceAttr: omitTime}))
	logger.With("order", 1042).Error("payment declined", slog.Group("card", "brand", "visa"))
	return output.String()
}

func replacesDefaultLogger(Message) any {
	var output strings.Builder
	slog.SetDefault(slog.New(slog.NewTextHandler(&output, &slog.HandlerOptions{ReplaceAttr: omitTime})))
	slog.Debug("order parsed")
	slog.Warn("stock is low", "product", "tea")
	log.Print("order shipped")
	return output.String()
}

func logsNameOfSourceFile(Message) any {
	var output strings.Builder
	log.New(&output, "", log.Lshortfile).Print("order shipped")
	file, _, _ := strings.Cut(output.String(), ":")
	return file
}
