package archive

import (
	"fmt"
	"os"
	"path/filepath"
)

// Withdraw removes the retained files of a checkpoint that the cluster has rejected. Otherwise they
// would displace those of the newest published checkpoint.
func (p *Publisher) Withdraw(seq uint64) error {
	if err := os.RemoveAll(filepath.Join(p.Records, keptDir(seq))); err != nil {
		return fmt.Errorf("release a checkpoint: %w", err)
	}
	return nil
}
