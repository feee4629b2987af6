package support

import (
	"bytes"
	"encoding/json"

	"github.com/kubewright/kubewright/internal/engine/journal"
)

// runsKept is the number of recent runs to include in a support bundle.
const runsKept = 5

// AddRuns adds the most recent runs on a cluster from the run records in dir.
func (a *Archive) AddRuns(dir, cluster string) error {
	ids, err := journal.Runs(dir)
	if err != nil {
		return err
	}

	kept := 0
	for _, id := range ids {
		if kept == runsKept {
			break
		}
		events, err := journal.ReadRun(dir, id)
		if err != nil || !journal.MakeReport(events).IsOn(cluster) {
			// The record is unreadable, or of another cluster.
			continue
		}

		var lines bytes.Buffer
		encoder := json.NewEncoder(&lines)
		for _, event := range events {
			if err := encoder.Encode(event); err != nil {
				return err
			}
		}
		a.add("runs/"+id+".jsonl", lines.Bytes())
		kept++
	}
	return nil
}
