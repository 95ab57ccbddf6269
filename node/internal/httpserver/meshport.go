package httpserver

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"strconv"
	"time"

	"github.com/deveronica/cvlab/ui/api"
)

// meshPort is the HTTP response header that advertises the mesh port.
const meshPort = "Cvlab-Mesh-Port"

// AdvertiseMesh advertises the mesh port to machines that want to join but know only the web UI's
// address.
func AdvertiseMesh(mesh net.Addr, next http.Handler) http.Handler {
	_, port, _ := net.SplitHostPort(mesh.String())
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/healthz" {
			w.Header().Set(meshPort, port)
		}
		next.ServeHTTP(w, r)
	})
}

// FindMesh returns a member's mesh address. Users are more likely to know its web UI address, which
// advertises the mesh port. The response is trusted only for the port number: the join itself
// verifies that the peer belongs to the cluster.
func FindMesh(ctx context.Context, peer string) string {
	host, port, err := net.SplitHostPort(peer)
	if err != nil || port == api.UsualMesh {
		return peer
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+peer+"/healthz", nil)
	if err != nil {
		return peer
	}
	transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	resp, err := transport.RoundTrip(req)
	if err != nil {
		if port == "8000" { // a firewall may block the web UI
			return net.JoinHostPort(host, api.UsualMesh)
		}
		return peer
	}
	defer resp.Body.Close()
	if told, err := strconv.ParseUint(resp.Header.Get(meshPort), 10, 16); err == nil && told > 0 {
		return net.JoinHostPort(host, strconv.FormatUint(told, 10))
	}
	return net.JoinHostPort(host, api.UsualMesh)
}
