//go:build !linux

package helm

import "errors"

func memoryFile([]byte) (path string, release func(), err error) {
	return "", nil, errors.New("charts are installed only from Linux hosts")
}
