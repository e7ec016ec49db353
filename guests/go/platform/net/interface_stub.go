package net

import "errors"

// Go's own version of this file reports a machine without interfaces, so a program would silently find no address.
var errNoInterfaces = errors.New("handlers can't see the network interfaces; to identify an instance, use os.Hostname")

func interfaceTable(int) ([]Interface, error)                { return nil, errNoInterfaces }
func interfaceAddrTable(*Interface) ([]Addr, error)          { return nil, errNoInterfaces }
func interfaceMulticastAddrTable(*Interface) ([]Addr, error) { return nil, errNoInterfaces }
