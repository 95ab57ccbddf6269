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
	"strings"
	"sync"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// Store are those of the HTTP port: the one that the node has made of its own key, by which commands know it, and the one that an
// administrator may have given it, which browsers trust. The files of the latter are read again when they have changed.
type Store struct {
	Own               tls.Certificate
	CertFile, KeyFile string // empty for none
	Logger            *slog.Logger

	mu      sync.Mutex
	looked  time.Time
	read    string // what the files looked like when they were read
	given   *tls.Certificate
	problem message.Message // why what is in the files now is not used
}

const (
	// lookAtCertificate is how often the files are looked at, at most.
	lookAtCertificate = 10 * time.Second
	// renewedBefore is when a certificate has been renewed by whatever renews it: Let's Encrypt's do so 30 days before the end.
	renewedBefore = 7 * 24 * time.Hour
)

// Read reads a certificate and its key, and says what keeps them from being used.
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

// Get chooses the certificate for a connection. Whoever calls the machine by a name, or address, that the given one does not have gets the node's
// own; so do commands, which ask for the node's ID.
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

// current gives the certificate in the files, and the last good one while theirs cannot be used: they are replaced one after the other, and a
// node that has run into an expired one must come up all the same.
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
	c.given, c.problem = cert, message.Message{}
	return c.given
}

// stateOf changes when a file is written to or replaced.
func stateOf(file string) string {
	info, err := os.Stat(file)
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(info.Size(), info.ModTime().UnixNano(), " ")
}

// Alerts say what an administrator must look after.
func (c *Store) Alerts() []message.Message {
	given := c.current()
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case !c.problem.IsZero():
		return []message.Message{c.problem}
	case given != nil && time.Until(given.Leaf.NotAfter) < renewedBefore:
		return []message.Message{message.New("cluster.certificate_ends", "file", c.CertFile, "time", given.Leaf.NotAfter.UTC().Format(time.DateOnly))}
	}
	return nil
}

// Trust gives, as PEM, what a program has to trust to know this node by any of its names: its own certificate, and the authority of the given one.
func (c *Store) Trust() string {
	all := []*x509.Certificate{c.Own.Leaf}
	if given := c.current(); given != nil {
		all = append(all, authorityOf(given))
	}
	var text strings.Builder
	for _, cert := range all {
		_ = pem.Encode(&text, &pem.Block{Type: "CERTIFICATE", Bytes: cert.Raw}) // a Builder takes everything
	}
	return text.String()
}

// authorityOf gives the root that this machine knows for a certificate, else the last one that came with it.
func authorityOf(given *tls.Certificate) *x509.Certificate {
	last, between := given.Leaf, x509.NewCertPool()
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
