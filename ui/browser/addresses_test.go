package browser

import (
	"fmt"
	"testing"
)

func TestOldAddressesRedirect(t *testing.T) {
	l, id := story(t)
	run := fmt.Sprint("/runs/", id)
	x := l.open("/queue")
	for _, c := range []struct{ from, to, shows, within string }{
		{run + "?tab=charts&log=y", run + "?log=y", "train_loss", ".chart"},
		{"/settings/people", "/settings/users", "minji", "[data-user]"},
		{"/settings/limits", "/settings/users", "unlimited", "[data-limit=everyone]"},
		{"/settings/machines", "/?details=1", "gpu-2", ".members"},
	} {
		for _, visit := range []func(string){x.goTo, x.walk} {
			visit(c.from)
			x.arrive(c.to)
			x.read(c.shows, c.within)
			// The redirect leaves no entry in the history.
			eval[bool](x, `setTimeout(() => history.back()), true`)
			x.arrive("/queue")
		}
	}
}
