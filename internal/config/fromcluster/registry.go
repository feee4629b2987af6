package fromcluster

import (
	"encoding/base64"
	"maps"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/additions"
)

const registriesDir = "/etc/containerd/certs.d"

// registries converts both of containerd's formats for registries into the same settings. As in a cluster file, a CA
// or login belongs to the server that it is used for, which may be a mirror.
func (r *reader) registries() {
	// Remove both config_path settings. Kubewright sets its own, and only the contents of the directories can be lost.
	r.take(containerdConfig, "plugins", transferPlugin, "config_path")
	dirs := r.take(containerdConfig, "plugins", imagesPlugin, "registry", "config_path")
	if dirs == "" {
		r.mirrorFiles = nil // registry.mirrors conflicts only with a config_path
	}

	for _, s := range r.sorted() {
		// The path is plugins.PLUGIN.registry.(mirrors or configs).HOST.FIELD.
		if s.area == containerdConfig && len(s.path) > 5 && s.path[1] == imagesPlugin && s.path[2] == "registry" {
			r.legacyRegistry(s)
		}
	}

	// The standard directory is always read, because Kubewright overwrites the files in it. Earlier directories take
	// precedence, so they are read last.
	for _, dir := range slices.Backward(lists.AppendNew(strings.Split(dirs, ":"), registriesDir)) {
		if dir == "" {
			continue
		}
		for _, file := range r.glob(path.Join(dir, "*", "hosts.toml")) {
			r.hostsFile(file)
		}
		for _, file := range r.glob(path.Join(dir, "*", "*.crt")) { // Docker's layout
			if r.files[relativeTo(file, "hosts.toml")] == "" {
				r.registryCA(path.Base(path.Dir(file)), file)
			}
		}
	}
}

// legacyRegistry converts a setting below registry.mirrors or registry.configs, if it has an equivalent. Its path is
// plugins.PLUGIN.registry.(mirrors or configs).HOST.FIELD.
func (r *reader) legacyRegistry(s setting) {
	section := s.path[3] // mirrors or configs
	name := serverName(s.path[4])
	field := dotted(s.path[5:])
	text := r.text(s.area, s.path...)
	switch section + "." + field {
	case "mirrors.endpoint":
		r.mirrors(name, stringsIn(s.value))
	case "configs.tls.insecure_skip_verify":
		if s.value == true {
			r.set(registry, true, name, "insecure")
		}
	case "configs.tls.ca_file":
		r.registryCA(name, text)
	case "configs.auth.password":
		authPath := slices.Clone(s.path[:6])
		user := r.take(s.area, append(authPath, "username")...)
		if user+text != "" {
			r.set(registry, "Basic "+base64.StdEncoding.EncodeToString([]byte(user+":"+text)), name, "credentials")
		}
	case "configs.auth.auth":
		if text != "" {
			r.set(registry, "Basic "+text, name, "credentials")
		}
	default:
		return
	}

	delete(r.settings, s.key())
}

// hostsFile adds the mirrors and server settings in a registry's hosts.toml. The directory's name is the registry.
func (r *reader) hostsFile(file string) {
	name := path.Base(path.Dir(file))
	config := r.document(file, toml.Unmarshal)
	tables := objectAt(config, "host")
	// containerd tries the tables in the order of the file, which decoding loses.
	var addresses, mirrors []string
	header := regexp.MustCompile(`(?m)^\s*\[\s*host\s*\.\s*["']([^"']+)`)
	for _, match := range header.FindAllStringSubmatch(r.files[file], -1) {
		addresses = lists.AppendNew(addresses, match[1])
	}

	for _, address := range lists.AppendNew(addresses, slices.Sorted(maps.Keys(tables))...) {
		r.registryServer(file, address, objectAt(tables, address))
		// For a server with credentials, Kubewright writes a second table, ADDRESS#login. It is no further mirror.
		if !strings.HasSuffix(address, "#login") {
			mirrors = append(mirrors, address)
		}
	}

	server := append(stringsIn(config["server"]), name)[0] // the default is the registry itself
	delete(config, "server")
	delete(config, "host")
	delete(config, additions.OwnMirrorsKey)
	// The remaining top-level keys configure that server.
	r.registryServer(file, server, config)
	r.mirrors(name, append(mirrors, server))
}

// mirrors records the servers that are tried before a registry itself.
func (r *reader) mirrors(name string, addresses []string) {
	var list []string
	for _, a := range addresses {
		list = lists.AppendNew(list, strings.TrimSuffix(withScheme(a), "/"))
	}
	// The registry itself is always tried last, so it is not a mirror there.
	for len(list) > 0 && strings.Replace(list[len(list)-1], dockerHub, "docker.io", 1) == "https://"+name {
		list = list[:len(list)-1]
	}
	if len(list) > 0 {
		r.set(registry, list, name, "mirrors")
	}
}

// registryServer adds the settings of the server at address, from its table in the hosts.toml at file.
func (r *reader) registryServer(file, address string, table map[string]any) {
	name := serverName(address)
	fromTable := settings{}
	fromTable.flatten(registry, table)
	for _, s := range fromTable {
		switch field, values := strings.ToLower(s.field()), stringsIn(s.value); {
		case isZero(s.value), field == "skip_verify" && strings.HasPrefix(address, "http://"): // no effect
		// A mirror in the cluster file can pull and resolve too, so there is nothing to record.
		case field == "capabilities" && slices.Contains(values, "pull") && slices.Contains(values, "resolve"):
		case field == "skip_verify":
			r.set(registry, true, name, "insecure")
		case field == "header.authorization" && len(values) == 1:
			r.set(registry, values[0], name, "credentials")
		case field == "ca":
			for _, ca := range values {
				r.registryCA(name, relativeTo(file, ca))
			}
		default:
			r.set(registry, s.value, append([]string{name}, s.path...)...)
		}
	}
}

// registryCA records a CA by its content, because Kubewright stores it at another path.
func (r *reader) registryCA(name, file string) {
	if content := r.file(file); content != "" {
		r.set(registry, content, name, "ca", strings.TrimPrefix(resource.DigestOf([]byte(content)), "sha256:")[:8])
	}
}

const dockerHub = "registry-1.docker.io"

func withScheme(address string) string {
	if strings.Contains(address, "://") {
		return address
	}
	return "https://" + address
}

// serverName returns the host and port of a registry's URL, as they appear in image names.
func serverName(address string) string {
	u, err := url.Parse(withScheme(address))
	switch {
	case err != nil:
		return "(invalid URL)"
	case u.Host == dockerHub:
		return "docker.io"
	}
	return u.Host
}

// basicLogin decodes the value of an Authorization header.
func basicLogin(header string) (user, password string, ok bool) {
	encoded, isBasic := strings.CutPrefix(header, "Basic ")
	login, err := base64.StdEncoding.DecodeString(encoded)
	user, password, ok = strings.Cut(string(login), ":")
	return user, password, ok && isBasic && err == nil
}
