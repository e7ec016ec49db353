// This file replaces Go's DNS resolver. A handler's grants list the allowed servers by name. So the Pumphouse host must
// get the name when a socket connects, and resolves it itself. A lookup of a granted name therefore returns a
// placeholder address, which we turn back into the name when dialing. A lookup of any other name fails.

package net

import (
	"context"
	"internal/byteorder"
	"internal/host"
	"slices"
	"sync"
)

// firstPlaceholder is 240.0.0.1, in a reserved range.
const firstPlaceholder = 240<<24 + 1

// placeholders has the names that were looked up. A name's address is firstPlaceholder plus its index.
var placeholders struct {
	sync.Mutex
	names []string
}

type socketKey struct{}

// forSocket marks the context of a lookup that is a part of Dial or Listen. The build patches those to call it.
func forSocket(ctx context.Context) context.Context { return context.WithValue(ctx, socketKey{}, true) }

// checkName fails unless the name is granted, or the caller is about to dial it. In that case, the connection's error
// has better advice, because it knows the port.
func checkName(name string, willDial bool) error {
	if !isDomainName(name) {
		return newDNSError(errNoSuchHost, name, "")
	}
	if !willDial && !host.IsGranted(name) {
		const advice = "handlers can't look up addresses; to connect to this server, add it to `grants.tcp`; " +
			"for its address, ask a DNS service over HTTPS"
		return &DNSError{Err: advice, Name: name}
	}
	return nil
}

func (*Resolver) lookupIP(ctx context.Context, _, name string) ([]IPAddr, error) {
	if err := checkName(name, ctx.Value(socketKey{}) != nil || isOnlyAsked(ctx)); err != nil {
		return nil, err
	}

	placeholders.Lock()
	defer placeholders.Unlock()
	index := slices.Index(placeholders.names, name)
	if index < 0 {
		index = len(placeholders.names)
		placeholders.names = append(placeholders.names, name)
	}
	return []IPAddr{{IP: byteorder.BEAppendUint32(nil, firstPlaceholder+uint32(index))}}, nil
}

// hostOfIP returns the name that a placeholder stands for, or any other address as text. The build patches
// TCPAddr.String to call it.
func hostOfIP(ip IP) string {
	placeholders.Lock()
	defer placeholders.Unlock()

	if ip4 := ip.To4(); ip4 != nil {
		if index := byteorder.BEUint32(ip4) - firstPlaceholder; index < uint32(len(placeholders.names)) {
			return placeholders.names[index]
		}
	}
	return ipEmptyString(ip)
}

// lookupHost returns the name in place of an address. Unlike lookupIP, it can, because it returns strings. A
// placeholder would work too, but would appear in the errors of clients such as pgx.
func (*Resolver) lookupHost(ctx context.Context, name string) ([]string, error) {
	// pgx and gRPC look up a name themselves before they dial.
	willDial := isOnlyAsked(ctx) || isCalledBy("github.com/jackc/") || isCalledBy("google.golang.org/grpc")
	if err := checkName(name, willDial); err != nil {
		return nil, err
	}
	return []string{name}, nil
}

func lookupProtocol(_ context.Context, name string) (int, error) { return lookupProtocolMap(name) }

func (*Resolver) lookupPort(_ context.Context, network, service string) (int, error) {
	return lookupPortMap(network, service)
}

func errNoRecords(name string) error {
	const advice = "handlers can't query DNS records; name the servers, for example with mongodb:// instead of mongodb+srv://"
	return &DNSError{Err: advice, Name: name}
}

func (*Resolver) lookupCNAME(_ context.Context, name string) (string, error) {
	return "", errNoRecords(name)
}

func (*Resolver) lookupSRV(_ context.Context, _, _, name string) (string, []*SRV, error) {
	return "", nil, errNoRecords(name)
}

func (*Resolver) lookupMX(_ context.Context, name string) ([]*MX, error) {
	return nil, errNoRecords(name)
}

func (*Resolver) lookupNS(_ context.Context, name string) ([]*NS, error) {
	return nil, errNoRecords(name)
}

func (*Resolver) lookupTXT(_ context.Context, name string) ([]string, error) {
	return nil, errNoRecords(name)
}

func (*Resolver) lookupAddr(_ context.Context, name string) ([]string, error) {
	return nil, errNoRecords(name)
}
