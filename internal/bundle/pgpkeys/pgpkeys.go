// Package pgpkeys parses files of public OpenPGP keys.
package pgpkeys

import (
	"errors"
	"strings"

	"github.com/ProtonMail/go-crypto/openpgp"
)

// Parse parses keys in binary form, or ASCII-armored keys with any text between them. It fails if there are none.
func Parse(content string) (openpgp.EntityList, error) {
	const begin = "-----BEGIN PGP PUBLIC KEY BLOCK-----"
	blocks := strings.Split(content, begin)[1:]
	if len(blocks) == 0 && content != "" && content[0]&0x80 != 0 { // every binary packet starts with this bit
		keys, err := openpgp.ReadKeyRing(strings.NewReader(content))
		if err != nil || len(keys) > 0 {
			return keys, err
		}
	}

	var all openpgp.EntityList
	for _, block := range blocks {
		keys, err := openpgp.ReadArmoredKeyRing(strings.NewReader(begin + block))
		if err != nil {
			return nil, err
		}
		all = append(all, keys...)
	}

	if len(all) == 0 {
		return nil, errors.New("no keys found")
	}
	return all, nil
}
