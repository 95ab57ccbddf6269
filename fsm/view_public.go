package fsm

import "github.com/deveronica/cvlab/fsm/message"

// WithoutPrivate returns a view for content that leaves the cluster. It hides the runs of all
// private projects but one, even the viewer's own. What v hides stays hidden.
func (v View) WithoutPrivate(except string) View {
	aliases := map[string]string{}
	for p := range v.whole().PrivateProjects() {
		if p.Name != except || v.HidesProject(p.Name) {
			aliases[p.Name] = p.AliasName()
		}
	}
	if len(aliases) > 0 {
		v.restriction = &restriction{aliases: aliases, notice: message.New("state.private_run")}
	}
	return v
}
