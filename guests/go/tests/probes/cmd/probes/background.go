package main

import (
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"
)

// backgroundActions each run in a goroutine that the handler doesn't wait for.
var backgroundActions = map[string]func(){
	"request":       func() { note("request") },
	"timer":         func() { time.AfterFunc(100*time.Millisecond, func() { note("timer") }) },
	"distant-timer": func() { time.AfterFunc(10*time.Minute, func() { note("distant") }) },
	"heartbeat": func() {
		for range time.Tick(500 * time.Millisecond) {
		}
	},
	"exit-hook": func() {
		signals := make(chan os.Signal, 1)
		signal.Notify(signals, syscall.SIGTERM)
		<-signals
		note("exit")
		os.Exit(0)
	},
	"hang":       hang,
	"hang-later": func() { time.AfterFunc(100*time.Millisecond, hang) },
}

func note(text string) { postNote("/note", text) }

func hang() { postNote("/never", "") }

func postNote(path, body string) {
	if response, err := http.Post(os.Getenv("NOTES_URL")+path, "text/plain", strings.NewReader(body)); err == nil {
		response.Body.Close()
	}
}
