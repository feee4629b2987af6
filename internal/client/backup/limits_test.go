package backup

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

const testName = "prod-20261220T130000Z-m1"

func TestInvalidNamesAreRefused(t *testing.T) {
	key := newKey(t)
	for _, name := range []string{"", "prod-1", "../" + testName, "other/" + testName, testName + "/../x",
		testName + "\n", "." + testName} {
		info := Info{Format: Format, Name: name}
		content, err := json.Marshal(info)
		if err != nil {
			t.Fatal(err)
		}
		if _, ok := ParseInfo(name, content); ok {
			t.Errorf("metadata with the name %q is accepted", name)
		}
		if _, _, err := read(sealed(t, info, nil, fakeSnapshot(1), key), key); err == nil ||
			!strings.Contains(err.Error(), "not a valid backup name") {
			t.Errorf("opening an archive with the name %q: %v", name, err)
		}
	}
}

func TestS3ListsOnlyMetadataThatMatchesItsObject(t *testing.T) {
	objects := map[string]string{testName: testName, "prod-20261220T140000Z-m1": "../other/" + testName,
		"prod-20261220T150000Z-m1": testName}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if object, ok := strings.CutPrefix(r.URL.Path, "/bucket/"); ok && object != "" {
			w.Header().Set("Last-Modified", lastModified)
			_ = json.NewEncoder(w).Encode(Info{Format: Format, Name: objects[strings.TrimSuffix(object, InfoSuffix)]})
			return
		}
		list := ""
		for object := range objects {
			list += "<Contents><Key>" + object + InfoSuffix + "</Key></Contents>"
		}
		_, _ = fmt.Fprintf(w, "<ListBucketResult>%s</ListBucketResult>", list)
	}))
	defer server.Close()

	all, err := storeAt(t, server).List(t.Context())
	if err != nil || len(all) != 1 || all[0].Name != testName {
		t.Errorf("List returns %+v, %v", all, err)
	}
}

func TestTotalSizeOfFilesIsLimited(t *testing.T) {
	key := newKey(t)
	content := make([]byte, maxFile)
	var files []File
	for n := range maxTotal/maxFile + 1 {
		files = append(files, File{Path: fmt.Sprint("/file", n), Content: content})
	}
	_, _, err := read(sealed(t, Info{Format: Format, Name: testName}, files, fakeSnapshot(1), key), key)
	if err == nil || !strings.Contains(err.Error(), "exceed 64 MiB in total") {
		t.Errorf("Open returns %v", err)
	}
}
