package api

import (
	"net"
	"net/netip"
	"strconv"
	"strings"
	"unicode"

	"github.com/deveronica/cvlab/fsm/message"
)

// UsualMesh is the default mesh port, which --mesh overrides.
const UsualMesh = "8001"

// PeerAddress parses a member's address as users write it: gpu1, gpu1:8001, 2001:db8::5, or its web
// UI address, http://gpu1:8000. It returns host:port, with the default mesh port if none is
// specified.
func PeerAddress(text string) (string, error) {
	host := strings.TrimSpace(text)
	if _, rest, isURL := strings.Cut(host, "://"); isURL {
		host = rest
	}
	if end := strings.IndexAny(host, "/?#"); end >= 0 {
		host = host[:end]
	}
	host = host[strings.LastIndexByte(host, '@')+1:] // drop an ssh-style user@ prefix
	port := UsualMesh
	if h, p, err := net.SplitHostPort(host); err == nil {
		host = h
		port = p
	}
	host = strings.Trim(host, "[]")
	_, noAddress := netip.ParseAddr(host)
	number, noNumber := strconv.ParseUint(port, 10, 16)
	noName := strings.ContainsFunc(host, func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("-_.", r)
	})
	hasBadHost := host == "" || (noName && noAddress != nil)
	if hasBadHost || noNumber != nil || number == 0 {
		return "", message.Err("cluster.bad_peer", "peer", text)
	}
	return net.JoinHostPort(host, port), nil
}
