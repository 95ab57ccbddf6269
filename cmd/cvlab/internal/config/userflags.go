package config

import (
	"fmt"
	"reflect"

	"go.yaml.in/yaml/v3"
)

// UserFlags returns, as flags, the node settings in which the text of a user's settings file
// differs from the system's. A node that changes its account no longer reads that file.
func UserFlags(text []byte) ([]string, error) {
	system, err := load(systemFile)
	if err != nil {
		return nil, err
	}
	user, err := load(systemFile)
	if err == nil {
		err = yaml.Unmarshal(text, &user)
	}
	if err != nil {
		return nil, err
	}
	var words []string
	defaults := system.Node.settings()
	for i, s := range user.Node.settings() {
		if reflect.DeepEqual(s.to, defaults[i].to) {
			continue
		}
		values := []string{fmt.Sprint(reflect.ValueOf(s.to).Elem())}
		if list, ok := s.to.(*[]string); ok {
			values = *list
		}
		for _, v := range values {
			words = append(words, "--"+s.Flag+"="+v)
		}
	}
	return words, nil
}
