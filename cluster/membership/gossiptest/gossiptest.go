// Package gossiptest builds raw memberlist packets, so that a test can send one of its nodes
// messages that no honest member would.
package gossiptest

import (
	"bytes"
	"compress/lzw"
	"crypto/aes"
	"crypto/cipher"
	"encoding/json"
	"math"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/memberlist"

	"github.com/deveronica/cvlab/cluster/membership"
)

// Constants of memberlist's wire format, which it does not export.
const (
	kindPing       = 0
	kindAck        = 2
	kindAlive      = 4
	kindDead       = 5
	kindCompound   = 7
	kindUser       = 8
	kindCompressed = 9
	kindChecksum   = 12

	encryptionVersion = 1
)

// lastIncarnation makes a claim that its subject cannot refute, so the claim holds for the rest of
// the test.
const lastIncarnation = uint32(math.MaxUint32)

// Sender builds messages and sends them to one node.
type Sender struct {
	t     testing.TB
	conn  net.Conn
	label string
	key   []byte
}

// Dial returns a Sender for a gossip port on loopback, given the cluster's ID and gossip key.
func Dial(t testing.TB, addr, cluster string, key []byte) *Sender {
	t.Helper()
	if to, err := netip.ParseAddrPort(addr); err != nil || !to.Addr().IsLoopback() {
		t.Fatalf("%q is not a loopback address with a port", addr)
	}
	conn, err := net.Dial("udp", addr)
	s := &Sender{t: t, conn: conn, label: cluster, key: key}
	s.must(err)
	t.Cleanup(func() { _ = conn.Close() })
	return s
}

func (s *Sender) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *Sender) encode(kind byte, fields map[string]any) []byte {
	b := bytes.NewBuffer([]byte{kind})
	s.must(codec.NewEncoder(b, &codec.MsgpackHandle{}).Encode(fields))
	return b.Bytes()
}

// Ping builds a ping with the given sequence number.
func (s *Sender) Ping(number int) []byte {
	return s.encode(kindPing, map[string]any{"SeqNo": number, "SourceNode": "test"})
}

// Alive builds a claim that the node gossips at addr and has the description about.
func (s *Sender) Alive(node, addr string, about membership.Description) []byte {
	meta, err := json.Marshal(about)
	s.must(err)
	at := netip.MustParseAddrPort(addr)
	return s.encode(kindAlive, map[string]any{
		"Incarnation": lastIncarnation, "Node": node, "Addr": at.Addr().AsSlice(), "Port": at.Port(), "Meta": meta,
		"Vsn": []byte{memberlist.ProtocolVersionMin, memberlist.ProtocolVersionMax, memberlist.ProtocolVersion2Compatible, 0, 0, 0},
	})
}

// Dead builds a claim that a node is dead.
func (s *Sender) Dead(node string) []byte {
	return s.encode(kindDead, map[string]any{"Incarnation": lastIncarnation, "Node": node, "From": "test"})
}

// Report builds a message that carries a health report.
func (*Sender) Report(r membership.Report) []byte { return append([]byte{kindUser}, r.Encode()...) }

// Compressed builds a message that decompresses to message followed by the given number of zero
// bytes.
func (s *Sender) Compressed(message []byte, zeros int) []byte {
	var b bytes.Buffer
	w := lzw.NewWriter(&b, lzw.LSB, 8)
	_, err := w.Write(append(message, make([]byte, zeros)...))
	s.must(err)
	s.must(w.Close())
	return s.encode(kindCompressed, map[string]any{"Buf": b.Bytes()})
}

func (s *Sender) cipher(key []byte) cipher.AEAD {
	block, err := aes.NewCipher(key)
	s.must(err)
	gcm, err := cipher.NewGCMWithRandomNonce(block)
	s.must(err)
	return gcm
}

// Send sends a message as a member does.
func (s *Sender) Send(message []byte) { s.SendAs(s.label, s.key, message) }

// SendAs sends a message with any label and key. Without a key, it is sent unencrypted.
func (s *Sender) SendAs(label string, key, message []byte) {
	if key != nil {
		message = s.cipher(key).Seal([]byte{encryptionVersion}, nil, message, []byte(label))
	}
	packet, err := memberlist.AddLabelHeaderToPacket(message, label)
	s.must(err)
	_, err = s.conn.Write(packet)
	s.must(err)
}

// NextAck waits for the next response to a Ping and returns its sequence number.
func (s *Sender) NextAck() int {
	s.must(s.conn.SetReadDeadline(time.Now().Add(30 * time.Second)))
	b := make([]byte, 64<<10)
	n, err := s.conn.Read(b)
	s.must(err)
	b, _, err = memberlist.RemoveLabelHeaderFromPacket(b[:n])
	s.must(err)
	b, err = s.cipher(s.key).Open(nil, nil, b[1:], []byte(s.label))
	s.must(err)
	if b[0] == kindChecksum {
		b = b[5:]
	}
	if b[0] == kindCompound { // skip count and lengths; the ack comes first
		b = b[2+2*int(b[1]):]
	}
	if b[0] != kindAck {
		s.t.Fatalf("unexpected response type %d", b[0])
	}
	var ack struct{ SeqNo int }
	s.must(codec.NewDecoderBytes(b[1:], &codec.MsgpackHandle{}).Decode(&ack))
	return ack.SeqNo
}
