package ssh

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
)

// otherKeywords holds patterns for the ssh_config(5) keywords that are ignored: those for sessions, forwarding and
// algorithms.
const otherKeywords = `
addkeystoagent addressfamily applemultipath batchmode canonicalizepermittedcnames casignaturealgorithms
challengeresponseauthentication channeltimeout checkhostip cipher ciphers clearallforwardings compression
compressionlevel connectionattempts connecttimeout controlmaster controlpath controlpersist dynamicforward
enableescapecommandline enablesshkeysign escapechar exitonforwardfailure fingerprinthash forkafterauthentication
forwardagent forwardx11 forwardx11timeout forwardx11trusted gatewayports gssapi* hostbased* hostkeyalgorithms ipqos
kbdinteractive* keepalive kexalgorithms localcommand localforward loglevel logverbose macs
nohostauthenticationforlocalhost numberofpasswordprompts obscurekeystroketiming passwordauthentication
permitlocalcommand permitremoteopen preferredauthentications protocol pubkeyaccepted* pubkeyauthentication
rekeylimit remotecommand remoteforward requesttty requiredrsasize rhosts* rsaauthentication securitykeyprovider
sendenv serveralivecountmax serveraliveinterval sessiontype setenv stdinnull streamlocalbind* syslogfacility
tcpkeepalive tunnel tunneldevice updatehostkeys usekeychain useprivilegedport useroaming verifyhostkeydns
versionaddendum visualhostkey warnweakcrypto xauthlocation`

// unsupportedKeywords lists keywords that would change how a host is reached or verified. The user is notified when one
// applies.
const unsupportedKeywords = "bindaddress bindinterface knownhostscommand pkcs11provider proxyusefdpass refuseconnection"

var errUnknownKeyword = errors.New("unknown keyword")

// checkOption validates a lower-case keyword and its arguments. It normalizes the spelling of enumerated values in
// place.
func checkOption(keyword string, args []string) error {
	// checkChoice accepts yes, no, their synonyms true and false, and the given other values.
	checkChoice := func(others ...string) error {
		args[0] = strings.NewReplacer("true", "yes", "false", "no").Replace(strings.ToLower(args[0]))
		if all := append(others, "yes", "no"); !slices.Contains(all, args[0]) {
			return fmt.Errorf("expected one of %s", strings.Join(all, ", "))
		}
		return nil
	}

	var err error
	switch keyword {
	case "host", "match", "include", "userknownhostsfile", "globalknownhostsfile", "canonicaldomains", "proxycommand":
		return nil // any number of values
	case "hostname", "user", "hostkeyalias", "identityfile", "certificatefile", "identityagent", "revokedhostkeys",
		"proxyjump", "ignoreunknown", "tag":
		// Any single value is valid; the number of values is checked below.
	case "identitiesonly", "hashknownhosts", "canonicalizefallbacklocal":
		err = checkChoice()
	case "stricthostkeychecking":
		err = checkChoice("ask", "accept-new", "off")
	case "canonicalizehostname":
		err = checkChoice("always")
	case "canonicalizemaxdots":
		if _, err := strconv.Atoi(args[0]); err != nil {
			return errors.New("expected a number")
		}
	case "port":
		n, err := net.LookupPort("tcp", args[0])
		if err != nil || n == 0 {
			return errors.New("expected a port from 1 to 65535")
		}
		args[0] = strconv.Itoa(n)
	default:
		if !matchesAny(strings.Fields(otherKeywords+" "+unsupportedKeywords), keyword) {
			return errUnknownKeyword
		}
		return nil // the option is never applied, so its values do not matter
	}

	if len(args) > 1 {
		return errors.New("expected one value")
	}
	return err
}
