module github.com/abbot/go-http-auth

go 1.27.5

require golang.org/x/crypto v0.62.0
