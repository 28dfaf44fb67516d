// Command registrar stands in for node-driver-registrar in Kubernetes' csimock tests, because the
// release that their manifests name is not available as a Go module. It waits for the driver
// without a timeout, and its liveness probe always succeeds.
package main

import (
	"context"
	"flag"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	api "k8s.io/kubelet/pkg/apis/pluginregistration/v1"
)

type plugin struct {
	api.UnimplementedRegistrationServer
	name, socket string
}

func (p plugin) GetInfo(context.Context, *api.InfoRequest) (*api.PluginInfo, error) {
	return &api.PluginInfo{Type: api.CSIPlugin, Name: p.name, Endpoint: p.socket, SupportedVersions: []string{"1.0.0"}}, nil
}

func (plugin) NotifyRegistrationStatus(_ context.Context, status *api.RegistrationStatus) (*api.RegistrationStatusResponse, error) {
	if !status.PluginRegistered {
		log.Fatal(status.Error)
	}
	return &api.RegistrationStatusResponse{}, nil
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	flag.Int("v", 0, "ignored")
	flag.Duration("timeout", 0, "ignored")
	driver := flag.String("csi-address", "", "the CSI socket")
	advertised := flag.String("kubelet-registration-path", "", "the CSI socket, as the kubelet sees it")
	health := flag.String("http-endpoint", "", "the address of the liveness probe")
	flag.Parse()
	go http.ListenAndServe(*health, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))

	for _, err := os.Stat(*driver); err != nil; _, err = os.Stat(*driver) {
		time.Sleep(200 * time.Millisecond)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	connection := must(grpc.NewClient("unix://"+*driver, grpc.WithTransportCredentials(insecure.NewCredentials())))
	info := must(csi.NewIdentityClient(connection).GetPluginInfo(ctx, &csi.GetPluginInfoRequest{}, grpc.WaitForReady(true)))

	path := "/registration/" + info.Name + "-reg.sock"
	os.Remove(path)
	server := grpc.NewServer()
	api.RegisterRegistrationServer(server, plugin{name: info.Name, socket: *advertised})
	go server.Serve(must(net.Listen("unix", path)))
	<-ctx.Done()
	server.Stop()
}
