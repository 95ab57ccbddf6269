package httpserver

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

type certificateFunc = func(*tls.ClientHelloInfo) (*tls.Certificate, error)

// needsInstructions reports whether a redirect to HTTPS would strand the client of an API request:
// requests drops its token and rejects the certificate, and curl prints nothing. Browsers, cvlab's
// clients and Go programs handle the redirect.
func needsInstructions(r *http.Request) bool {
	follows := slices.ContainsFunc([]string{"cvlab", "Go-http-client/", "Prometheus/"}, func(agent string) bool {
		return strings.HasPrefix(r.UserAgent(), agent)
	})
	browser := strings.Contains(r.Header.Get("Accept"), "text/html") || (strings.HasPrefix(r.UserAgent(), "Mozilla/") && r.Header.Get("Accept-Language") != "")
	return strings.HasPrefix(r.URL.Path, "/api/") && !follows && !browser
}

// instructions is a problem response with the lines that repeat a request over HTTPS. The lines
// have no double quotes, so they can be copied from the raw JSON.
type instructions struct {
	*api.Error
	Setup  []string `json:"setup"`
	Python []string `json:"python"`
	Curl   string   `json:"curl"`
}

// explainHTTPS rejects a plain HTTP request and shows how to send it to host over HTTPS.
func explainHTTPS(w http.ResponseWriter, r *http.Request, host string) {
	detail := message.New("https.required")
	if r.Header.Get("Authorization") != "" {
		detail = message.New("https.token_exposed")
	}
	url := strings.NewReplacer(`'`, "%27", `"`, "%22", `\`, "%5C").Replace("https://" + host + r.URL.RequestURI())
	method := http.MethodGet
	if slices.Contains([]string{http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete}, r.Method) {
		method = r.Method
	}
	curl := "curl --cacert cvlab.pem -H 'Authorization: Bearer '$(cat cvlab.token)"
	data := ""
	if method != http.MethodGet {
		curl += " -X " + method
	}
	if r.ContentLength != 0 {
		curl += " -H 'Content-Type: application/json' -d @data.json"
		data = "json=data, "
	}
	problem := api.NewError(http.StatusUpgradeRequired, detail, message.New("https.hint"))
	problem.Codes = nil
	problem.Help = "api#authentication" // users read this response as it is
	w.Header().Set("Content-Type", "application/problem+json")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(problem.Status)
	out := json.NewEncoder(w)
	out.SetEscapeHTML(false)
	out.SetIndent("", "  ")
	_ = out.Encode(instructions{ // the client may be gone
		Error: problem,
		Setup: []string{"cvlab certificate > cvlab.pem", "cvlab token create > cvlab.token"},
		Python: []string{
			"url = '" + url + "'",
			"headers = {'Authorization': 'Bearer ' + open('cvlab.token').read().strip()}",
			fmt.Sprintf("response = requests.%s(url, %sheaders=headers, verify='cvlab.pem')", strings.ToLower(method), data),
		},
		Curl: curl + " '" + url + "'",
	})
}

// verifiableHost returns the request's host and port if the node's certificate covers that name,
// and otherwise the address that the client reached, if it covers that.
func verifiableHost(r *http.Request, cert certificateFunc) string {
	covered := func(hostport string) bool {
		name, _, err := net.SplitHostPort(hostport)
		if err != nil {
			return false
		}
		c, err := cert(&tls.ClientHelloInfo{ServerName: name})
		return err == nil && c.Leaf != nil && c.Leaf.VerifyHostname(name) == nil
	}
	if local, known := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr); known && !covered(r.Host) && covered(local.String()) {
		return local.String()
	}
	return r.Host
}
