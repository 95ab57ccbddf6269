package tlscert

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/node/internal/fixture"
)

// authority is a test CA, like that of a lab or university.
type authority struct {
	t    *testing.T
	key  *ecdsa.PrivateKey
	cert *x509.Certificate
}

func newAuthority(t *testing.T) *authority {
	a := &authority{t: t}
	a.key, a.cert = a.sign(&x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "University"}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(10 * 365 * 24 * time.Hour),
	})
	return a
}

func (a *authority) sign(c *x509.Certificate) (*ecdsa.PrivateKey, *x509.Certificate) {
	a.t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		a.t.Fatal(err)
	}
	parent := a.cert
	signer := a.key
	if parent == nil {
		parent = c
		signer = key
	}
	der, err := x509.CreateCertificate(rand.Reader, c, parent, key.Public(), signer)
	if err != nil {
		a.t.Fatal(err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		a.t.Fatal(err)
	}
	return key, cert
}

// write stores a certificate for gpu1.lab.example, followed by the CA's, in dir. from and to
// specify its validity relative to now.
func (a *authority) write(dir string, from, to time.Duration) (certFile, keyFile string) {
	a.t.Helper()
	key, cert := a.sign(&x509.Certificate{
		SerialNumber: big.NewInt(time.Now().UnixNano()), DNSNames: []string{"gpu1.lab.example"}, NotBefore: time.Now().Add(from), NotAfter: time.Now().Add(to),
	})
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		a.t.Fatal(err)
	}
	certFile, keyFile = filepath.Join(dir, "tls.crt"), filepath.Join(dir, "tls.key")
	chain := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Raw}), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: a.cert.Raw})...)
	for file, text := range map[string][]byte{certFile: chain, keyFile: pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})} {
		if err := os.WriteFile(file, text, 0o600); err != nil {
			a.t.Fatal(err)
		}
	}
	return certFile, keyFile
}

func TestCertificatesThatCannotBeMeant(t *testing.T) {
	a := newAuthority(t)
	good, other := t.TempDir(), t.TempDir()
	cert, key := a.write(good, -time.Hour, time.Hour)
	_, otherKey := a.write(other, -time.Hour, time.Hour)
	expired, expiredKey := a.write(t.TempDir(), -2*time.Hour, -time.Hour)
	early, earlyKey := a.write(t.TempDir(), time.Hour, 2*time.Hour)
	for name, x := range map[string]struct{ cert, key, want string }{
		"another key": {cert, otherKey, "does not match"}, "expired": {expired, expiredKey, "expired on"}, "not yet": {early, earlyKey, "clock"},
		"no key": {cert, "", "specify both"}, "no certificate": {"", key, "specify both"}, "no file": {cert + "x", key, "no such file"}, "swapped": {key, cert, "tls.key"},
	} {
		if _, err := Read(x.cert, x.key); err == nil || !strings.Contains(err.Error(), x.want) {
			t.Errorf("%s: %v, want %q", name, err, x.want)
		}
	}
	if _, err := Read(cert, key); err != nil {
		t.Errorf("a good one: %v", err)
	}
}

// A 90-day certificate can be replaced while the node runs. Half-replaced or expired files leave
// the last valid certificate in use.
func TestCertificateIsReadAgain(t *testing.T) {
	id, _, err := mesh.LoadOrCreateIdentity(filepath.Join(t.TempDir(), "key"))
	if err != nil {
		t.Fatal(err)
	}
	own, err := id.CertificateFor("gpu1", "127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		a := newAuthority(t)
		dir := t.TempDir()
		certFile, keyFile := a.write(dir, -time.Hour, 90*24*time.Hour)
		c := &Store{Own: own, CertFile: certFile, KeyFile: keyFile, Logger: fixture.Quiet()}
		shown := func(name string) *x509.Certificate {
			t.Helper()
			cert, err := c.Get(&tls.ClientHelloInfo{ServerName: name})
			if err != nil {
				t.Fatal(err)
			}
			return cert.Leaf
		}
		first := shown("gpu1.lab.example")
		if first.Issuer.CommonName != "University" || len(c.Alerts()) != 0 {
			t.Fatalf("its name gets a certificate of %s, with %v", first.Issuer, c.Alerts())
		}
		for _, name := range []string{id.ID(), "gpu1", "127.0.0.1", ""} {
			if got := shown(name); !got.Equal(own.Leaf) {
				t.Errorf("%q gets the certificate of %s, want the node's own", name, got.Subject)
			}
		}
		if n := strings.Count(c.Trust(), "BEGIN CERTIFICATE"); n != 2 {
			t.Errorf("%d certificates to trust, want the node's own and the authority's", n)
		}

		time.Sleep(85 * 24 * time.Hour)
		if shown("gpu1.lab.example"); len(c.Alerts()) != 1 {
			t.Error("nobody is told that it ends in five days")
		}
		old, err := os.ReadFile(keyFile)
		if err != nil {
			t.Fatal(err)
		}
		a.write(dir, -time.Hour, 90*24*time.Hour)
		key, err := os.ReadFile(keyFile)
		if err != nil {
			t.Fatal(err)
		}
		put := func(text []byte) {
			if err := os.WriteFile(keyFile, text, 0o600); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
		}
		put(append(old, '\n')) // new certificate, but still the old key
		if !shown("gpu1.lab.example").Equal(first) || len(c.Alerts()) != 1 {
			t.Errorf("with half of the files replaced: %v", c.Alerts())
		}
		put(key)
		if second := shown("gpu1.lab.example"); second.Equal(first) || !second.NotAfter.After(first.NotAfter) || len(c.Alerts()) != 0 {
			t.Errorf("the new one is not used: %v", c.Alerts())
		}
	})
}

func TestNames(t *testing.T) {
	own := []string{"gpu2", "gpu2.lab.example"}
	for names, want := range map[string]string{
		"lab.uni.example":                         "lab.uni.example",
		"gpu1.cs.uni.example gpu2.cs.uni.example": "gpu2.cs.uni.example",
		"lab.example *.lab.example":               "gpu2.lab.example",
		"*.uni.example":                           "",
	} {
		c := &Store{given: &tls.Certificate{Leaf: &x509.Certificate{DNSNames: strings.Fields(names)}}}
		if got := c.Name(own); got != want || (want != "" && !c.Covers(want)) || c.Covers("other.example") {
			t.Errorf("a certificate for %s: the name is %q, want %q", names, got, want)
		}
	}
}
