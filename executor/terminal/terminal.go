// Package terminal defines the protocol between a user's terminal and an interactive experiment,
// and the protocol that tunnels a connection to an experiment's port. Both run over a WebSocket
// through any node, between machines and laptops of different versions, so the messages may gain
// fields but must never change their meaning.
//
// In the terminal protocol, binary messages are raw bytes: screen output in one direction and
// keyboard input in the other. Text messages are JSON: a Notice from the experiment or a Control
// from the user. All screen output is also stored in the experiment's output, and offsets refer to
// that file, so a client that lost its connection resumes exactly where it left off.
package terminal

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/coder/websocket"
)

const (
	// Protocol is the WebSocket subprotocol for a terminal.
	Protocol = "cvlab.terminal.1"
	// Window is how much screen output may be in flight before a Control acknowledges it.
	Window = 256 << 10
	// Piece is the maximum size of a binary message.
	Piece = 16 << 10
	// patience is the timeout for sending one message.
	patience = 30 * time.Second
)

// Query parameters of a terminal request. Without FromParameter, the terminal starts with the most
// recent output.
const (
	FromParameter    = "from"
	RowsParameter    = "rows"
	ColumnsParameter = "columns"
	// VisitorParameter names a viewer other than the owner. Only nodes set it.
	VisitorParameter = "visitor"
)

// Control is a control message from the user's side, sent in addition to keyboard input.
type Control struct {
	Rows    uint16 `json:"rows,omitempty"`
	Columns uint16 `json:"columns,omitempty"`
	// Taken is the offset up to which the output has been displayed.
	Taken int64 `json:"taken,omitempty"`
}

// Notice is a control message from the experiment's side, sent in addition to screen output.
type Notice struct {
	// At is the offset of the next binary message. Any earlier messages only replayed recent
	// output.
	At *int64 `json:"at,omitempty"`
	// Exit is set when the program has exited.
	Exit *Exit `json:"exit,omitempty"`
}

// Exit describes how the program of a terminal exited.
type Exit struct {
	Code int `json:"code"` // 128+n for signal n
	// Left reports whether processes that the program started in the background are still running.
	Left bool `json:"left,omitempty"`
}

// Say sends a Control or a Notice.
func Say(ctx context.Context, c *websocket.Conn, v any) error {
	text, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("write to a terminal: %w", err)
	}
	return Send(ctx, c, websocket.MessageText, text)
}

// Send sends one message. It times out if the peer accepts no data for a long time.
func Send(ctx context.Context, c *websocket.Conn, kind websocket.MessageType, data []byte) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if err := c.Write(ctx, kind, data); err != nil {
		return fmt.Errorf("write to a terminal: %w", err)
	}
	return nil
}
