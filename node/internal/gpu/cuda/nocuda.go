//go:build !cgo || !linux || nonvml

package cuda

import "errors"

// Supported reports whether this binary can load the driver's library.
const Supported = false

// Devices returns an error.
func Devices() ([]string, error) {
	return nil, errors.New("this binary was built without cgo")
}
