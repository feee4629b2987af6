package auth

import (
	"crypto/md5"
	"strings"
)

// maxMD5Password is htpasswd's limit in bytes. The cost of md5Crypt grows with the length of the password.
const maxMD5Password = 255

// md5Crypt returns the hash of a password in the MD5 format of crypt(3). The prefix is "$1$", or "$apr1$" for Apache's
// variant, which is the default of htpasswd.
func md5Crypt(password, prefix, salt string) string {
	hash := func(parts ...string) string {
		sum := md5.Sum([]byte(strings.Join(parts, "")))
		return string(sum[:])
	}
	n := len(password)
	input := password + prefix + salt + strings.Repeat(hash(password, salt, password), n/md5.Size+1)[:n]
	for ; n > 0; n >>= 1 {
		if n&1 == 1 {
			input += "\x00"
		} else {
			input += password[:1]
		}
	}
	sum := hash(input)
	for round := range 1000 {
		first, middle, last := sum, "", password
		if round%2 == 1 {
			first, last = password, sum
		}
		if round%3 != 0 {
			middle += salt
		}
		if round%7 != 0 {
			middle += password
		}
		sum = hash(first, middle, last)
	}

	const digits = "./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
	text := []byte(prefix + salt + "$")
	for _, group := range [][]int{{0, 6, 12}, {1, 7, 13}, {2, 8, 14}, {3, 9, 15}, {4, 10, 5}, {11}} {
		value := 0
		for _, i := range group {
			value = value<<8 | int(sum[i])
		}
		for range len(group) + 1 {
			text, value = append(text, digits[value&63]), value>>6
		}
	}
	return string(text)
}
