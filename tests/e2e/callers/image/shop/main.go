// The shop's services in grpc-go: shop shipping, or shop frontend CHECKOUT default|documented.
//
// The frontend calls checkout, which calls shipping. The answer names the two pods that served it.
package main

import (
	"context"
	"log"
	"net"
	"net/http"
	"os"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// docs/fixes.md quotes these options.
var dialOptions = []grpc.DialOption{
	grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 3 * time.Second}),
	grpc.WithConnectParams(grpc.ConnectParams{Backoff: backoff.DefaultConfig, MinConnectTimeout: 3 * time.Second}),
}

var serverOption = grpc.KeepaliveEnforcementPolicy(
	keepalive.EnforcementPolicy{MinTime: 5 * time.Second, PermitWithoutStream: true},
)

func quote(_ any, stream grpc.ServerStream) error {
	if err := stream.RecvMsg(&emptypb.Empty{}); err != nil {
		return err
	}
	return stream.SendMsg(wrapperspb.String(os.Getenv("HOSTNAME")))
}

func serveShipping() error {
	listener, err := net.Listen("tcp", ":8080")
	if err != nil {
		return err
	}
	server := grpc.NewServer(serverOption, grpc.UnknownServiceHandler(quote))
	grpc_health_v1.RegisterHealthServer(server, health.NewServer())
	return server.Serve(listener)
}

func serveFrontend(checkout, settings string) error {
	options := []grpc.DialOption{grpc.WithTransportCredentials(insecure.NewCredentials())}
	if settings == "documented" {
		options = append(options, dialOptions...)
	}
	channel, err := grpc.NewClient(checkout, options...)
	if err != nil {
		return err
	}
	http.HandleFunc("/", func(http.ResponseWriter, *http.Request) {})
	http.HandleFunc("/buy", func(response http.ResponseWriter, request *http.Request) {
		ctx, cancel := context.WithTimeout(request.Context(), 2*time.Second)
		defer cancel()
		var pods wrapperspb.StringValue
		if err := channel.Invoke(ctx, "/shop.Checkout/Buy", &emptypb.Empty{}, &pods); err != nil {
			http.Error(response, err.Error(), http.StatusInternalServerError)
			return
		}
		response.Write([]byte(pods.Value))
	})
	return http.ListenAndServe(":8080", nil)
}

func main() {
	switch os.Args[1] {
	case "shipping":
		log.Fatal(serveShipping())
	case "frontend":
		log.Fatal(serveFrontend(os.Args[2], os.Args[3]))
	case "catalog":
		log.Fatal(serveCatalog())
	case "storefront":
		log.Fatal(serveStorefront(os.Args[2], os.Args[3]))
	}
}
