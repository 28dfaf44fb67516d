// Command hollownode runs the kubelet's own code with an in-memory container runtime: no container
// is started, but volumes, CSI plugin registration, CSINode updates and pod status are the
// kubelet's real work.
//
// Kubernetes has had no hollow kubelet of its own since 1.38, which dropped kubemark.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.opentelemetry.io/otel/trace/noop"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/record"
	internalapi "k8s.io/cri-api/pkg/apis"
	remote "k8s.io/cri-client/pkg"
	fakecri "k8s.io/cri-client/pkg/fake"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/cmd/kubelet/app"
	kubeletoptions "k8s.io/kubernetes/cmd/kubelet/app/options"
	"k8s.io/kubernetes/pkg/kubelet"
	fakecadvisor "k8s.io/kubernetes/pkg/kubelet/cadvisor/testing"
	"k8s.io/kubernetes/pkg/kubelet/cm"
	fakecontainer "k8s.io/kubernetes/pkg/kubelet/container/testing"
	kubeletutil "k8s.io/kubernetes/pkg/kubelet/util"
	"k8s.io/kubernetes/pkg/util/oom"
	"k8s.io/kubernetes/pkg/volume/configmap"
	"k8s.io/kubernetes/pkg/volume/csi"
	"k8s.io/kubernetes/pkg/volume/emptydir"
	"k8s.io/kubernetes/pkg/volume/projected"
	"k8s.io/kubernetes/pkg/volume/secret"
	"k8s.io/kubernetes/pkg/volume/util/hostutil"
	"k8s.io/kubernetes/pkg/volume/util/subpath"
	"k8s.io/mount-utils"
)

// options are the command line.
type options struct {
	name, kubeconfig, root, labels string
	statusPeriod                   time.Duration
}

func main() {
	var o options
	klog.InitFlags(nil)
	flag.StringVar(&o.name, "name", "", "node name")
	flag.StringVar(&o.kubeconfig, "kubeconfig", "", "kubeconfig file")
	flag.StringVar(&o.root, "root-dir", "", "kubelet root folder; sockets are watched in its plugins_registry")
	flag.StringVar(&o.labels, "labels", "", "node labels, k=v,k=v")
	flag.Func("feature-gates", "feature gates, Name=true,Name=false", utilfeature.DefaultMutableFeatureGate.Set)
	// Attaching and detaching wait for status reports. A real kubelet sends one in 10 s.
	flag.DurationVar(&o.statusPeriod, "status-period", time.Second, "how often node status is sent")
	flag.Parse()
	if err := run(context.Background(), o); err != nil {
		fmt.Fprintln(os.Stderr, "hollownode:", err)
		os.Exit(1)
	}
}

// run returns only if the kubelet cannot be started.
func run(ctx context.Context, o options) error {
	if o.name == "" || o.root == "" {
		return errors.New("-name and -root-dir are needed")
	}
	root, err := filepath.Abs(o.root)
	if err != nil {
		return err
	}
	o.root = root
	client, heartbeat, err := clients(o.kubeconfig)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(staticPods(o.root), 0o750); err != nil {
		return err
	}
	runtime, images, err := containerRuntime(ctx, o.root)
	if err != nil {
		return err
	}
	server, err := settings(o)
	if err != nil {
		return err
	}
	if err := app.RunKubelet(ctx, server, surroundings(o, client, heartbeat, runtime, images)); err != nil {
		return err
	}
	select {}
}

// clients returns one for the kubelet's work and one for its status reports, which must not wait
// for the other's quota.
func clients(kubeconfig string) (client, heartbeat *kubernetes.Clientset, err error) {
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	if err != nil {
		return nil, nil, err
	}
	config.UserAgent, config.QPS, config.Burst = "hollownode", 50, 100
	if client, err = kubernetes.NewForConfig(config); err != nil {
		return nil, nil, err
	}
	beat := *config
	beat.QPS, beat.Timeout = -1, 10*time.Second
	heartbeat, err = kubernetes.NewForConfig(&beat)
	return client, heartbeat, err
}

// containerRuntime starts the runtime that lives in memory; the kubelet reaches it over a socket.
func containerRuntime(ctx context.Context, root string) (internalapi.RuntimeService, internalapi.ImageManagerService, error) {
	socket := "unix://" + filepath.Join(root, "cri.sock")
	fake := fakecri.NewFakeRemoteRuntime()
	if err := fake.Start(socket); err != nil {
		return nil, nil, err
	}
	runtime, err := remote.NewRemoteRuntimeServiceBuilder().
		WithEndpoint(socket).WithConnectionTimeout(15 * time.Second).Build(ctx)
	return runtime, fake.ImageService, err
}

// settings returns the kubelet's defaults, changed so that it needs no port and no cgroup.
func settings(o options) (*kubeletoptions.KubeletServer, error) {
	s, err := kubeletoptions.NewKubeletServer()
	if err != nil {
		return nil, err
	}
	s.HostnameOverride, s.RootDirectory = o.name, o.root
	s.NodeLabels = map[string]string{}
	for _, label := range strings.Split(o.labels, ",") {
		if key, value, ok := strings.Cut(label, "="); ok {
			s.NodeLabels[key] = value
		}
	}
	s.StaticPodPath, s.PodLogsDir = staticPods(o.root), filepath.Join(o.root, "pod-logs")
	s.EnableServer, s.ReadOnlyPort = false, 0
	s.CgroupsPerQOS = false
	s.MaxOpenFiles = 1024
	s.SyncFrequency.Duration = 10 * time.Second
	s.NodeStatusUpdateFrequency.Duration = o.statusPeriod
	return s, nil
}

// surroundings returns what the kubelet works with: a real API server and a make-believe machine.
func surroundings(o options, client, heartbeat *kubernetes.Clientset, runtime internalapi.RuntimeService, images internalapi.ImageManagerService) *kubelet.Dependencies {
	var d kubelet.Dependencies
	d.KubeClient, d.HeartbeatClient = client, heartbeat
	d.RemoteRuntimeService, d.RemoteImageService = runtime, images
	d.VolumePlugins = slices.Concat(csi.ProbeVolumePlugins(), emptydir.ProbeVolumePlugins(),
		projected.ProbeVolumePlugins(), configmap.ProbeVolumePlugins(), secret.ProbeVolumePlugins())

	d.CAdvisorInterface, d.ContainerManager = &fakecadvisor.Fake{NodeName: o.name}, cm.NewStubContainerManager()
	d.OSInterface, d.OOMAdjuster = &fakecontainer.FakeOS{}, oom.NewFakeOOMAdjuster()
	d.Mounter, d.Subpather, d.HostUtil = mount.NewFakeMounter(nil), &subpath.FakeSubpath{}, hostutil.NewFakeHostUtil(nil)

	d.TracerProvider = noop.NewTracerProvider()
	d.PodStartupLatencyTracker = kubeletutil.NewPodStartupLatencyTracker()
	d.NodeStartupLatencyTracker = kubeletutil.NewNodeStartupLatencyTracker(klog.Background())
	// A kubelet that records events also watches the kernel's log, and does not start without.
	if canRead("/dev/kmsg") {
		d.EventClient = heartbeat.CoreV1()
	} else {
		d.Recorder = &record.FakeRecorder{}
	}
	return &d
}

func staticPods(root string) string {
	return filepath.Join(root, "static-pods")
}

func canRead(path string) bool {
	file, err := os.Open(path)
	if err != nil {
		return false
	}
	file.Close()
	return true
}
