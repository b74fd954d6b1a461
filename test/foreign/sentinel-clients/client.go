// The client of go-redis for main.ts.
package main

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"time"

	"github.com/redis/go-redis/v9"
)

func main() {
	options := redis.FailoverOptions{MasterName: "mymaster"}
	for _, port := range os.Args[1:] {
		options.SentinelAddrs = append(options.SentinelAddrs, "127.0.0.1:"+port)
	}
	client := redis.NewFailoverClient(&options)
	portField := regexp.MustCompile(`tcp_port:(\d+)`)
	for ctx := context.Background(); ; time.Sleep(50 * time.Millisecond) {
		if err := client.Incr(ctx, "go-redis").Err(); err != nil {
			fmt.Println("error", err)
		} else if info, err := client.Info(ctx, "server").Result(); err != nil {
			fmt.Println("error", err)
		} else {
			fmt.Println(portField.FindStringSubmatch(info)[1])
		}
	}
}
