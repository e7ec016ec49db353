// Goroutines whose work ends before the case does.
package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

func init() {
	register("concurrency", Cases{
		"postsFromGoroutines":     postsFromGoroutines,
		"drainsChannelInPool":     drainsChannelInPool,
		"cancelsLookupAfterError": cancelsLookupAfterError,
		"recoversFromPanic":       recoversFromPanic,
	})
}

func postsFromGoroutines(message Message) any {
	answers := make([]string, 4)
	var group sync.WaitGroup
	for order := range answers {
		group.Go(func() { answers[order] = post(message.Effects, fmt.Sprint("order ", order)) })
	}
	group.Wait()
	return answers
}

func drainsChannelInPool(Message) any {
	amounts := make(chan int64)
	var total atomic.Int64
	var pool sync.WaitGroup
	for range 3 {
		pool.Go(func() {
			for amount := range amounts {
				total.Add(amount)
			}
		})
	}

	for amount := range int64(100) {
		amounts <- amount
	}
	close(amounts)
	pool.Wait()
	return total.Load()
}

func cancelsLookupAfterError(Message) any {
	ctx, cancel := context.WithCancelCause(context.Background())
	go cancel(errors.New("card declined"))

	select {
	case <-ctx.Done():
		return context.Cause(ctx).Error()
	case <-time.After(5 * time.Second):
		return "lookup finished"
	}
}

func recoversFromPanic(Message) any {
	failures := make(chan string)
	go func() {
		defer func() { failures <- fmt.Sprint(recover()) }()

		var totals map[string]int
		totals["tea"]++
	}()
	return <-failures
}
