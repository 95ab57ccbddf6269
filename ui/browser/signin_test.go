//go:build full

package browser

import "testing"

// An administrator sees the values to register with the identity provider, and any user can create
// a CLI token.
func TestSignInSettings(t *testing.T) {
	l := newLab(t, machine("gpu-1", "NVIDIA GeForce RTX 4090", 2, 24*gib))
	x := l.open("/settings/signin")
	x.read("/login/callback", "[data-kind=provider] code")
	x.picture("sign-in-settings")

	x.click(".tabs a", "Account")
	x.click("[data-kind=own-tokens] button", "New token")
	x.read("CVLAB_TOKEN=cvu_", "[data-kind=own-tokens] code")
	x.see("[data-kind=own-tokens] .choice")
	x.picture("own-tokens")
}
