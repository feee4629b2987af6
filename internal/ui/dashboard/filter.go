package dashboard

import "reflect"

// filterText replaces every string that a pointer leads to with the filter's result, so that a new field of a view
// cannot bypass the filter. It follows exported fields, slices and pointers, and skips named string types such as tone.
// A view must therefore hold no maps, and share no slices with a snapshot.
func filterText(pointer any, filter func(string) string) {
	f := textFilter{filter: filter, results: map[string]string{}}
	f.visit(reflect.ValueOf(pointer))
}

type textFilter struct {
	filter func(string) string
	// results saves work, because thousands of hosts share most of their text.
	results map[string]string
}

func (f textFilter) visit(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		f.visit(v.Elem())
	case reflect.Slice:
		for i := range v.Len() {
			f.visit(v.Index(i))
		}
	case reflect.Struct:
		for _, field := range v.Fields() {
			if field.CanSet() {
				f.visit(field)
			}
		}
	case reflect.String:
		if v.Type() == reflect.TypeFor[string]() {
			v.SetString(f.apply(v.String()))
		}
	}
}

func (f textFilter) apply(text string) string {
	result, known := f.results[text]
	if !known {
		result = f.filter(text)
		f.results[text] = result
	}
	return result
}
