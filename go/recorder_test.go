package mockdriver_test

import (
	"fmt"
	"reflect"
	"runtime"
	"strings"
	"testing"

	"example.com/mockdriver"
)

var threeZones = []string{"--scenario", "three-zones"}

// recorder runs a test whose outcome and output another test checks.
type recorder struct {
	testing.TB
	output          string
	failed, skipped bool
	cleanups        []func()
}

// record runs a test and its cleanups. Each gets a goroutine, which Fatal and Skip end.
func record(t testing.TB, test func(t testing.TB)) *recorder {
	inner := &recorder{TB: t}
	inner.Cleanup(func() { test(inner) })
	for len(inner.cleanups) > 0 {
		last, done := len(inner.cleanups)-1, make(chan struct{})
		step := inner.cleanups[last]
		inner.cleanups = inner.cleanups[:last]
		go func() {
			defer close(done)
			step()
		}()
		<-done
	}
	return inner
}

func (r *recorder) Cleanup(cleanup func())              { r.cleanups = append(r.cleanups, cleanup) }
func (r *recorder) Failed() bool                        { return r.failed }
func (r *recorder) Skipped() bool                       { return r.skipped }
func (r *recorder) Log(values ...any)                   { r.output += fmt.Sprintln(values...) }
func (r *recorder) Logf(format string, values ...any)   { r.Log(fmt.Sprintf(format, values...)) }
func (r *recorder) Fatalf(format string, values ...any) { r.Fatal(fmt.Sprintf(format, values...)) }

func (r *recorder) Errorf(format string, values ...any) {
	r.Logf(format, values...)
	r.failed = true
}

func (r *recorder) Fatal(values ...any) {
	r.Log(values...)
	r.failed = true
	runtime.Goexit()
}

func (r *recorder) Skip(values ...any) {
	r.Log(values...)
	r.skipped = true
	runtime.Goexit()
}

// expectFailure requires that the test failed, and that its output has these texts in this order.
func (r *recorder) expectFailure(texts ...string) {
	r.TB.Helper()
	if !r.failed {
		r.TB.Errorf("the test passed, with output:\n%s", r.output)
	}
	rest := r.output
	for _, text := range texts {
		var found bool
		if _, rest, found = strings.Cut(rest, text); !found {
			r.TB.Fatalf("%q is missing or out of order in:\n%s", text, r.output)
		}
	}
}

func (r *recorder) expectNoOutput(texts ...string) {
	r.TB.Helper()
	for _, text := range texts {
		if strings.Contains(r.output, text) {
			r.TB.Errorf("unexpected %q in:\n%s", text, r.output)
		}
	}
}

func equal[T any](t testing.TB, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func publish(t testing.TB, driver *mockdriver.Driver, volume, node string) {
	t.Helper()
	driver.Call(t, "csi.v1.Controller/ControllerPublishVolume", fmt.Sprintf(`{
		"volume_id": %q, "node_id": %q,
		"volume_capability": {"mount": {}, "access_mode": {"mode": "SINGLE_NODE_WRITER"}}}`, volume, node))
}

func control(t testing.TB, driver *mockdriver.Driver, method, request string) map[string]any {
	t.Helper()
	return driver.Call(t, "mockdriver.control.v1."+method, request)
}
