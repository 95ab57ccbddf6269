package queue

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/config"
)

// pastLook records one use of cvlab mine: when it ran, and the end time of the newest experiment
// that it showed. UpTo uses the cluster's clock.
type pastLook struct {
	At   time.Time `json:"at"`
	UpTo time.Time `json:"up_to"`
}

// lastLooks holds the start of the news for the current visit and for the next one.
type lastLooks struct {
	Since pastLook `json:"since"`
	Last  pastLook `json:"last"`
}

// A call after more than visitPause starts a new visit. The first visit covers the last firstNews.
const (
	visitPause = 30 * time.Minute
	firstNews  = 24 * time.Hour
)

// visit returns l updated for a call at time now.
func (l lastLooks) visit(now time.Time) lastLooks {
	switch {
	case l.Last.At.IsZero():
		start := pastLook{At: now.Add(-firstNews), UpTo: now.Add(-firstNews)}
		return lastLooks{Since: start, Last: start}
	case now.Sub(l.Last.At) > visitPause:
		l.Since = l.Last
	}
	return l
}

// savedLooks holds the lastLooks of each cluster and user. It is stored next to the login.
type savedLooks map[string]lastLooks

func looksPath() (string, error) {
	login, err := config.LoginPath()
	return filepath.Join(filepath.Dir(login), "looked.json"), err
}

// loadLooks treats an unreadable file as missing, in which case the last day's news is shown.
func loadLooks() savedLooks {
	var all savedLooks
	if path, err := looksPath(); err == nil {
		if text, err := os.ReadFile(path); err == nil && json.Unmarshal(text, &all) == nil && all != nil {
			return all
		}
	}
	return savedLooks{}
}

func (all savedLooks) save() error {
	path, err := looksPath()
	if err != nil {
		return err
	}
	text, err := json.Marshal(all)
	if err == nil {
		err = os.MkdirAll(filepath.Dir(path), 0o700)
	}
	if err == nil {
		err = os.WriteFile(path, text, 0o600)
	}
	if err != nil {
		return fmt.Errorf("mark results as seen: %w", err)
	}
	return nil
}
