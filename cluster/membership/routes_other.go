//go:build !linux

package membership

import (
	"context"
	"net/netip"
)

// sourceOutward is implemented only on Linux, where nodes run.
func sourceOutward() netip.Addr { return netip.Addr{} }

// AddressChanges never signals a change on this platform.
func AddressChanges(context.Context) (news <-chan struct{}, wait func()) { return nil, func() {} }
