package application

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

const shopChart = "apiVersion: v2\nname: shop\nversion: 1.2.3\n"

func loadChart(c v1alpha1.Chart, resolve func(string) string) Chart {
	return Load(&v1alpha1.Cluster{Charts: []v1alpha1.Chart{c}}, resolve, nil, nil).Charts[0]
}

// packed returns the archive of the chart in the directory shop.
func packed(t *testing.T, resolve func(string) string) []byte {
	t.Helper()
	c := loadChart(v1alpha1.Chart{Chart: "shop"}, resolve)
	if c.Err != nil {
		t.Fatal(c.Err)
	}
	return c.Archive
}

func namesIn(t *testing.T, archive []byte) string {
	t.Helper()
	zip, err := gzip.NewReader(bytes.NewReader(archive))
	if err != nil {
		t.Fatal(err)
	}

	var names []string
	for files := tar.NewReader(zip); ; {
		header, err := files.Next()
		if errors.Is(err, io.EOF) {
			return strings.Join(names, " ")
		} else if err != nil {
			t.Fatal(err)
		}
		names = append(names, strings.TrimPrefix(header.Name, "chart/"))
	}
}

func TestPack(t *testing.T) {
	files := tree{"shop": "-> real", "real/Chart.yaml": shopChart, "real/templates/a.yaml": "a",
		"real/.helmignore":      "\ufeff# comment\r\n*.bak\r\nci/\n/top\nfiles/*.md\noutside\n",
		"real/templates/.a.swp": "", "real/templates/a.bak": "", "real/ci/x": "", "real/files/ci": "", "real/top": "",
		"real/files/top": "-> ../templates/a.yaml", "real/files/a.md": "", "real/a.md": "", "real/outside": "-> ..",
		"real/.git/HEAD": ""}
	archive := packed(t, files.write(t))
	const want = ".helmignore Chart.yaml a.md files/ci files/top templates/a.yaml"
	if got := namesIn(t, archive); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if info, err := InspectChart(archive); err != nil || info != (ChartInfo{"shop", "1.2.3", ""}) {
		t.Errorf("InspectChart() = %v, %v; want shop 1.2.3", info, err)
	}

	elsewhere := files.write(t)
	old := time.Unix(1e9, 0)
	changed := elsewhere("real/a.md")
	if err := errors.Join(os.Chtimes(changed, old, old), os.Chmod(changed, 0o700)); err != nil {
		t.Fatal(err)
	}

	if !bytes.Equal(archive, packed(t, elsewhere)) {
		t.Error("the archive depends on the directory, or on a file's time or mode")
	}
	if !bytes.Equal(archive, packed(t, tree{"shop": string(archive)}.write(t))) {
		t.Error("loading an archive changes it")
	}
}

