// Command api-proxy injects one fault at a time between components and the local cluster's API server.
//
// A component uses https://ADDRESS/COMPONENT as its server, with its own token. The proxy listens
// on loopback, and takes its fault from the Unix socket of -control:
//
//	POST /run?fault=TARGET:POSITION:KIND
//
// That request starts a run, and returns what the previous run observed. GET /run returns what the
// current one has observed. e2e/explore/families/api_faults.py describes the faults.
package main

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"flag"
	"log"
	"net"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"strings"
)

func main() {
	server := flag.String("server", "", "the API server's URL, on loopback")
	certificate := flag.String("certificate", "", "the API server's certificate, which the proxy also serves")
	key := flag.String("key", "", "the key of that certificate")
	tokenFile := flag.String("token-file", "", "a token that may change any object, to act as another controller")
	control := flag.String("control", "", "the Unix socket to create for control requests")
	sidecars := flag.String("sidecars", "", "the components that see no other environment's objects, separated by commas")
	environment := flag.String("environment", "", "the name of their environment")
	environments := flag.String("environments", "", "a regular expression for the name of any environment")
	flag.Parse()

	upstream := must(url.Parse(*server))
	if !net.ParseIP(upstream.Hostname()).IsLoopback() {
		log.Fatalf("-server is %q; it must have a loopback address", *server)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(must(os.ReadFile(*certificate)))
	transport := &http.Transport{
		TLSClientConfig:    &tls.Config{RootCAs: roots},
		ForceAttemptHTTP2:  true,
		DisableCompression: true,
	}
	token := strings.TrimSpace(string(must(os.ReadFile(*tokenFile))))
	proxy := newProxy(upstream, transport, token)
	proxy.scope = scope{strings.Split(*sidecars, ","), *environment, regexp.MustCompile(*environments)}

	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	controls := http.NewServeMux()
	controls.HandleFunc("GET /address", func(w http.ResponseWriter, _ *http.Request) {
		respond(w, listener.Addr().String())
	})
	controls.HandleFunc("POST /run", func(w http.ResponseWriter, r *http.Request) {
		respond(w, proxy.runs.start(r.URL.Query().Get("fault")))
	})
	controls.HandleFunc("GET /run", func(w http.ResponseWriter, _ *http.Request) {
		respond(w, proxy.runs.current())
	})
	go func() { log.Fatal(http.Serve(must(net.Listen("unix", *control)), controls)) }()
	log.Fatal(http.ServeTLS(listener, proxy, *certificate, *key))
}

func respond(w http.ResponseWriter, value any) {
	if err := json.NewEncoder(w).Encode(value); err != nil {
		log.Print(err)
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
