package spec

import (
	"maps"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/credential"
	"github.com/deveronica/cvlab/fsm/spec/internal/yamldoc"
)

// ForBackup replaces a spec's credentials with credential.Removed, or returns nil if it has none.
// The keys in webhook addresses stay, as in subscriptions.
func ForBackup(s *fsm.Spec) *fsm.Redaction {
	out := *s
	changed := false
	for _, text := range written(&out) {
		was := *text
		*text = credential.RemoveMailPasswords(was)
		changed = changed || *text != was
	}
	block := blockOf(out.Config)
	addresses := slices.Concat(out.Notify, block.Notify)
	secrets := slices.DeleteFunc(Secrets(&out), func(x Secret) bool {
		isInAddress := slices.ContainsFunc(addresses, func(a string) bool { return strings.HasSuffix(a, "://"+x.Text) })
		return x.Key == "notify" || isInAddress
	})
	placeholders := map[string]string{}
	for _, x := range secrets {
		placeholders[x.Text] = credential.Removed
	}
	for _, variables := range []map[string]string{s.Env, s.Exported, block.Env} {
		for name, value := range variables { // any order: fills a map
			if credential.IsVariable(name, value) {
				placeholders[value] = credential.Removed
			}
		}
	}
	if !changed && len(placeholders) == 0 {
		return nil
	}
	values := replaceSecrets(&out, secrets, placeholders)
	for _, name := range slices.Sorted(maps.Keys(block.Env)) {
		// A short or escaped value is not found in the text.
		if value := block.Env[name]; credential.IsVariable(name, value) && blockOf(out.Config).Env[name] != credential.Removed {
			out.Config = withoutVariable(out.Config, name)
		}
	}
	out.Env = removeVariables(s.Env, values)
	out.Exported = removeVariables(s.Exported, values)
	out.OnResume = values.Replace(s.OnResume)
	out.Axes = HiddenAxes(s.Axes)
	out.Search = HiddenSearch(s.Search)
	removed := Removed(&out)
	if len(removed) == 0 { // only a comment or the name had one
		removed = []string{"config"}
	}
	return &fsm.Redaction{Spec: out, Removed: removed, Values: values}
}

// blockOf returns the options in a config, or none if it cannot be parsed.
func blockOf(config string) fsm.Spec {
	if config == "" {
		return fsm.Spec{}
	}
	root, err := load(config)
	if err != nil {
		return fsm.Spec{}
	}
	return readBlock(root, &report{}).spec
}

func variableKey(name string) string { return blockKey + ".env." + name }

// withoutVariable replaces the value of a variable in a config, or else the whole config.
func withoutVariable(config, name string) string {
	text, err := withSets(config, []string{setting(variableKey(name), credential.Removed)}, false)
	if err != nil {
		return "config: " + credential.Removed + "\n"
	}
	return text
}

func removeVariables(variables map[string]string, values *strings.Replacer) map[string]string {
	out := maps.Clone(variables)
	for name, value := range variables { // any order: fills a map
		out[name] = values.Replace(value)
		if credential.IsVariable(name, value) {
			out[name] = credential.Removed
		}
	}
	return out
}

// Removed returns the variables, keys and options of a spec whose values were lost in a backup,
// sorted. A variable that Env overrides is not needed.
func Removed(s *fsm.Spec) (names []string) {
	note := func(name string, texts ...string) {
		if slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(text, credential.Removed) }) {
			names = append(names, name)
		}
	}
	for name, value := range s.Env { // any order: sorted below
		note(name, value)
	}
	for name, value := range s.Exported { // any order: sorted below
		if _, overridden := s.Env[name]; !overridden {
			note(name, value)
		}
	}
	note("command", s.Shell)
	note("command", s.Command...)
	note("image", s.Image)
	note("notify", s.Notify...)
	note("on_resume", s.OnResume)
	note("script", s.Script)
	note("stdin", s.Stdin)
	if strings.Contains(s.Config, credential.Removed) {
		root, err := load(s.Config)
		if err != nil {
			return []string{"config"}
		}
		flatten(root, "", func(key string, v *yamldoc.Value) { note(key, string(v.JSON())) })
	}
	slices.Sort(names)
	return slices.Compact(names)
}
