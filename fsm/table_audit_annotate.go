package fsm

import "github.com/deveronica/cvlab/fsm/message"

// versionOfAuditedPriority is from when on the audit log says which priority was set.
const versionOfAuditedPriority = 8

// annotated says for the audit log what an Annotate has changed.
func (t *tx) annotated(c *Annotate, r Result) message.Message {
	fields := c.fields()
	if c.Priority != nil && len(fields) == 1 && t.meta.version() >= versionOfAuditedPriority {
		return message.New("state.audit_priority", "experiments", numbers(r.Experiments), "priority", message.Word(c.Priority.String()))
	}
	return message.New("state.audit_change", "fields", fields, "experiments", numbers(r.Experiments))
}
