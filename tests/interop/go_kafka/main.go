// The steps of tests/interop/wide/clients/test_kafka_clients.py with franz-go and sarama:
//
//	go_kafka franz|sarama BOOTSTRAP TOPIC produce CODEC | consume COUNT | transact COUNT
package main

import (
	"fmt"
	"io"
	"log"
	"os"
	"strconv"
	"strings"
)

// Group and transactional id have the name of the topic.
type target struct{ bootstrap, topic string }

type client interface {
	produce(codec string, lines []string)
	consume(count int)
	transact(count int)
}

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func split(line string) (key, value []byte) {
	before, after, _ := strings.Cut(line, ":")
	return []byte(before), []byte(after)
}

func show(key, value []byte) {
	fmt.Printf("%s:%s\n", key, value)
}

func main() {
	where := target{os.Args[2], os.Args[3]}
	chosen := map[string]client{"franz": franzClient(where), "sarama": saramaClient(where)}[os.Args[1]]
	switch step, argument := os.Args[4], os.Args[5]; step {
	case "produce":
		chosen.produce(argument, strings.Fields(string(must(io.ReadAll(os.Stdin)))))
	case "consume":
		chosen.consume(must(strconv.Atoi(argument)))
	case "transact":
		chosen.transact(must(strconv.Atoi(argument)))
	}
}
