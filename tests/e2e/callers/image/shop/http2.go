// HTTP over TLS, for which Go picks HTTP/2 by itself. The storefront calls the catalog.
package main

import (
	"io"
	"net/http"
	"os"
	"time"
)

// docs/fixes.md quotes this function.
func newTransport() *http.Transport {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.HTTP2 = &http.HTTP2Config{SendPingTimeout: 5 * time.Second, PingTimeout: 3 * time.Second}
	transport.TLSHandshakeTimeout = 3 * time.Second
	return transport
}

func serveCatalog() error {
	http.HandleFunc("/", func(response http.ResponseWriter, _ *http.Request) {
		io.WriteString(response, os.Getenv("HOSTNAME"))
	})
	return http.ListenAndServeTLS(":8080", "tls.crt", "tls.key", nil)
}

func serveStorefront(catalog, settings string) error {
	client := http.Client{Timeout: 2 * time.Second}
	if settings == "documented" {
		client.Transport = newTransport()
	}
	http.HandleFunc("/", func(http.ResponseWriter, *http.Request) {})
	http.HandleFunc("/buy", func(response http.ResponseWriter, _ *http.Request) {
		answer, err := client.Get("https://" + catalog)
		if err != nil {
			http.Error(response, err.Error(), http.StatusInternalServerError)
			return
		}
		defer answer.Body.Close()
		io.Copy(response, answer.Body)
	})
	return http.ListenAndServe(":8080", nil)
}
