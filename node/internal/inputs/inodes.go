package inputs

import (
	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/fsm/message"
)

// checkInodes refuses a copy that needs some bytes if its files would take the disk's last inodes.
func (s *Space) checkInodes(tree trees.Summary, need int64) error {
	// Files that the machine already has are linked, so only the share of the others counts.
	const block = 4096
	share := min(1, float64(need)/float64(max(1, tree.Bytes, block*tree.Files)))
	files := int64(share * float64(tree.Files))
	if d, err := s.budget.Disk(); err == nil && !d.FitsFiles(files) {
		return message.Err("disk.few_inodes", "node", s.name(), "files", tree.Files).Because(trees.ErrNoSpace)
	}
	return nil
}
