//go:build embedagent && quick

package embedded

import _ "embed"

//go:embed agent-quick.bin
var agent string
