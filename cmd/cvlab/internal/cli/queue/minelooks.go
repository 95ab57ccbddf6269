package queue

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/config"
)

// pastLook is one use of cvlab mine: when it was, and when the newest experiment had ended that it showed. UpTo is by the cluster's clock.
type pastLook struct {
	At   time.Time `json:"at"`
	UpTo time.Time `json:"up_to"`
}

// lastLooks are where the news of this visit begin, and where those of the next one will.
type lastLooks struct {
	Since pastLook `json:"since"`
	Last  pastLook `json:"last"`
}

// A look after visitPause begins a new visit. The first visit shows firstNews.
const (
	visitPause = 30 * time.Minute
	firstNews  = 24 * time.Hour
)

// visit gives the looks as they are for somebody who looks now.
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

// savedLooks are kept beside the login, for each cluster and person.
type savedLooks map[string]lastLooks

func looksPath() (string, error) {
	login, err := config.LoginPath()
	return filepath.Join(filepath.Dir(login), "looked.json"), err
}

// loadLooks takes a file that cannot be read as none: then the news of a day are shown.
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
