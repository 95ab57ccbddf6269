package inputs

import (
	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/fsm/message"
)

// checkInodes refuses a copy that needs some bytes if its files would take the disk's last inodes.
func (s *Space) checkInodes(tree trees.Summary, need int64) error {
	if d, err := s.budget.Disk(); err == nil && !d.FitsFiles(tree.FilesIn(need)) {
		return message.Err("disk.few_inodes", "node", s.name(), "files", tree.Files).Because(trees.ErrNoSpace)
	}
	return nil
}
