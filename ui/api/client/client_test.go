package client

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"log"
	"math/big"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/executor/testlib/leaks"
)

func TestMain(m *testing.M) { os.Exit(leaks.Verify(m.Run())) }

func keyPair(t *testing.T) tls.Certificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(-time.Hour)}, &x509.Certificate{SerialNumber: big.NewInt(1)}, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}
}

// A node is identified by its key. The names, dates and issuer of its certificate are ignored.
func TestPinnedNode(t *testing.T) {
	cert := keyPair(t)
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, `{"user":"ana"}`) }))
	s.TLS = &tls.Config{Certificates: []tls.Certificate{cert}, MinVersion: tls.VersionTLS13}
	s.Config.ErrorLog = log.New(io.Discard, "", 0)
	s.StartTLS()
	t.Cleanup(s.Close)
	ask := func(fingerprint string) error {
		c, err := New(Options{URL: s.URL, Token: "a token", Fingerprint: fingerprint, RetryFor: 30 * time.Millisecond})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Servers[0].Http.CloseIdleConnections()
		_, err = c.Me(t.Context())
		return err
	}
	if err := ask(mesh.FingerprintID(cert.Leaf)); err != nil {
		t.Errorf("the right node: %v", err)
	}
	if err := ask(mesh.FingerprintID(keyPair(t).Leaf)); !errors.Is(err, errWrongKey) {
		t.Errorf("another node: %v", err)
	}
	if err := ask(""); err == nil {
		t.Error("without a fingerprint a self-signed certificate was believed")
	}
}

func TestServerURLs(t *testing.T) {
	for _, c := range []struct{ url, fingerprint, want string }{
		{"gpu1:8000", "", "http://gpu1:8000"},
		{"http://gpu1:8000/", "", "http://gpu1:8000"},
		{"http://gpu1:8000", "abc", "https://gpu1:8000"},
		{"http://127.0.0.1:8000", "abc", "http://127.0.0.1:8000"},
		{"https://gpu1:8000", "abc", "https://gpu1:8000"},
	} {
		cl, err := New(Options{URL: c.url, Fingerprint: c.fingerprint})
		if err != nil || cl.URL() != c.want {
			t.Errorf("%s: %v, %v; want %s", c.url, cl.URL(), err, c.want)
		}
	}
	for _, bad := range []string{"", "ftp://gpu1", "http://", "http://a b"} {
		if _, err := New(Options{URL: bad}); err == nil {
			t.Errorf("%q was taken", bad)
		}
	}
}
