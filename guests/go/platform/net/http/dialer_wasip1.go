package http

import (
	"context"
	"errors"
	"internal/host"
	"net"
	"net/url"
)

// wasiAskDialer runs the Transport's own dialer. Most dialers only set timeouts, but some refuse a server, or choose
// another one. The host would go to the URL's server anyway, so such requests must fail.
//
// Package net recognizes this function by its context or its name, and doesn't connect for it.
func (t *Transport) wasiAskDialer(ctx context.Context, url *url.URL) error {
	if t.DialContext == nil && t.Dial == nil {
		return nil
	}

	address := canonicalAddr(url)
	conn, err := t.dial(context.WithValue(ctx, host.AskedDialer{}, true), "tcp", address)
	if err != nil {
		return err
	}
	defer conn.Close()

	// A dialer reports an IP address in its shortest form.
	if name, port, _ := net.SplitHostPort(address); net.ParseIP(name) != nil {
		address = net.JoinHostPort(net.ParseIP(name).String(), port)
	}
	if conn.RemoteAddr().String() != address {
		return errors.New("net/http: handlers can't use a dialer that chooses another server; name that one in the URL")
	}
	return nil
}
