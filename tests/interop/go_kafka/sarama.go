package main

import (
	"context"
	"sync/atomic"

	"github.com/IBM/sarama"
)

type saramaClient target

func (c saramaClient) message(line string) *sarama.ProducerMessage {
	key, value := split(line)
	return &sarama.ProducerMessage{Topic: c.topic, Key: sarama.ByteEncoder(key), Value: sarama.ByteEncoder(value)}
}

func (c saramaClient) producer(config *sarama.Config) sarama.SyncProducer {
	config.Producer.Return.Successes = true
	return must(sarama.NewSyncProducer([]string{c.bootstrap}, config))
}

func (c saramaClient) produce(codec string, lines []string) {
	config := sarama.NewConfig()
	check(config.Producer.Compression.UnmarshalText([]byte(codec)))
	var messages []*sarama.ProducerMessage
	for _, line := range lines {
		messages = append(messages, c.message(line))
	}
	producer := c.producer(config)
	check(producer.SendMessages(messages))
	check(producer.Close())
}

type handler func(sarama.ConsumerGroupSession, *sarama.ConsumerMessage)

func (handler) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (handler) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (h handler) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		h(session, message)
	}
	return nil
}

func (c saramaClient) take(count int, each handler) {
	config := sarama.NewConfig()
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	config.Consumer.IsolationLevel = sarama.ReadCommitted
	group := must(sarama.NewConsumerGroup([]string{c.bootstrap}, c.topic, config))
	running, stop := context.WithCancel(context.Background())
	var taken atomic.Int64
	counting := func(session sarama.ConsumerGroupSession, message *sarama.ConsumerMessage) {
		each(session, message)
		if taken.Add(1) == int64(count) {
			stop()
		}
	}
	for running.Err() == nil {
		check(group.Consume(running, []string{c.topic}, handler(counting)))
	}
	check(group.Close())
}

func (c saramaClient) consume(count int) {
	c.take(count, func(session sarama.ConsumerGroupSession, message *sarama.ConsumerMessage) {
		show(message.Key, message.Value)
		session.MarkMessage(message, "")
	})
}

func (c saramaClient) transact(count int) {
	read := make(chan *sarama.ConsumerMessage, count)
	c.take(count, func(_ sarama.ConsumerGroupSession, message *sarama.ConsumerMessage) { read <- message })
	config := sarama.NewConfig()
	config.Producer.Idempotent, config.Producer.RequiredAcks, config.Net.MaxOpenRequests = true, sarama.WaitForAll, 1
	config.Producer.Transaction.ID = c.topic
	producer := c.producer(config)
	begin := func(outcome string) {
		check(producer.BeginTxn())
		check(producer.SendMessages([]*sarama.ProducerMessage{c.message("end:" + outcome)}))
	}
	begin("aborted")
	check(producer.AbortTxn())
	begin("committed")
	for range count {
		check(producer.AddMessageToTxn(<-read, c.topic, nil))
	}
	check(producer.CommitTxn())
	check(producer.Close())
}
