// Command upstreammock serves the mock CSI driver from Kubernetes' e2e tests, with KEP-6011
// enabled. It lets a test run the node-info sidecar against a driver other than mockdriver.
package main

import (
	"context"
	"flag"
	"log"
	"net"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc"
	registration "k8s.io/kubelet/pkg/apis/pluginregistration/v1"
	"k8s.io/kubernetes/test/e2e/storage/drivers/csi-test/mock/service"
)

// registrar replaces node-driver-registrar.
type registrar struct {
	registration.UnimplementedRegistrationServer
	name, endpoint string
}

func (r *registrar) GetInfo(context.Context, *registration.InfoRequest) (*registration.PluginInfo, error) {
	return &registration.PluginInfo{
		Type: registration.CSIPlugin, Name: r.name, Endpoint: r.endpoint, SupportedVersions: []string{"1.0.0"},
	}, nil
}

func (r *registrar) NotifyRegistrationStatus(_ context.Context, status *registration.RegistrationStatus) (*registration.RegistrationStatusResponse, error) {
	log.Println("registration status:", status)
	return &registration.RegistrationStatusResponse{}, nil
}

func main() {
	name := flag.String("name", service.Name, "driver name, which is also the node id")
	socket := flag.String("socket", "", "socket to create, in the kubelet's plugins_registry")
	limit := flag.Int64("attach-limit", 0, "maximum number of attached volumes")
	flag.Parse()

	driver := service.New(service.Config{
		DriverName: *name, AttachLimit: *limit, EnableTopology: true, NodeInfoFromController: true,
	})
	server := grpc.NewServer()
	csi.RegisterIdentityServer(server, driver)
	csi.RegisterControllerServer(server, driver)
	csi.RegisterNodeServer(server, driver)
	registration.RegisterRegistrationServer(server, &registrar{name: *name, endpoint: *socket})

	listener, err := net.Listen("unix", *socket)
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(server.Serve(listener))
}
