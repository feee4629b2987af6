package ui

import "github.com/docker/go-units"

// Bytes formats a number of bytes in powers of 1,024, such as "512M" or "4G".
func Bytes(bytes int64) string {
	return units.CustomSize("%.4g%s", float64(bytes), 1024, []string{"", "K", "M", "G", "T"})
}
