package fsm

import "github.com/deveronica/cvlab/fsm/message"

// versionOfAuditedPriority is the state version from which the audit log records the new priority.
const versionOfAuditedPriority = 8

// annotated describes the changes of an Annotate for the audit log.
func (t *tx) annotated(c *Annotate, r Result) message.Message {
	fields := c.fields()
	if c.Priority != nil && len(fields) == 1 && t.meta.version() >= versionOfAuditedPriority {
		return message.New("state.audit_priority", "experiments", numbers(r.Experiments), "priority", message.Word(c.Priority.String()))
	}
	return message.New("state.audit_change", "fields", fields, "experiments", numbers(r.Experiments))
}
