package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"
)

var httpbin = os.Getenv("HTTPBIN_URL")

func callHttpbin() error {
	var answer struct {
		JSON    struct{ Quantity int }
		Gzipped bool
	}
	decode := func(response *http.Response, err error) error {
		if err != nil {
			return err
		}
		defer response.Body.Close()
		return json.NewDecoder(response.Body).Decode(&answer)
	}

	client := &http.Client{Timeout: time.Minute}
	if err := decode(client.Post(httpbin+"/post", "application/json", strings.NewReader(`{"quantity": 2}`))); err != nil {
		return err
	}
	if err := decode(http.Get(httpbin + "/redirect-to?url=" + url.QueryEscape(httpbin+"/gzip"))); err != nil {
		return err
	}

	if answer.JSON.Quantity != 2 || !answer.Gzipped {
		return fmt.Errorf("unexpected answers: %+v", answer)
	}
	return nil
}
