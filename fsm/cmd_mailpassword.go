package fsm

import "github.com/deveronica/cvlab/fsm/message"

// MailPassword returns the name of the secret that holds the password of Delivery.MailServer.
func MailPassword() SecretName { return SecretName{Name: "mail server"} }

// setMailServer replaces the server and its sealed password, which may be empty.
func (t *tx) setMailServer(server string, password []SealedCopy) Result {
	switch copies, old := t.copiesForMembers(password), t.view().Secret(MailPassword()); {
	case len(copies) > 0:
		t.put(&Secret{SecretName: MailPassword(), Copies: copies, By: t.by, At: t.now, Index: t.index})
	case len(password) > 0:
		return refuse(Conflict, message.New("state.secret_unsealed"))
	case old != nil:
		t.drop(old)
	}
	t.meta.Delivery.MailServer = server
	t.meta.Delivery.MailIndex = t.index
	return ok()
}

// SealMailPassword replaces a password that was stored in plaintext with its ciphertext.
type SealMailPassword struct {
	// Index is the Delivery.MailIndex of the sealed password, so that a server set since then is
	// not overwritten.
	Index uint64 `json:"index"`
	// Server is the address without the password.
	Server string       `json:"server"`
	Copies []SealedCopy `json:"copies"`
}

// Kind implements Command.
func (*SealMailPassword) Kind() string { return "seal-mail-password" }

func (c *SealMailPassword) apply(t *tx) Result {
	switch {
	case c.Index != t.meta.Delivery.MailIndex:
		return refuse(Conflict, message.New("state.secret_changed", "secret", MailPassword().Name))
	case len(c.Copies) == 0:
		return refuse(Conflict, message.New("state.secret_unsealed"))
	}
	return t.setMailServer(c.Server, c.Copies)
}