func TestChartErrors(t *testing.T) {
	archive := string(packed(t, tree{"shop/Chart.yaml": "name: db\nversion: 1.0.0"}.write(t)))
	const needsDB = shopChart + "dependencies: [{name: db, alias: other, version: 1.x}]"
	for _, c := range []struct {
		files tree
		want  string
	}{
		{tree{"shop/Chart.yaml": needsDB, "shop/charts/x.tgz": archive, "shop/charts/_old.tgz": ""}, "<nil>"},
		{tree{"shop/Chart.yaml": needsDB, "shop/charts/x/Chart.yaml": "name: db\nversion: 1"}, "<nil>"},
		{tree{"shop/Chart.yaml": needsDB}, `shop: the dependency "db" is missing from charts/; run "helm dependency`},
		{tree{"shop/Chart.yaml": needsDB, "shop/charts/x.tgz": archive, "shop/.helmignore": "*.tgz"},
			"shop: the dependency"},
		{tree{"shop/Chart.yaml": shopChart, "shop/requirements.yaml": "dependencies: [{name: db}]"},
			"shop: the dependency"},
		{tree{"shop/Chart.yaml": needsDB, "shop/charts/x.tgz": "<html>"}, "shop: charts/x.tgz: not a chart archive"},
		{tree{"shop/Chart.yaml": shopChart, "shop/values.yaml": "\ufeffa: 1\na: 2"}, "<nil>"},
		{tree{"shop/Chart.yaml": shopChart, "shop/values.yaml": "a: [1"}, "shop: values.yaml is not a valid YAML map"},
		{tree{"shop/Chart.yaml": shopChart, "shop/charts/x/Chart.yaml": shopChart, "shop/charts/x/values.yaml": "[1]"},
			"shop: charts/x/values.yaml is not"},
		{tree{"shop/Chart.yaml": shopChart, "shop/charts/x/Chart.yaml": shopChart + "type: library",
			"shop/charts/x/values.yaml": ""}, "<nil>"},
		{tree{"shop/Chart.yaml": shopChart + "type: library"}, `shop: Chart.yaml has the type "library"`},
		{nil, "shop: no such file or directory"},
		{tree{"shop/a.yaml": ""}, "shop: the directory has no Chart.yaml"},
		{tree{"shop/Chart.yaml": "name: shop"}, "shop: Chart.yaml needs a name and a version"},
		{tree{"shop/Chart.yaml": "a: 1\nb: c: d"}, "shop: Chart.yaml is invalid"},
		{tree{"shop/Chart.yaml": shopChart, "shop/.helmignore": "*.yaml"},
			"shop/.helmignore: a pattern excludes Chart.yaml"},
		{tree{"shop/Chart.yaml": shopChart, "shop/.helmignore": "!README.md"}, "shop/.helmignore: a pattern excludes"},
		{tree{"shop/Chart.yaml": shopChart, "shop/.helmignore": "a\n**/b"}, "shop/.helmignore:2: invalid pattern"},
		{tree{"shop/Chart.yaml": shopChart, "shop/key": "-> ../key", "key": ""},
			"shop/key: the symbolic link leads out"},
		{tree{"shop/Chart.yaml": shopChart, "shop/up": "-> .."}, "shop/up: the symbolic link leads out"},
		{tree{"shop": "<html>"}, "shop: not a chart archive"},
		{tree{"shop": archive[:len(archive)-4]}, "shop: cannot read the archive"},
	} {
		got := loadChart(v1alpha1.Chart{Chart: "shop"}, c.files.write(t))
		if !strings.HasPrefix(fmt.Sprint(got.Err), c.want) || (got.Err == nil) == (got.Archive == nil) {
			t.Errorf("got %d bytes and %v, want %s", len(got.Archive), got.Err, c.want)
		}
	}

	small := archiveReader{remaining: 1000}
	if _, err := small.metadataFiles([]byte(archive)); !strings.Contains(fmt.Sprint(err), "larger than the limit") {
		t.Errorf("an archive above the limit: %v", err)
	}
}

func TestMergedValues(t *testing.T) {
	remote := v1alpha1.Chart{Chart: "oci://registry.example/shop", ValuesFiles: []string{"a", "empty", "b"},
		Values: map[string]any{"image": map[string]any{"tag": "3"}, "gone": nil}}
	files := tree{"empty": "# nothing", "b": "list: [3]\nimage: {pull: yes}\nscalar: {a: 1}\n---\nmap: 0",
		"a": "image: {name: shop, tag: 1}\nlist: [1, 2]\ngone: {a: 1}\nprobe: null\nscalar: 1\nmap: {a: 1}"}
	const want = `{"gone":null,"image":{"name":"shop","pull":true,"tag":"3"},"list":[3],"map":0,"probe":null,` +
		`"scalar":{"a":1}}`
	if c := loadChart(remote, files.write(t)); string(c.MergedValues) != want || c.Err != nil || c.Archive != nil {
		t.Errorf("merging %q and inline values = %s, %v; want %s and no archive",
			remote.ValuesFiles, c.MergedValues, c.Err, want)
	}

	for content, want := range map[string]string{"\ntiger": "b:2: expected a map", "-> gone": "b: no such file"} {
		files["b"] = content
		if c := loadChart(remote, files.write(t)); !strings.HasPrefix(fmt.Sprint(c.Err), want) {
			t.Errorf("got %v, want %s", c.Err, want)
		}
	}

	if c := loadChart(v1alpha1.Chart{Chart: remote.Chart}, nil); string(c.MergedValues) != "{}" {
		t.Errorf("without values: %s", c.MergedValues)
	}
}

func FuzzInspectChart(f *testing.F) {
	var seed bytes.Buffer
	files := tar.NewWriter(&seed)
	if err := files.WriteHeader(&tar.Header{Name: "a/Chart.yaml", Size: int64(len(shopChart))}); err != nil {
		f.Fatal(err)
	}
	if _, err := io.WriteString(files, shopChart); errors.Join(err, files.Close()) != nil {
		f.Fatal("cannot write the seed")
	}

	f.Add(seed.Bytes())
	f.Fuzz(func(t *testing.T, content []byte) {
		var archive bytes.Buffer
		zip := gzip.NewWriter(&archive)
		if _, err := zip.Write(content); errors.Join(err, zip.Close()) != nil {
			t.Fatal("cannot compress the input")
		}
		if info, err := InspectChart(archive.Bytes()); err == nil && (info.Name == "" || info.Version == "") {
			t.Errorf("accepted %v", info)
		}
	})
}
