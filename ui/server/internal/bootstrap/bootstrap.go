// Package bootstrap lets a machine without cvlab join the cluster with one pasted command.
//
// The command fetches a script from this node, and the script fetches the node's own binary. Both
// run as root, so both requests pin the node's TLS key, and the script also checks the binary's
// digest. The join token's secret is in neither request and in no argument list.
package bootstrap

import (
	"crypto/sha256"
	"crypto/tls"
	_ "embed"
	"encoding/base64"
	"fmt"
	"net"
	"net/http"
	"os"
	"runtime"
	"strings"
	"sync"
	"time"

	"github.com/gorilla/mux"

	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

//go:embed join.sh
var script string

// Source is what a node offers to new machines.
type Source struct {
	// Binary is the path of the running binary.
	Binary string
	// Certificate selects the certificate of the HTTP port, as in tls.Config.
	Certificate func(*tls.ClientHelloInfo) (*tls.Certificate, error)
}

// Handlers serves the join script and the binary.
type Handlers struct {
	*handler.Base
	source *Source
	nodeID string

	mu     sync.Mutex
	digest string // of the binary, once it has been computed
}

// New returns the handlers of the node with the given ID. A nil source disables them.
func New(base *handler.Base, nodeID string, source *Source) *Handlers {
	return &Handlers{Base: base, source: source, nodeID: nodeID}
}

// endpoint is how a new machine reaches this node.
type endpoint struct {
	url  string
	pin  string // value of curl's --pinnedpubkey
	peer string // argument of "cvlab install --join"
}

func (h *Handlers) endpoint() (e endpoint, ok bool) {
	n := h.Cluster.State().View().Node(h.nodeID)
	if h.source == nil || n == nil {
		return e, false
	}
	host, _, err := net.SplitHostPort(n.HTTP)
	if err != nil {
		return e, false
	}
	cert, err := h.source.Certificate(&tls.ClientHelloInfo{ServerName: host})
	if err != nil {
		return e, false
	}
	sum := sha256.Sum256(cert.Leaf.RawSubjectPublicKeyInfo)
	return endpoint{url: "https://" + n.HTTP, pin: "sha256//" + base64.StdEncoding.EncodeToString(sum[:]), peer: n.Mesh}, true
}

// Command returns the command that installs cvlab on a new machine and joins it with the token, or
// "" if this node cannot offer one. With --pinnedpubkey, -k skips only the certificate authorities.
func (h *Handlers) Command(token string) string {
	e, ok := h.endpoint()
	if !ok {
		return ""
	}
	return fmt.Sprintf("curl -fsSk --pinnedpubkey %s %s | CVLAB_JOIN_TOKEN=%s sh", e.pin, cmdline.ShellWord(e.url+"/join.sh"), token)
}

// Script serves the script that Command runs.
func (h *Handlers) Script(w http.ResponseWriter, _ *http.Request) error {
	e, ok := h.endpoint()
	if !ok {
		return api.NewError(http.StatusNotFound, message.New("api.join_script_unavailable"))
	}
	digest, err := h.binaryDigest()
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	values := strings.NewReplacer("@URL@", cmdline.ShellWord(e.url), "@PIN@", e.pin, "@PEER@", cmdline.ShellWord(e.peer), "@ARCH@", runtime.GOARCH, "@SHA256@", digest)
	_, _ = values.WriteString(w, script) // a truncated script runs nothing
	return nil
}

func (h *Handlers) binaryDigest() (string, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.digest != "" {
		return h.digest, nil
	}
	digest, _, err := fsutil.SHA256(h.source.Binary)
	if err != nil {
		return "", fmt.Errorf("read the node's binary: %w", err)
	}
	h.digest = digest
	return h.digest, nil
}

// Binary serves the node's binary to callers who know the ID of a join token that is still valid.
func (h *Handlers) Binary(w http.ResponseWriter, r *http.Request) error {
	a := h.Cluster.State().View().AccessByID(mux.Vars(r)["token"])
	if a == nil || a.Kind != fsm.AccessJoin || a.Uses < 1 || a.Expired(h.Cluster.Now()) {
		return api.NewError(http.StatusNotFound, message.New("api.join_binary_denied"))
	}
	return h.Download(w, r)
}

// Download serves the node's binary, which is also the command line.
func (h *Handlers) Download(w http.ResponseWriter, r *http.Request) error {
	if h.source == nil {
		return api.NewError(http.StatusNotFound, message.New("welcome.no_binary"))
	}
	f, err := os.Open(h.source.Binary)
	if err != nil {
		return fmt.Errorf("read the node's binary: %w", err)
	}
	defer func() { _ = f.Close() }()
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(api.CodeTime)) // tests' recorders have none
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Disposition", `attachment; filename="cvlab"`)
	http.ServeContent(w, r, "", time.Time{}, f)
	return nil
}
