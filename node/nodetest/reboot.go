package nodetest

import "crypto/rand"

// Reboot starts a stopped node as if its machine had booted again. Its jobs must have ended.
func (m *Node) Reboot() {
	m.t.Helper()
	m.o.BootID = rand.Text()
	m.Start()
}
