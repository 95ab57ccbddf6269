package cluster

import (
	"bytes"
	"testing"

	"github.com/deveronica/cvlab/cluster/internal/joinproto"
	"github.com/deveronica/cvlab/cluster/mesh"
)

// Frames come from untrusted peers, so reading one must never panic, whatever it contains.
func FuzzFrames(f *testing.F) {
	for _, v := range []any{
		joinproto.Request{Op: joinproto.OpJoin, Token: "t", Proof: []byte("p")}, joinproto.Response{Status: joinproto.StatusOK, ID: "x"},
		forwardRequest{Op: opPropose, Entry: []byte(`{}`)}, forwardAnswer{Status: statusOK},
	} {
		var b bytes.Buffer
		if err := mesh.WriteFrame(&b, v); err != nil {
			f.Fatal(err)
		}
		f.Add(b.Bytes())
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		var jr joinproto.Request
		_ = mesh.ReadFrame(bytes.NewReader(b), joinproto.MaxRequest, &jr)
		var ja joinproto.Response
		_ = mesh.ReadFrame(bytes.NewReader(b), joinproto.MaxResponse, &ja)
		var fr forwardRequest
		_ = mesh.ReadFrame(bytes.NewReader(b), maxForward, &fr)
		var fa forwardAnswer
		if mesh.ReadFrame(bytes.NewReader(b), maxAnswer, &fa) == nil && fa.Status != statusOK && fa.err() == nil {
			t.Fatalf("answer %+v is taken for a success", fa)
		}
	})
}
