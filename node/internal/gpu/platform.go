package gpu

import (
	"encoding/xml"
	"regexp"
	"sync/atomic"
)

// Platform is what a source knows about the programs that can run on this machine. Empty fields are
// unknown.
type Platform struct {
	// CUDA is the newest CUDA version that the driver supports, such as "12.4".
	CUDA string `json:"cuda"`
	// Arch and Glibc are set only by a simulation, in place of the machine's own.
	Arch  string `json:"arch"`
	Glibc string `json:"glibc"`
}

// knownPlatform is embedded by sources. The Monitor reads it while a probe may be running.
type knownPlatform struct{ last atomic.Pointer[Platform] }

func (k *knownPlatform) platform() Platform {
	if p := k.last.Load(); p != nil {
		return *p
	}
	return Platform{}
}

func (k *knownPlatform) setPlatform(p Platform) { k.last.Store(&p) }

// platformOf returns the platform that the latest probe of s found.
func platformOf(s Source) Platform {
	if known, ok := s.(interface{ platform() Platform }); ok {
		return known.platform()
	}
	return Platform{}
}

// parseSMICUDA returns the CUDA version in the output of nvidia-smi -q -x, or "" if it has none.
func parseSMICUDA(out []byte) string {
	var log struct {
		CUDA string `xml:"cuda_version"`
	}
	if xml.Unmarshal(out, &log) != nil {
		return ""
	}
	return regexp.MustCompile(`^\d+\.\d+`).FindString(log.CUDA)
}
