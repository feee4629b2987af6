package debian

import (
	"archive/tar"
	"io"
	"regexp"
	"slices"
	"strings"
)

// Licences returns the short licence names from a package's copyright file, if the file is machine-readable (DEP-5).
func (d *Deb) Licences() (string, error) {
	format := regexp.MustCompile(`(?m)^Format:.*copyright-format`)
	line := regexp.MustCompile(`(?m)^License:[ \t]*(\S.*)$`)
	var found []string
	want := "usr/share/doc/" + d.Name + "/copyright"
	err := d.EachFile(func(h *tar.Header, content io.Reader) error {
		if h.Name != want || h.Typeflag != tar.TypeReg {
			return nil
		}
		b, err := io.ReadAll(content)
		if err != nil {
			return err
		}
		if !format.Match(b) {
			return nil
		}

		for _, m := range line.FindAllStringSubmatch(string(b), -1) {
			if l := strings.TrimSpace(m[1]); !slices.Contains(found, l) {
				found = append(found, l)
			}
		}
		return nil
	})

	slices.Sort(found)
	if len(found) == 0 {
		return "see " + want + " in it", err
	}
	return strings.Join(found, ", "), err
}
