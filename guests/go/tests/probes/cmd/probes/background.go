package main

import (
	"bufio"
	"net"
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
	"hang":          hang,
	"hang-later":    func() { time.AfterFunc(100*time.Millisecond, hang) },
	"poll-later":    func() { time.AfterFunc(100*time.Millisecond, poll) },
	"command":       sendCommand,
	"command-later": func() { time.AfterFunc(100*time.Millisecond, sendCommand) },
}

func poll() {
	for {
		if response, err := http.Get(os.Getenv("NOTES_URL") + "/poll"); err == nil {
			response.Body.Close()
			note("polled")
			return
		}
	}
}

func sendCommand() {
	connection, err := net.Dial("tcp", "127.0.0.1:"+os.Getenv("SLOW_PORT"))
	if err != nil {
		panic(err)
	}
	defer connection.Close()
	connection.Write([]byte("2"))
	reply, _ := bufio.NewReader(connection).ReadString('\n')
	note(reply)
}

func note(text string) { postNote("/note", text) }

func hang() { postNote("/never", "") }

func postNote(path, body string) {
	if response, err := http.Post(os.Getenv("NOTES_URL")+path, "text/plain", strings.NewReader(body)); err == nil {
		response.Body.Close()
	}
}
