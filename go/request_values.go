package mockdriver

import (
	"encoding/json"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// tests/go/test_request_values.py compares these tables with those of Python.
var (
	countFields = map[string]string{
		"Instance.network_interfaces": "network_interface_count",
		"Instance.attached":           "attached_count",
		"Instance.published":          "published_count",
	}
	nullStrings = map[string]string{
		"CloudSettings.default_disk_type": `""`,
		"Disk.type":                       `""`,
		"Instance.boot_disk":              `"false"`,
		"Instance.type":                   `""`,
	}
)

var switches = map[string]string{`"on"`: "true", `"yes"`: "true", `"off"`: "false", `"no"`: "false"}

// rewriteRequest gives the values in a JSON request the meaning that they have in a scenario file.
// For example, protobuf would drop "slots": null, so that becomes "no_slots": true. Invalid input is
// left for protojson to report.
func rewriteRequest(message protoreflect.MessageDescriptor, request string) string {
	var values map[string]json.RawMessage
	if json.Unmarshal([]byte(request), &values) != nil {
		return request
	}
	rewritten, changed := map[string]json.RawMessage{}, false
	for name, value := range values {
		rewritten[name] = value
		field := message.Fields().ByTextName(name)
		if field == nil {
			field = message.Fields().ByJSONName(name)
		}
		if field == nil {
			continue
		}
		compact, _ := json.Marshal(value)
		newName, text := rewriteValue(field, name, string(compact))
		conflicts := newName != name && values[newName] != nil
		if !conflicts && (newName != name || text != string(compact)) {
			delete(rewritten, name)
			rewritten[newName], changed = json.RawMessage(text), true
		}
	}
	if !changed {
		return request
	}
	text, _ := json.Marshal(rewritten)
	return string(text)
}

// rewriteValue returns the name of the field that can carry a JSON value, and what to put in it.
func rewriteValue(field protoreflect.FieldDescriptor, name, value string) (string, string) {
	qualified := strings.TrimPrefix(string(field.FullName()), controlPackage)
	clearing := field.ContainingMessage().Fields().ByName("no_" + field.Name())
	isEmpty := field.Cardinality() == protoreflect.Repeated && (value == "[]" || value == "{}")
	switch {
	case value == "null" && nullStrings[qualified] != "":
		return name, nullStrings[qualified]
	case (value == "null" || isEmpty) && clearing != nil:
		return clearing.TextName(), "true"
	case countFields[qualified] != "" && isEmpty:
		return countFields[qualified], "0"
	case countFields[qualified] != "" && json.Unmarshal([]byte(value), new(json.Number)) == nil && value != "null":
		return countFields[qualified], value
	case qualified == "Instance.boot_disk" && (value == "true" || value == "false"):
		return name, `"` + value + `"`
	case field.Kind() == protoreflect.StringKind && !field.IsList() && value == "0": // a duration
		return name, `"0"`
	case field.IsList() && strings.HasPrefix(value, `"`):
		return name, "[" + value + "]"
	case field.Kind() == protoreflect.BoolKind && switches[strings.ToLower(value)] != "":
		return name, switches[strings.ToLower(value)]
	case field.Message() != nil && !field.IsMap():
		return name, rewriteRequest(field.Message(), value)
	}
	return name, value
}
