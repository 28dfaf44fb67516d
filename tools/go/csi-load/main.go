// csi-load sends a fixed number of operations to a CSI driver on a Unix socket, and prints the
// elapsed time and the latency as JSON. Nodes must be named i-1 to i-N.
//
//	csi-load -workload lookups -callers 16 -operations 10000 -nodes 5000 SOCKET
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

const runTimeout = 2 * time.Minute

type operation func(ctx context.Context, client csi.ControllerClient, number int64, node string) error

var workloads = map[string]operation{"lookups": lookup, "cycle": cycle}

var capability = &csi.VolumeCapability{
	AccessType: &csi.VolumeCapability_Mount{Mount: &csi.VolumeCapability_MountVolume{}},
	AccessMode: &csi.VolumeCapability_AccessMode{
		Mode: csi.VolumeCapability_AccessMode_SINGLE_NODE_WRITER,
	},
}

func lookup(ctx context.Context, client csi.ControllerClient, _ int64, node string) error {
	_, err := client.ControllerGetNodeInfo(ctx, &csi.ControllerGetNodeInfoRequest{NodeId: node})
	return err
}

func cycle(ctx context.Context, client csi.ControllerClient, number int64, node string) error {
	created, err := client.CreateVolume(ctx, &csi.CreateVolumeRequest{
		Name:               fmt.Sprintf("pvc-%d-%d", os.Getpid(), number),
		VolumeCapabilities: []*csi.VolumeCapability{capability},
	})
	if err != nil {
		return err
	}
	id := created.GetVolume().GetVolumeId()
	if _, err := client.ControllerPublishVolume(ctx, &csi.ControllerPublishVolumeRequest{
		VolumeId: id, NodeId: node, VolumeCapability: capability,
	}); err != nil {
		return err
	}
	if _, err := client.ControllerUnpublishVolume(ctx, &csi.ControllerUnpublishVolumeRequest{
		VolumeId: id, NodeId: node,
	}); err != nil {
		return err
	}
	_, err = client.DeleteVolume(ctx, &csi.DeleteVolumeRequest{VolumeId: id})
	return err
}

// recorder is a client interceptor that collects the latency and error of every RPC.
type recorder struct {
	mutex     sync.Mutex
	latencies []time.Duration
	failed    int
	lastError string
}

func (r *recorder) intercept(ctx context.Context, method string, request, response any,
	connection *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
	start := time.Now()
	err := invoke(ctx, method, request, response, connection, options...)
	latency := time.Since(start)
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.latencies = append(r.latencies, latency)
	if err != nil {
		r.failed++
		r.lastError = err.Error()
	}
	return err
}

func main() {
	workload := flag.String("workload", "lookups", "lookups, or cycle (create, publish, unpublish, delete)")
	callers := flag.Int("callers", 16, "number of concurrent callers")
	operations := flag.Int64("operations", 10000, "total number of operations")
	nodes := flag.Int64("nodes", 5000, "number of nodes to rotate through")
	flag.Parse()
	run := workloads[*workload]
	if run == nil || flag.NArg() != 1 || *callers < 1 || *operations < 1 || *nodes < 1 {
		flag.Usage()
		os.Exit(2)
	}

	var results recorder
	connection, err := grpc.NewClient("unix:"+flag.Arg(0),
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithUnaryInterceptor(results.intercept))
	if err != nil {
		log.Fatal(err)
	}
	defer connection.Close()
	client := csi.NewControllerClient(connection)
	ctx, cancel := context.WithTimeout(context.Background(), runTimeout)
	defer cancel()

	var next atomic.Int64
	var group sync.WaitGroup
	start := time.Now()
	for range *callers {
		group.Go(func() {
			for number := next.Add(1); number <= *operations; number = next.Add(1) {
				// The recorder counts errors.
				_ = run(ctx, client, number, fmt.Sprintf("i-%d", number%*nodes+1))
			}
		})
	}
	group.Wait()
	elapsed := time.Since(start)

	slices.Sort(results.latencies)
	if err := json.NewEncoder(os.Stdout).Encode(map[string]any{
		"rpcs":        len(results.latencies),
		"failed":      results.failed,
		"last_error":  results.lastError,
		"seconds":     elapsed.Seconds(),
		"p99_seconds": results.latencies[len(results.latencies)*99/100].Seconds(),
	}); err != nil {
		log.Fatal(err)
	}
}
