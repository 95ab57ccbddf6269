package fsm

import "github.com/deveronica/cvlab/fsm/credential"

// Variables returns the exported variables that the command or its sources read, unless Env
// overrides them. They are parameters, which only readers of the code see.
func (s *Spec) Variables() map[string]string {
	if s.Terminal == nil || len(s.Terminal.Variables) == 0 {
		return nil
	}
	read := map[string]string{}
	for _, name := range s.Terminal.Variables {
		value, isExported := s.Exported[name]
		_, isOverridden := s.Env[name]
		if isExported && !isOverridden && !credential.IsVariable(name, value) {
			read[name] = value
		}
	}
	return read
}
