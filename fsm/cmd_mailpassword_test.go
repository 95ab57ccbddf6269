package fsm_test

import (
	"testing"

	"github.com/deveronica/cvlab/fsm"
)

// A server and its password change atomically, regardless of interleaved commands.
func TestMailPassword(t *testing.T) { mailPasswordLog(t) }

func mailPasswordLog(t *testing.T) [][]byte {
	l := foundedAs(t, fsm.Version6)
	sealed := func(text string) []fsm.SealedCopy { return []fsm.SealedCopy{{Node: "a", Data: []byte(text)}} }
	stranger := []fsm.SealedCopy{{Node: "stranger", Data: []byte("x")}}
	for i, c := range []struct {
		command fsm.Command
		key     string
		refused bool
		want    string
	}{
		{&fsm.SetDelivery{MailServer: ptr("smtp://me:one@a")}, "", false, "smtp://me:one@a"},
		{&fsm.SetDelivery{MailServer: ptr("smtp://me@b"), MailPassword: sealed("2")}, "", true, "smtp://me:one@a"},
		{&fsm.SealMailPassword{Server: "smtp://me@a", Copies: sealed("1")}, "", true, "smtp://me:one@a"},
		{&fsm.Raise{Version: fsm.Version7}, "", false, "smtp://me:one@a"},
		{&fsm.SealMailPassword{Server: "smtp://me@a"}, "", true, "smtp://me:one@a"},
		{&fsm.SealMailPassword{Server: "smtp://me@a", Copies: sealed("1")}, "", false, "smtp://me@a 1"},
		{&fsm.SetDelivery{MailFrom: ptr("cvlab@lab")}, "", false, "smtp://me@a 1"},
		{&fsm.SetDelivery{MailServer: ptr("smtp://me@b"), MailPassword: stranger}, "", true, "smtp://me@a 1"},
		{&fsm.SetDelivery{MailServer: ptr("smtp://me@b"), MailPassword: sealed("2")}, "k", false, "smtp://me@b 2"},
		{&fsm.SetDelivery{MailServer: ptr("smtp://me@b"), MailPassword: sealed("2 again")}, "k", false, "smtp://me@b 2"},
		{&fsm.SealMailPassword{Server: "smtp://me@a", Copies: sealed("1")}, "", true, "smtp://me@b 2"},
		{&fsm.SetSecret{Secret: fsm.MailPassword(), Copies: sealed("3")}, "", true, "smtp://me@b 2"},
		{&fsm.SetDelivery{MailServer: ptr("smtp://c")}, "", false, "smtp://c"},
	} {
		r := l.apply(fsm.Entry{By: "ana", Key: c.key, Command: c.command})
		got := l.state.View().Delivery().MailServer
		if s := l.state.View().Secret(fsm.MailPassword()); s != nil {
			got += " " + string(s.Copies[0].Data)
		}
		if got != c.want || r.Refused() != c.refused {
			t.Fatalf("step %d leaves %q, want %q; %+v", i, got, c.want, r)
		}
	}
	return l.log
}
