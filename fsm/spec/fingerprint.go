package spec

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm"
)

// Fingerprint returns fsm.Spec.Fingerprint. files holds the checksums of the shipped files, by
// path. A command that starts a Python script is identified by that script, and any other by all
// its code.
func Fingerprint(s *fsm.Spec, files map[string]string) string {
	parts := []string{s.ProjectName(), s.Script}
	named := strings.Fields(s.ResumeProgram())
	if s.NeedsKit() {
		root, err := load(s.Config)
		if err != nil || root.get("agent") == nil || !root.get("agent").val.isScalar() {
			return ""
		}
		agent := strings.TrimSpace(root.get("agent").val.text)
		return digestOf(append(parts, agent, files["cvlabkit/agent/"+agent+".py"]))
	}
	paths, all := slices.Sorted(maps.Keys(files)), false
	for _, name := range named {
		i := slices.IndexFunc(paths, func(p string) bool { return strings.HasSuffix("/"+p, "/"+name) || strings.HasSuffix(name, "/"+p) })
		switch {
		case len(files) == 0, i < 0 && IsScript(name) && s.Script == "":
			return ""
		case i < 0 || path.Ext(name) != ".py":
			all = true
		}
	}
	for _, p := range paths {
		if all && IsScript(p) || slices.ContainsFunc(named, func(name string) bool { return path.Base(name) == path.Base(p) }) {
			parts = append(parts, p, files[p])
		}
	}
	options := optionName().FindAllString(" "+strings.Join(s.Command, " ")+" "+s.Shell, -1)
	slices.Sort(options)
	return digestOf(slices.Concat(parts, slices.Compact(options)))
}

// optionName matches --name, -n and the key of an override such as trainer.max_epochs=3.
var optionName = pattern(`\s(?:--?[A-Za-z][\w.-]*|[+~]*[A-Za-z_][\w./-]*=)`)

func digestOf(parts []string) string {
	return fmt.Sprintf("%.12x", sha256.Sum256([]byte(strings.Join(parts, "\x00"))))
}
