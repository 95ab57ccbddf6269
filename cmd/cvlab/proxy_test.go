//go:build full

package main

import (
	"bufio"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/lib/processes"
	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// writeCertificate stores and returns a self-signed certificate that expires in three days.
func writeCertificate(l *lab, dir, name string) []byte {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	l.must(err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{name}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(72 * time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	l.must(err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	l.must(err)
	cert := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	l.must(os.Mkdir(dir, 0o700))
	l.must(os.WriteFile(dir+"/fullchain.pem", cert, 0o600))
	l.must(os.WriteFile(dir+"/privkey.pem", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), 0o600))
	return cert
}

// startNginx runs the manual's recipe, with the certificate in dir, and returns its access log.
func startNginx(l *lab, program, dir string) string {
	page, err := os.ReadFile(manual + "/en/cluster.md")
	l.must(err)
	recipe := regexp.MustCompile("(?s)```nginx\n(.*?)```").FindSubmatch(page)
	if recipe == nil {
		l.t.Fatal("cluster.md has no recipe for nginx")
	}
	config := "daemon off; master_process off; pid nginx.pid; events {}\nhttp {\naccess_log access.log;\n"
	for _, kind := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		config += kind + "_temp_path tmp;\n"
	}
	// The machine's default site is another one, so clients must ask for the name.
	config += "server { listen 443 ssl default_server; ssl_protocols TLSv1.2 TLSv1.3; ssl_reject_handshake on; }\n"
	config += strings.ReplaceAll(string(recipe[1]), "/etc/ssl/cvlab", dir) + "}\n"
	l.must(os.WriteFile(dir+"/nginx.conf", []byte(config), 0o600))
	nginx, err := processes.Start(exec.Command(program, "-p", dir, "-c", "nginx.conf", "-e", "stderr"), dir+"/error.log")
	l.must(err)
	l.t.Cleanup(func() {
		l.must(nginx.Kill())
		if text, err := os.ReadFile(dir + "/error.log"); l.t.Failed() {
			l.t.Logf("nginx: %s%v", text, err)
		}
	})
	return dir + "/access.log"
}

// The test has its own network and /etc/hosts, so it uses the manual's names and ports.
func TestHostNamesAndReverseProxy(t *testing.T) {
	needs.Slow(t)
	program := needs.Program(t, "nginx", "nginx")
	if !isolated(t) {
		return
	}
	const proxy, certified = "https://cvlab.uni.example", "https://gpu1.cs.uni.example:8000"
	l := &lab{t: t, dir: t.TempDir()}
	t.Cleanup(l.end)
	hostname, err := os.Hostname()
	l.must(err)
	hosts, trusted := filepath.Join(l.dir, "hosts"), filepath.Join(l.dir, "trusted.pem")
	l.must(os.WriteFile(hosts, fmt.Appendf(nil, "127.0.0.1 localhost cvlab.uni.example gpu1.cs.uni.example other.example\n127.0.1.1 full.uni.example %s\n", hostname), 0o644))
	l.must(unix.Mount(hosts, "/etc/hosts", "", unix.MS_BIND, ""))
	certificates := append(writeCertificate(l, l.dir+"/nginx", "cvlab.uni.example"), writeCertificate(l, l.dir+"/node", "gpu1.cs.uni.example")...)
	l.must(os.WriteFile(trusted, certificates, 0o644))
	m := l.machine("m1", "--sim-gpus", "1", "--accounts", "node", "--allow-host", "cvlab.uni.example",
		"--tls-cert", l.dir+"/node/fullchain.pem", "--tls-key", l.dir+"/node/privkey.pem")
	m.HTTP = "127.0.0.1:8000"
	m.restart()
	accessLog := startNginx(l, program, l.dir+"/nginx")

	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(certificates)
	browser := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, ForceAttemptHTTP2: true}
	defer browser.CloseIdleConnections()
	// send returns a response's status, header and body as text.
	send := func(method, url, body string, header ...string) string {
		r, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
		l.must(err)
		for i := 0; i < len(header); i += 2 {
			r.Header.Set(header[i], header[i+1])
		}
		if host := r.Header.Get("Host"); host != "" {
			r.Host = host
		}
		resp, err := browser.RoundTrip(r)
		if err != nil {
			return err.Error()
		}
		text, err := io.ReadAll(resp.Body)
		l.must(errors.Join(err, resp.Body.Close()))
		return fmt.Sprintf("status %d %v %s", resp.StatusCode, resp.Header, text)
	}
	expectText(t, "the certificate's name", send("GET", certified+"/healthz", ""), "status 200")
	expectText(t, "the full name", send("GET", "http://"+m.HTTP+"/healthz", "", "Host", "full.uni.example"), "status 200")
	expectText(t, "another name", send("GET", "http://other.example:8000/healthz", ""), "status 421", "--allow-host")
	link := m.must("open")
	expectText(t, "the sign-in link", link, certified+"/login?code=")
	out, _, _ := m.cvlab("doctor")
	expectText(t, "doctor", out, "! certificate     m1: the certificate in ")
	l.eventually(time.Minute, "the warning in cvlab cluster", func() bool { return strings.Contains(m.must("cluster"), "m1: the certificate in ") })

	// A browser signs in, and only the proxy's own origin may use its session.
	l.eventually(time.Minute, "nginx", func() bool { return strings.HasPrefix(send("GET", proxy+"/healthz", ""), "status 200") })
	code := regexp.MustCompile(`code=\w+`).FindString(link)
	signedIn := send("POST", proxy+"/login", code, "Content-Type", "application/x-www-form-urlencoded", "Origin", proxy)
	expectText(t, "sign-in", signedIn, "status 303", "; Secure")
	cookie := regexp.MustCompile(`cvlab_session=\w+`).FindString(signedIn)
	expectText(t, "the web UI", send("GET", proxy+"/", "", "Cookie", cookie), "status 200", "<script")
	for origin, want := range map[string]string{proxy: "status 200", "https://other.example": "status 403"} {
		expectText(t, "a request from "+origin, send("POST", proxy+"/api/devices/m1/resume", "", "Cookie", cookie, "Origin", origin), want)
	}

	// The command line signs in, uploads more than nginx's default limit, and follows a running
	// job.
	ana := newPerson(t, "SSL_CERT_FILE="+trusted)
	login := *ana
	login.env = append([]string{"CVLAB_TOKEN=" + l.tokenOf("ana")}, ana.env...)
	login.must("login", certified) // without asking to confirm a fingerprint
	login.must("login", proxy)
	project := t.TempDir()
	large := make([]byte, 2<<20)
	_, err = rand.Read(large)
	l.must(err)
	l.must(os.WriteFile(project+"/table.py", fmt.Appendf(nil, "%x", large), 0o644))
	l.must(os.WriteFile(project+"/train.sh", []byte("wc -c <table.py; until [ -e $1 ]; do sleep 0.1; done; echo last line"), 0o644))
	follow, cancel := ana.command("run", "--follow", "--", "sh", "train.sh", l.dir+"/go")
	defer cancel()
	var errs strings.Builder
	follow.Dir = project
	follow.Stderr = &errs
	output, err := follow.StdoutPipe()
	l.must(errors.Join(err, follow.Start()))
	lines := bufio.NewScanner(output)
	streamed := false
	for !streamed && lines.Scan() {
		streamed = lines.Text() == fmt.Sprint(2*len(large))
	}
	if streamed {
		expectText(t, "a WebSocket", ana.must("exec", "1", "--", "ls"), "table.py")
		l.must(os.WriteFile(l.dir+"/go", nil, 0o644))
	}
	rest, err := io.ReadAll(output)
	if err := errors.Join(err, follow.Wait()); err != nil || !streamed {
		t.Fatalf("cvlab run --follow: streamed=%v, %v\n%s", streamed, err, &errs)
	}

	// The command line falls back to the machines' own addresses, so check that it did not have to.
	for _, request := range []string{`/api/code/files[^"]*" 20`, `/api/queue/1/logs[^"]*" 200`, `/api/queue/1/[^"]*" 101`} {
		l.eventually(time.Minute, request+" in nginx's log", func() bool {
			log, err := os.ReadFile(accessLog)
			return err == nil && regexp.MustCompile(request).Match(log)
		})
	}
	expectText(t, "the end of the output", string(rest), "last line")
}
