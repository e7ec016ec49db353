// Work and state that outlive a message.
package main

import (
	"fmt"
	"sync"
	"time"
)

func init() {
	register("lifecycle", Cases{
		"postsInUnawaitedGoroutine": postsInUnawaitedGoroutine,
		"expiresCacheWithAfterFunc": expiresCacheWithAfterFunc,
		"flushesWithTicker":         flushesWithTicker,
		"postsFromBackgroundWorker": postsFromBackgroundWorker,
	})
}

var (
	cachedPrices  sync.Map
	pendingEvents = make(chan string, 10)
	startWorker   sync.Once
)

func postsInUnawaitedGoroutine(message Message) any {
	go post(message.Effects, fmt.Sprint("order ", message.Number))
	return "accepted"
}

func expiresCacheWithAfterFunc(message Message) any {
	price, wasCached := cachedPrices.LoadOrStore("tea", 100+message.Number)
	if !wasCached {
		time.AfterFunc(50*time.Millisecond, func() { cachedPrices.Delete("tea") })
	}
	return price
}

func flushesWithTicker(message Message) any {
	flushForever := func() {
		for range time.Tick(100 * time.Millisecond) {
			// Each event gets a request, so the effects don't depend on when the ticker fires.
			for len(pendingEvents) > 0 {
				post(message.Effects, <-pendingEvents)
			}
		}
	}

	startWorker.Do(func() { go flushForever() })
	pendingEvents <- fmt.Sprint("event ", message.Number)
	return "buffered"
}

func postsFromBackgroundWorker(message Message) any {
	postForever := func() {
		for event := range pendingEvents {
			post(message.Effects, event)
		}
	}

	startWorker.Do(func() { go postForever() })
	pendingEvents <- fmt.Sprint("event ", message.Number)
	return "queued"
}
