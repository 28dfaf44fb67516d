package sidecar

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"k8s.io/klog/v2"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
	ctrllog "sigs.k8s.io/controller-runtime/pkg/log"
)

// timeout bounds every wait. It is long so that the tests pass on a busy machine.
const timeout = time.Minute

// Without a logger, controller-runtime prints a stack trace after 30 seconds.
func init() { ctrllog.SetLogger(klog.Background()) }

// cluster is a private kube-apiserver and etcd. It has no controllers, scheduler or kubelets.
type cluster struct {
	client.Client
	kubeconfig string
}

// startCluster starts a cluster with the CRDs in the given directories. It stops when the test ends.
func startCluster(t testing.TB, crdDirectories ...string) *cluster {
	t.Helper()
	env := &envtest.Environment{
		UseExistingCluster: new(false), // overrides USE_EXISTING_CLUSTER
		ControlPlane: envtest.ControlPlane{
			APIServer: &envtest.APIServer{Path: wrapAsset(t, "kube-apiserver")},
			Etcd:      &envtest.Etcd{Path: wrapAsset(t, "etcd")},
		},
		CRDDirectoryPaths:        crdDirectories,
		CRDInstallOptions:        envtest.CRDInstallOptions{MaxTime: timeout},
		ErrorIfCRDPathMissing:    true,
		ControlPlaneStartTimeout: timeout,
		ControlPlaneStopTimeout:  timeout,
	}
	// No controller would remove the finalizers that this plugin adds to PVs and PVCs.
	env.ControlPlane.APIServer.Configure().Append("disable-admission-plugins", "StorageObjectInUseProtection")
	config, err := env.Start()
	check(t, err)
	t.Cleanup(func() { check(t, env.Stop()) })

	c := &cluster{kubeconfig: filepath.Join(t.TempDir(), "kubeconfig")}
	check(t, os.WriteFile(c.kubeconfig, env.KubeConfig, 0o600))
	c.Client, err = client.New(config, client.Options{})
	check(t, err)
	return c
}

// wrapAsset returns a script that runs a program from KUBEBUILDER_ASSETS until the test binary
// exits. envtest gives each program its own process group, so it would otherwise survive Ctrl-C,
// a test timeout, or a kill by `mockdriver explore`.
func wrapAsset(t testing.TB, name string) string {
	t.Helper()
	if _, err := exec.LookPath(os.Getenv("KUBEBUILDER_ASSETS") + "/" + name); err != nil {
		t.Fatalf("run `make test`, or set KUBEBUILDER_ASSETS to a directory with %s: %v", name, err)
	}
	_, err := exec.LookPath("setpriv") // from util-linux
	check(t, err)
	script := fmt.Sprintf(`#!/bin/sh
exec setpriv --pdeathsig KILL "$KUBEBUILDER_ASSETS/%s" "$@"
`, name)
	path := filepath.Join(t.TempDir(), name)
	check(t, os.WriteFile(path, []byte(script), 0o700))
	return path
}

// startSidecar runs a sidecar until the test ends, and prints its log if the test fails.
func (c *cluster) startSidecar(t testing.TB, program string, flags ...string) {
	t.Helper()
	cmd := exec.Command(program, append(flags, "--kubeconfig="+c.kubeconfig)...)
	// Some sidecars prefer KUBECONFIG to the flag, and it may name a real cluster.
	cmd.Env = append(os.Environ(), "KUBECONFIG="+c.kubeconfig)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	var log bytes.Buffer
	cmd.Stdout, cmd.Stderr = &log, &log
	check(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // It may have exited already.
		err := cmd.Wait()
		if t.Failed() {
			t.Logf("log of %s (%v):\n%s", program, err, &log)
		}
	})
}

// create creates objects in order.
func (c *cluster) create(t testing.TB, objects ...client.Object) {
	t.Helper()
	for _, object := range objects {
		check(t, c.Create(context.Background(), object))
	}
}

// waitFor rereads an object until it exists and the condition holds.
func (c *cluster) waitFor(t testing.TB, object client.Object, condition func() bool) {
	t.Helper()
	c.poll(t, object, func(exists bool) bool { return exists && condition() })
}

// waitForDeletion waits until an object is gone, which requires the removal of its finalizers.
func (c *cluster) waitForDeletion(t testing.TB, object client.Object) {
	t.Helper()
	c.poll(t, object, func(exists bool) bool { return !exists })
}

func (c *cluster) poll(t testing.TB, object client.Object, done func(exists bool) bool) {
	t.Helper()
	for start := time.Now(); time.Since(start) < timeout; time.Sleep(20 * time.Millisecond) {
		err := c.Get(context.Background(), client.ObjectKeyFromObject(object), object)
		check(t, client.IgnoreNotFound(err))
		if done(err == nil) {
			return
		}
	}
	t.Fatalf("timed out after %v; last state: %v", timeout, object)
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
