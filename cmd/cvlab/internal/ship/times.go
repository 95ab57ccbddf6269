package ship

import "os"

// KeepTimes records the modification times of the files, for a program that compares them. Other
// snapshots have none, so that equal content has one digest.
func (s *Snapshot) KeepTimes() {
	for i, f := range s.Files {
		info, err := os.Stat(s.local(f.Path))
		if err != nil || f.Link != "" {
			continue
		}
		s.Files[i].Modified = info.ModTime().Unix()
		if !s.included[f.Path] { // within one second, a source counts as newer than what was built from it
			s.Files[i].Modified++
		}
	}
}
