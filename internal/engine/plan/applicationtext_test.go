package plan

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
)

func TestManyObjectsAreSummarized(t *testing.T) {
	r := ResourceChange{Resource: resource.ID{Kind: "manifest", Name: "web"}, Action: Update}
	for i := range 200 {
		r.Changes = append(r.Changes,
			resource.Change{What: fmt.Sprint("ConfigMap c", i), Old: "absent", New: "present", Action: resource.Create})
	}
	r.Changes = append(r.Changes, resource.Change{What: "Service old", Old: "present", New: "absent",
		Action: resource.Delete})
	step := Step{StepID: StepID{"m1", "manifest web"}, Application: "web"}
	p := &Plan{Hosts: []string{"m1"}, Steps: []StepChange{{Step: step, Changes: []ResourceChange{r}}}}
	for lines, objects := range map[int]int{12: maxApplicationChanges, 0: 200} {
		var out strings.Builder
		if err := p.Text(&out, TextOptions{Lines: lines}); err != nil {
			t.Fatal(err)
		}
		text := out.String()
		if strings.Count(text, "ConfigMap c") != objects || strings.Contains(text, "190 more changes") != (lines > 0) {
			t.Errorf("want %d objects in:\n%s", objects, text)
		}
		for _, want := range []string{"Service old: present → absent", "manifest web: deletes Service old",
			"200 to create, 0 to change, 1 to remove"} {
			if !strings.Contains(text, want) {
				t.Errorf("want %q in:\n%s", want, text)
			}
		}
	}
}
