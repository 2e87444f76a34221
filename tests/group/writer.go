// Appends numbers to a list through go-redis, and prints each that is acknowledged. `clients` starts it.
//
// Usage: group-writer go-redis KEY SETTINGS_JSON HOST:PORT...
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/redis/go-redis/v9"
)

func main() {
	key := os.Args[2]
	options := redis.FailoverOptions{MasterName: "mymaster", SentinelAddrs: os.Args[4:]}
	if err := json.Unmarshal([]byte(os.Args[3]), &options); err != nil {
		log.Fatal(err)
	}
	client := redis.NewFailoverClient(&options)
	for number := 0; ; number++ {
		if err := client.RPush(context.Background(), key, number).Err(); err != nil {
			log.Print(err)
		} else {
			fmt.Println(number)
		}
		time.Sleep(20 * time.Millisecond)
	}
}
