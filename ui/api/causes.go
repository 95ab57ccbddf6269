package api

import (
	"errors"

	"github.com/deveronica/cvlab/fsm/message"
)

// Cause classifies the messages of a response on which a client acts.
type Cause int

// Values of Cause. It is zero for any other message.
const (
	CauseUnchanged         Cause = iota + 1 // the refused request has changed nothing
	CauseNoneSelected                       // a selection matches no experiment
	CauseAmbiguousFile                      // a pattern matches several files
	CauseCheckpointDeleted                  // the file was deleted as a surplus checkpoint
	CauseFilesNotCopied                     // a listing is empty because the only copy is offline
	CauseCertificate                        // the certificate of a machine is unusable, has expired or expires soon
)

var causes = message.Causes[Cause]{
	"api.unchanged":                CauseUnchanged,
	"api.none_selected":            CauseNoneSelected,
	"pick.ambiguous":               CauseAmbiguousFile,
	"files.checkpoint_deleted":     CauseCheckpointDeleted,
	"api.files_not_copied":         CauseFilesNotCopied,
	"cluster.certificate_unusable": CauseCertificate,
	"cluster.certificate_ends":     CauseCertificate,
	"doctor.certificate_expired":   CauseCertificate,
}

// Cause decodes the message of a field.
func (c Codes) Cause(field string) Cause { return causes.Of(c[field]) }

// CauseOf decodes the detail of the *Error that err wraps. It returns zero if there is none.
func CauseOf(err error) Cause {
	if refusal, ok := errors.AsType[*Error](err); ok {
		return refusal.Codes.Cause("detail")
	}
	return 0
}
