// go-redis over TLS. Usage: go-redis-tls PORT [CERTIFICATE KEY], in the folder of ca.crt.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log"
	"os"

	"github.com/redis/go-redis/v9"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(must(os.ReadFile("ca.crt")))
	if len(os.Args) == 4 {
		config.Certificates = []tls.Certificate{must(tls.LoadX509KeyPair(os.Args[2], os.Args[3]))}
	}
	client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:" + os.Args[1], TLSConfig: config})
	fmt.Println(must(client.Ping(context.Background()).Result()))
}
