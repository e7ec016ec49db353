// This file replaces Go's resolver. Grants name hosts, so a name must reach the host, which resolves it when it connects.

package net

import (
	"context"
	"internal/byteorder"
	"slices"
	"sync"
)

// firstPlaceholder is 240.0.0.1, in a reserved range.
const firstPlaceholder = 240<<24 + 1

// placeholders has the name that each address from firstPlaceholder on stands for.
var placeholders struct {
	sync.Mutex
	names []string
}

func (*Resolver) lookupIP(_ context.Context, _, name string) ([]IPAddr, error) {
	if !isDomainName(name) {
		return nil, newDNSError(errNoSuchHost, name, "")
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

// hostOfIP returns a placeholder's name, or any other address as text. The build makes TCPAddr.String call it.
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

// lookupHost needs no placeholder, which would appear in pgx's errors.
func (*Resolver) lookupHost(_ context.Context, name string) ([]string, error) {
	if !isDomainName(name) {
		return nil, newDNSError(errNoSuchHost, name, "")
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
