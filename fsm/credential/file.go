package credential

import (
	"path"
	"regexp"
	"strings"
	"sync"
)

// MostRead is the number of bytes of a file that InFile needs. No file that holds a single
// credential is larger.
const MostRead = 64 << 10

// IsFile reports whether a file's name alone marks it as holding credentials. The path is
// slash-separated.
func IsFile(name string) bool {
	base := path.Base(name)
	switch base {
	case ".netrc", "_netrc", ".pgpass", ".my.cnf", ".git-credentials", ".htpasswd", ".vault-token", ".s3cfg", ".boto", "rclone.conf",
		"cvlab.token", "kubeconfig", "kaggle.json", "application_default_credentials.json",
		"id_rsa", "id_dsa", "id_ecdsa", "id_ecdsa_sk", "id_ed25519", "id_ed25519_sk":
		return true
	case ".env.example", ".env.sample", ".env.template", ".env.dist":
		return false // templates that list variables without values
	}
	switch path.Base(path.Dir(name)) + "/" + base {
	case ".aws/credentials", ".kube/config", ".streamlit/secrets.toml", "huggingface/token", ".huggingface/token":
		return true
	}
	switch path.Ext(base) {
	case ".p12", ".pfx", ".ppk", ".jks", ".kdbx":
		return true
	}
	return base == ".env" || base == ".envrc" || strings.HasPrefix(base, ".env.")
}

// MayBeFile reports whether a file with this name must be read to determine whether it holds
// credentials.
func MayBeFile(name string) bool {
	base := path.Base(name)
	return contentPattern(base) != nil || (!strings.Contains(base, ".") && suspicious().MatchString(base))
}

// suspicious matches common names of key files and service credential files.
var suspicious = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?i)key|rsa|ssh|deploy|cred|secret|service|account|client|auth|login|gcp|google|firebase|azure|aws`)
})

// InFile reports whether a file holds credentials, based on its name and its first MostRead bytes.
func InFile(name string, text []byte) bool {
	if IsFile(name) || privateKey().Match(text[:min(len(text), 200)]) {
		return true
	}
	p := contentPattern(path.Base(name))
	return p != nil && p.Match(text)
}

// privateKey matches a file that starts with a private key. Code and documents that only mention a
// key have other text before it.
var privateKey = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^\s*(-----BEGIN [A-Z0-9 ]*PRIVATE KEY|PuTTY-User-Key-File)`)
})

// contentPattern returns the pattern that a file with this name matches if it holds credentials, or
// nil if the name is not indicative.
func contentPattern(base string) *regexp.Regexp {
	ext := path.Ext(base)
	switch {
	case ext == ".pem" || ext == ".key":
		return anyKey()
	case base == ".npmrc" || base == ".pypirc" || base == "pip.conf" || base == ".condarc":
		return packageLogin()
	case ext == ".json" && suspicious().MatchString(base):
		return cloudLogin()
	}
	return nil
}

var anyKey = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`-----BEGIN [A-Z0-9 ]*PRIVATE KEY`) })

var packageLogin = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?m)_authToken\s*=|_auth\s*=|_password\s*=|^\s*password\s*[=:]\s*\S|://[^/\s:@]+:[^/\s@]+@`)
})

// cloudLogin matches the credential files of Google, Azure and other cloud providers.
var cloudLogin = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`"(private_key|client_secret|clientSecret|refresh_token|SecretAccessKey|aws_secret_access_key)"\s*:\s*"[^"]{8}`)
})
