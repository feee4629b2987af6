package debian

import (
	"archive/tar"
	"io"
	"regexp"
	"slices"
	"strings"
)

// Licences returns the short licence names from a package's copyright file, if the file is machine-readable (DEP-5).
// Otherwise it returns a text that refers to that file.
func (d *Deb) Licences() (string, error) {
	machineReadable := regexp.MustCompile(`(?m)^Format:.*copyright-format`)
	licenceLine := regexp.MustCompile(`(?m)^License:[ \t]*(\S.*)$`)
	var licences []string
	copyrightFile := "usr/share/doc/" + d.Name + "/copyright"
	err := d.EachFile(func(h *tar.Header, content io.Reader) error {
		if h.Name != copyrightFile || h.Typeflag != tar.TypeReg {
			return nil
		}
		b, err := io.ReadAll(content)
		if err != nil {
			return err
		}
		if !machineReadable.Match(b) {
			return nil
		}

		for _, m := range licenceLine.FindAllStringSubmatch(string(b), -1) {
			if l := strings.TrimSpace(m[1]); !slices.Contains(licences, l) {
				licences = append(licences, l)
			}
		}
		return nil
	})

	slices.Sort(licences)
	if len(licences) == 0 {
		return "see " + copyrightFile + " in it", err
	}
	return strings.Join(licences, ", "), err
}
