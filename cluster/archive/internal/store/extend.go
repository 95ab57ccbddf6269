package store

import (
	"context"
	"io"
)

// Extend is like Write for a file that may have grown from earlier content. If the first and the
// last chunk of that content are unchanged, the chunks between them are not read again.
func (s *Store) Extend(ctx context.Context, earlier Content, from *io.SectionReader, pins *Pins) (Content, error) {
	var list Lister
	if parts, err := s.Parts(earlier); err == nil && len(parts) > 1 {
		last := parts[len(parts)-1]
		end := earlier.Size - int64(last.Size)
		if parts[0].isAt(from, 0) && last.isAt(from, end) {
			list = Lister{parts: parts[:len(parts)-1], size: end}
		}
	}
	return s.write(ctx, &list, io.NewSectionReader(from, list.size, from.Size()-list.size), pins)
}

func (p Part) isAt(f io.ReaderAt, offset int64) bool {
	data := make([]byte, p.Size)
	n, _ := f.ReadAt(data, offset) // after an error the digest differs
	return Sum(data[:n]) == p.Digest
}
