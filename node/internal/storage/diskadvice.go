package storage

import (
	"sync"
	"time"

	"github.com/deveronica/cvlab/fsm/lib/bytesize"
	"github.com/deveronica/cvlab/fsm/message"
)

// DiskAdvice names the cause if this machine's disk is short, and a larger disk if it has one.
func (s *Service) DiskAdvice() message.Message {
	var parts []message.Message
	if s.Member.Disk().Short() {
		if use, err := s.measure(s.listDownloads(time.Millisecond)); err == nil {
			parts = append(parts, advise(use))
		}
	}
	if larger := s.LargerDisk(); !larger.IsZero() {
		parts = append(parts, larger)
	}
	return message.All(parts)
}

// LargerDisk says how to move to a much larger disk of this machine. It is zero without one.
func (s *Service) LargerDisk() message.Message {
	if d, err := s.Budget.Disk(); err == nil {
		if dir, free := d.Larger(); dir != "" {
			return message.New("disk.larger", "dir", dir, "free", bytesize.Short(free))
		}
	}
	return message.Message{}
}

// AdviceCache spares health reports from measuring the disks each time.
type AdviceCache struct {
	mu     sync.Mutex
	advice message.Message
	at     time.Time
	short  bool
}

// Get returns a recent result of s.DiskAdvice.
func (c *AdviceCache) Get(s *Service) message.Message {
	c.mu.Lock()
	defer c.mu.Unlock()
	if short := s.Member.Disk().Short(); short != c.short || time.Since(c.at) > shortFor {
		c.advice = s.DiskAdvice()
		c.at = time.Now()
		c.short = short
	}
	return c.advice
}
