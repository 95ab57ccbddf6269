package trees

// FilesIn estimates how many files a copy creates from the room that it needs. Files that the
// machine already has are linked, and need neither room nor inodes.
func (s Summary) FilesIn(need int64) int64 {
	return min(s.Files, need/(s.Bytes/max(1, s.Files)+fileOverhead))
}
