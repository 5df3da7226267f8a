package net

import "context"

// SimulatedDial connects to an address in the simulated cluster. It returns neither a connection nor an error for an
// address within the program.
var SimulatedDial = func(context.Context, *TCPAddr) (*TCPConn, error) { return nil, nil }

// SimulatedLookup returns the addresses that the cluster's DNS has for a name.
var SimulatedLookup = func(context.Context, string) []string { return nil }

func simulatedHost(ctx context.Context, host string) ([]string, error) {
	if host == "localhost" {
		return []string{"127.0.0.1"}, nil
	}
	if found := SimulatedLookup(ctx, host); len(found) > 0 {
		return found, nil
	}
	return nil, &DNSError{Err: errNoSuchHost.Error(), Name: host, IsNotFound: true}
}

func simulatedIP(ctx context.Context, host string) ([]IPAddr, error) {
	found, err := simulatedHost(ctx, host)

	var addresses []IPAddr
	for _, address := range found {
		addresses = append(addresses, IPAddr{IP: ParseIP(address)})
	}
	return addresses, err
}

// simulatedListenAddress turns 0.0.0.0 and :: into an empty host, the only wildcard that Go's fake network knows.
func simulatedListenAddress(address *TCPAddr) *TCPAddr {
	if address != nil && address.IP.IsUnspecified() {
		return &TCPAddr{Port: address.Port}
	}
	return address
}

// simulatedOption accepts a socket option that has no meaning here. Database drivers give up if one fails.
func simulatedOption(error) error { return nil }
