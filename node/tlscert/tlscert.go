// Package tlscert selects and reloads the TLS certificates of a node's HTTP port.
package tlscert

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// Store holds the certificates of the HTTP port: one that the node derives from its own key, which
// CLI commands use to identify it, and an optional one from an administrator, which browsers trust.
// The files of the latter are reloaded when they change.
type Store struct {
	Own               tls.Certificate
	CertFile, KeyFile string // empty if not configured
	Logger            *slog.Logger

	mu      sync.Mutex
	looked  time.Time
	read    string // state of the files when last read
	given   *tls.Certificate
	problem message.Message // why the current files are not used
}

const (
	// lookAtCertificate is the minimum interval between checks of the files.
	lookAtCertificate = 10 * time.Second
	// renewedBefore is how long before expiry a certificate should have been renewed. Let's Encrypt
	// certificates are renewed 30 days before they expire.
	renewedBefore = 7 * 24 * time.Hour
)

// Read reads a certificate and its key. It returns an error if they cannot be used.
func Read(certFile, keyFile string) (*tls.Certificate, error) {
	if certFile == "" || keyFile == "" {
		return nil, errors.New("--tls-cert and --tls-key must be used together; specify both")
	}
	cert, err := tls.LoadX509KeyPair(certFile, keyFile)
	if err != nil {
		return nil, fmt.Errorf("cannot load certificate %s with key %s: %w", certFile, keyFile, err)
	}
	switch now := time.Now(); {
	case now.After(cert.Leaf.NotAfter):
		return nil, fmt.Errorf("the certificate in %s expired on %s; renew it", certFile, cert.Leaf.NotAfter.Local().Format(time.DateTime))
	case now.Before(cert.Leaf.NotBefore):
		return nil, fmt.Errorf("the certificate in %s is not valid until %s; check this machine's clock", certFile, cert.Leaf.NotBefore.Local().Format(time.DateTime))
	}
	return &cert, nil
}

// Get selects the certificate for a connection. It returns the node's own certificate if the
// administrator's does not cover the requested name or address. That includes CLI commands, which
// request the node's ID.
func (c *Store) Get(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	name := hello.ServerName
	if name == "" && hello.Conn != nil {
		name, _, _ = net.SplitHostPort(hello.Conn.LocalAddr().String())
	}
	if given := c.current(); given != nil && given.Leaf.VerifyHostname(name) == nil {
		return given, nil
	}
	return &c.Own, nil
}

// current returns the certificate in the files, or the last valid one while the files are unusable.
// The two files are replaced one after the other, and a node must start even if its certificate has
// expired.
func (c *Store) current() *tls.Certificate {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.CertFile == "" || time.Since(c.looked) < lookAtCertificate {
		return c.given
	}
	c.looked = time.Now()
	state := stateOf(c.CertFile) + stateOf(c.KeyFile)
	if state == c.read {
		return c.given
	}
	c.read = state
	cert, err := Read(c.CertFile, c.KeyFile)
	if err != nil {
		c.Logger.Warn("cannot use the TLS certificate", "error", err)
		c.problem = message.New("cluster.certificate_unusable", "reason", err.Error())
		return c.given
	}
	c.Logger.Info("loaded the TLS certificate", "file", c.CertFile, "names", cert.Leaf.DNSNames, "ends", cert.Leaf.NotAfter)
	c.given = cert
	c.problem = message.Message{}
	return c.given
}

// stateOf returns a string that changes when a file is written or replaced.
func stateOf(file string) string {
	info, err := os.Stat(file)
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(info.Size(), info.ModTime().UnixNano(), " ")
}

// Covers reports whether the administrator's certificate is valid for a host name.
func (c *Store) Covers(host string) bool {
	given := c.current()
	return given != nil && given.Leaf.VerifyHostname(host) == nil
}

// Name returns the name under which browsers trust this machine, or "" if there is none. own lists
// the machine's other names, which select among those of a certificate that several machines share.
func (c *Store) Name(own []string) string {
	given := c.current()
	if given == nil {
		return ""
	}
	for _, name := range own {
		if strings.Contains(name, ".") && net.ParseIP(name) == nil && given.Leaf.VerifyHostname(name) == nil {
			return name
		}
	}
	names := slices.DeleteFunc(slices.Clone(given.Leaf.DNSNames), func(name string) bool { return strings.Contains(name, "*") || name == "localhost" })
	for _, name := range names {
		if short, _, _ := strings.Cut(name, "."); slices.Contains(own, strings.ToLower(short)) {
			return name
		}
	}
	if len(names) == 0 {
		return ""
	}
	return names[0]
}

// Status describes the administrator's certificate.
type Status struct {
	File string // empty if none is configured
	// Names and Expires describe the certificate that is served. They are zero if there is none.
	Names   []string
	Expires time.Time
	// Problem is why the current files are not used, or zero.
	Problem message.Message
}

// Status returns the status of the administrator's certificate.
func (c *Store) Status() Status {
	given := c.current()
	c.mu.Lock()
	defer c.mu.Unlock()
	s := Status{File: c.CertFile, Problem: c.problem}
	if given != nil {
		s.Names = slices.Clone(given.Leaf.DNSNames)
		s.Expires = given.Leaf.NotAfter
		for _, ip := range given.Leaf.IPAddresses {
			s.Names = append(s.Names, ip.String())
		}
	}
	return s
}

// Alert returns the problem that needs an administrator's attention, or the zero message.
func (s Status) Alert(now time.Time) message.Message {
	switch day := s.Expires.UTC().Format(time.DateOnly); {
	case !s.Problem.IsZero() || s.Expires.IsZero():
		return s.Problem
	case now.After(s.Expires):
		return message.New("doctor.certificate_expired", "file", s.File, "time", day)
	case s.Expires.Sub(now) < renewedBefore:
		return message.New("cluster.certificate_ends", "file", s.File, "time", day)
	}
	return message.Message{}
}

// Alerts returns the certificate problems that need an administrator's attention.
func (c *Store) Alerts() []message.Message {
	if alert := c.Status().Alert(time.Now()); !alert.IsZero() {
		return []message.Message{alert}
	}
	return nil
}

var alerts = message.Causes[bool]{
	"cluster.certificate_unusable": true,
	"cluster.certificate_ends":     true,
	"doctor.certificate_expired":   true,
}

// IsAlert reports whether a node's alert is one of those that Alerts returns.
func IsAlert(m message.Message) bool { return alerts.Of(m) }

// Trust returns the PEM certificates that a client must trust to verify this node under any of its
// names: the node's own certificate and the CA of the administrator's certificate.
func (c *Store) Trust() string {
	all := []*x509.Certificate{c.Own.Leaf}
	if given := c.current(); given != nil {
		all = append(all, authorityOf(given))
	}
	var text strings.Builder
	for _, cert := range all {
		// Writes to a Builder cannot fail.
		_ = pem.Encode(&text, &pem.Block{Type: "CERTIFICATE", Bytes: cert.Raw})
	}
	return text.String()
}

// authorityOf returns the system root of a certificate or, if there is none, the last certificate
// in its chain.
func authorityOf(given *tls.Certificate) *x509.Certificate {
	last := given.Leaf
	between := x509.NewCertPool()
	for _, der := range given.Certificate[1:] {
		if cert, err := x509.ParseCertificate(der); err == nil {
			between.AddCert(cert)
			last = cert
		}
	}
	if chains, err := given.Leaf.Verify(x509.VerifyOptions{Intermediates: between}); err == nil {
		return chains[0][len(chains[0])-1]
	}
	return last
}
