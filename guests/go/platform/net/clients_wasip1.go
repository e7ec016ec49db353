package net

import (
	"internal/stringslite"
	"runtime"
)

// knownClient is a library whose users usually want something other than `grants.tcp`. If the host denies one of its
// connections, the error names the alternative.
type knownClient struct {
	// prefix is the start of its packages' paths.
	prefix string
	// advice precedes the host's message about a missing grant.
	advice string
}

// Keep the advice short. The host truncates a handler's error, and its own message, which shows the grant to add to the
// configuration, comes after the advice.
const (
	postgresAdvice = "for the call's transaction, use `grants.database` and the driver \"pumphouse\" of pumphouse/sqldriver " +
		"(GORM's DriverName); your driver needs `grants.tcp`, where commits survive a failed call and repeat with a retry: "
	brokerAdvice = "instead of a broker's client, receive through a subscription, and send with pumphouse.Publish: "
)

var knownClients = [...]knownClient{
	{prefix: "github.com/jackc/", advice: postgresAdvice},
	{prefix: "github.com/lib/pq.", advice: postgresAdvice},
	{prefix: "github.com/IBM/sarama", advice: brokerAdvice},
	{prefix: "github.com/Shopify/sarama", advice: brokerAdvice},
	{prefix: "github.com/segmentio/kafka-go", advice: brokerAdvice},
	{prefix: "github.com/twmb/franz-go", advice: brokerAdvice},
	{prefix: "github.com/rabbitmq/amqp091-go", advice: brokerAdvice},
	{prefix: "github.com/streadway/amqp", advice: brokerAdvice},
}

// findAdvice returns the advice for the library that is dialing, or "". It searches the goroutine's stack, because the
// port wouldn't identify the library, or even the protocol.
func findAdvice() string {
	for _, client := range knownClients {
		if isCalledBy(client.prefix) {
			return client.advice
		}
	}
	return ""
}

func isCalledBy(packagePrefix string) bool {
	var callers [32]uintptr
	frames := runtime.CallersFrames(callers[:runtime.Callers(0, callers[:])])
	for {
		frame, hasMore := frames.Next()
		if stringslite.HasPrefix(frame.Function, packagePrefix) {
			return true
		}
		if !hasMore {
			return false
		}
	}
}
