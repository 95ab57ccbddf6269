package inputs

import (
	"errors"
	"io/fs"
	"syscall"

	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/cluster/archive/treesync"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// maxDetail limits the paths and error texts in a message, which the state may store.
const maxDetail = 400

func (m *machine) name() string { return m.nameOf(m.self) }

func (m *machine) nameOf(node string) string {
	if n := m.view().Node(node); n != nil {
		return n.Name
	}
	return node
}

// sourceFailure says in a few words what is wrong with a directory or a copy.
func sourceFailure(err error) message.Message {
	detail, ok := errors.AsType[*trees.Error](err)
	if !ok {
		detail = &trees.Error{}
	}
	path := message.Clip(detail.Path, maxDetail)
	switch {
	case errors.Is(err, errStalled):
		return message.New("cache.source_stalled")
	case errors.Is(err, trees.ErrChanged) && path == "":
		return message.New("cache.source_changed")
	case errors.Is(err, trees.ErrChanged):
		return message.New("cache.file_changed", "path", path)
	case errors.Is(err, trees.ErrDamaged):
		return message.New("cache.copy_damaged")
	case path != "" && errors.Is(err, fs.ErrNotExist):
		return message.New("cache.file_missing", "path", path)
	case path != "" && errors.Is(err, syscall.ENOTDIR):
		return message.New("cache.not_a_directory", "path", path)
	case path != "" && errors.Is(err, trees.ErrUnreadable) && (detail.Cause == nil || errors.Is(err, fs.ErrPermission)):
		return message.New("cache.file_unreadable", "path", path)
	}
	return plain(err)
}

func plain(err error) message.Message {
	if said, ok := errors.AsType[*message.Error](err); ok {
		return said.Message
	}
	return message.Plain(message.Clip(err.Error(), maxDetail))
}

// noSpace describes an error that wraps trees.ErrNoSpace.
func (m *machine) noSpace(err error) message.Message {
	if said, ok := errors.AsType[*message.Error](err); ok {
		return said.Message
	}
	return message.New("cache.write_failed", "node", m.name())
}

// fetchFailure describes why a tree could not be copied to this machine.
func (m *machine) fetchFailure(t *fsm.Tree, err error) message.Message {
	if errors.Is(err, trees.ErrNoSpace) {
		return m.noSpace(err)
	}
	if fault, ok := errors.AsType[*treesync.SourceError](err); ok {
		why := sourceFailure(&trees.Error{Err: fault.Err, Path: fault.Path})
		if t.Kind == fsm.TreeDataset {
			return message.New("cache.dataset_source_failed", "node", m.nameOf(fault.Node), "reason", why, "user", t.Owner, "dataset", t.Lineage)
		}
		return message.New("cache.environment_source_failed", "node", m.nameOf(fault.Node), "reason", why)
	}
	if now := m.view().Tree(t.ID); errors.Is(err, treesync.ErrNoSource) && len(now.Sources()) == 0 {
		return message.New("cache.no_source")
	}
	return message.New("cache.fetch_failed", "node", m.name(), "error", plain(err))
}

// scanFailure describes why a user's directory could not be scanned.
func (m *machine) scanFailure(user, dir string, err error) message.Message {
	switch {
	case errors.Is(err, trees.ErrNoSpace):
		return m.noSpace(err)
	case errors.Is(err, trees.ErrForbidden):
		return message.New("scan.forbidden", "path", dir)
	case errors.Is(err, trees.ErrChanged):
		return message.New("scan.changed", "path", dir, "reason", sourceFailure(err))
	case errors.Is(err, fs.ErrPermission):
		return message.New("scan.denied", "node", m.name(), "reason", sourceFailure(err), "user", user)
	case errors.Is(err, trees.ErrUnreadable), errors.Is(err, errStalled):
		return message.New("scan.unreadable", "node", m.name(), "path", dir, "reason", sourceFailure(err))
	}
	return plain(err)
}

// maxWarnings is the number of omitted paths that a scan names.
const maxWarnings = 10

// warningsOf describes what a scan has left out.
func warningsOf(r trees.Result) (list []message.Message) {
	for _, o := range r.Omitted[:min(len(r.Omitted), maxWarnings)] {
		path := message.Clip(o.Path, maxDetail)
		switch o.Reason {
		case trees.Credential:
			list = append(list, message.New("scan.omitted_credential", "path", path))
		case trees.BrokenLink, trees.ExternalLink:
			list = append(list, message.New("scan.omitted_target", "path", path))
		default:
			list = append(list, message.New("scan.omitted", "path", path))
		}
	}
	if more := r.OmittedCount - len(list); more > 0 {
		list = append(list, message.New("scan.omitted_more", "count", more))
	}
	return list
}
