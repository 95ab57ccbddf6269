//go:build !cgo || !linux || nonvml

package gpu

import "errors"

func openNVML() (Source, error) {
	return nil, errors.New("not available because this binary was built without cgo")
}
