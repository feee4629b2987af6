package credential

func CACertificatePath(authority string) string { return PKIDir + "/" + authority + ".crt" }

func CAKeyPath(authority string) string { return PKIDir + "/" + authority + ".key" }
