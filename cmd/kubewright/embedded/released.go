//go:build embedagent && !quick

package embedded

import _ "embed"

//go:embed agent.bin
var agent string
