package mockdriver

import (
	"context"
	"fmt"
	"io"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// suiteT is the testing.TB that RunTests passes to its setUp, because Go gives TestMain none.
type suiteT struct {
	testing.TB // nil; it provides the interface's unexported method

	failed, skipped atomic.Bool

	mutex    sync.Mutex
	cleanups []func()
	cancels  []context.CancelFunc
	inputs   []string // the scenario files; see reportInputs
}

// run calls step in a new goroutine, which FailNow and SkipNow end.
func (*suiteT) run(step func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		step()
	}()
	<-done
}

// cleanUp cancels the contexts and then runs the cleanups in reverse order, as testing.T does.
func (t *suiteT) cleanUp() {
	for {
		t.mutex.Lock()
		for _, cancel := range t.cancels {
			cancel()
		}
		last := len(t.cleanups) - 1
		if last < 0 {
			t.mutex.Unlock()
			return
		}
		cleanup := t.cleanups[last]
		t.cleanups = t.cleanups[:last]
		t.mutex.Unlock()
		t.run(cleanup)
	}
}

func (t *suiteT) addInput(path string) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	t.inputs = append(t.inputs, absolute(path))
}

func (t *suiteT) Cleanup(cleanup func()) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	t.cleanups = append(t.cleanups, cleanup)
}

func (t *suiteT) Context() context.Context {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	ctx, cancel := context.WithCancel(context.Background())
	t.cancels = append(t.cancels, cancel)
	return ctx
}

func (t *suiteT) TempDir() string {
	program, err := findProgram()
	check(t, err)
	directory, err := newPrivateDirectory(program)
	check(t, err)
	t.Cleanup(directory.remove)
	return directory.path
}

func (t *suiteT) Setenv(name, value string) {
	if earlier, found := os.LookupEnv(name); found {
		t.Cleanup(func() { os.Setenv(name, earlier) })
	} else {
		t.Cleanup(func() { os.Unsetenv(name) })
	}
	check(t, os.Setenv(name, value))
}

func (t *suiteT) Chdir(directory string) {
	earlier, err := os.Getwd()
	check(t, err)
	check(t, os.Chdir(directory))
	t.Cleanup(func() { check(t, os.Chdir(earlier)) })
}

func (t *suiteT) Log(values ...any) {
	fmt.Fprintln(t.Output(), "TestMain:", strings.TrimRight(fmt.Sprintln(values...), "\n"))
}

func (*suiteT) Helper()                               {}
func (*suiteT) Name() string                          { return "" }
func (*suiteT) Output() io.Writer                     { return os.Stderr }
func (t *suiteT) ArtifactDir() string                 { return t.TempDir() }
func (t *suiteT) Attr(key, value string)              { t.Log(key, value) }
func (t *suiteT) Logf(format string, values ...any)   { t.Log(fmt.Sprintf(format, values...)) }
func (t *suiteT) Fail()                               { t.failed.Store(true) }
func (t *suiteT) Failed() bool                        { return t.failed.Load() }
func (t *suiteT) FailNow()                            { t.Fail(); runtime.Goexit() }
func (t *suiteT) Error(values ...any)                 { t.Log(values...); t.Fail() }
func (t *suiteT) Errorf(format string, values ...any) { t.Logf(format, values...); t.Fail() }
func (t *suiteT) Fatal(values ...any)                 { t.Log(values...); t.FailNow() }
func (t *suiteT) Fatalf(format string, values ...any) { t.Logf(format, values...); t.FailNow() }
func (t *suiteT) Skipped() bool                       { return t.skipped.Load() }
func (t *suiteT) SkipNow()                            { t.skipped.Store(true); runtime.Goexit() }
func (t *suiteT) Skip(values ...any)                  { t.Log(values...); t.SkipNow() }
func (t *suiteT) Skipf(format string, values ...any)  { t.Logf(format, values...); t.SkipNow() }
