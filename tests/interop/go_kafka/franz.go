package main

import (
	"context"
	"log"

	"github.com/twmb/franz-go/pkg/kgo"
)

type franzClient target

func (c franzClient) options(more ...kgo.Opt) []kgo.Opt {
	return append(more, kgo.SeedBrokers(c.bootstrap), kgo.DefaultProduceTopic(c.topic))
}

func (c franzClient) groupOptions(more ...kgo.Opt) []kgo.Opt {
	return c.options(append(more, kgo.ConsumerGroup(c.topic), kgo.ConsumeTopics(c.topic),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()))...)
}

func (c franzClient) produce(codec string, lines []string) {
	codecs := map[string]kgo.CompressionCodec{"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(),
		"snappy": kgo.SnappyCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression()}
	producer := must(kgo.NewClient(c.options(kgo.ProducerBatchCompression(codecs[codec]))...))
	defer producer.Close()
	var records []*kgo.Record
	for _, line := range lines {
		records = append(records, kgo.KeySliceRecord(split(line)))
	}
	check(producer.ProduceSync(context.Background(), records...).FirstErr())
}

func take(consumer *kgo.Client, count int) (records []*kgo.Record) {
	for len(records) < count {
		fetches := consumer.PollFetches(context.Background())
		check(fetches.Err())
		records = append(records, fetches.Records()...)
	}
	return records
}

func (c franzClient) consume(count int) {
	consumer := must(kgo.NewClient(c.groupOptions()...))
	defer consumer.Close()
	for _, record := range take(consumer, count) {
		show(record.Key, record.Value)
	}
	check(consumer.CommitUncommittedOffsets(context.Background()))
}

// An abort moves the session back, so each transaction reads the records.
func (c franzClient) transact(count int) {
	session := must(kgo.NewGroupTransactSession(c.groupOptions(kgo.TransactionalID(c.topic))...))
	defer session.Close()
	for _, outcome := range []string{"aborted", "committed"} {
		commits := outcome == "committed"
		take(session.Client(), count)
		check(session.Begin())
		check(session.ProduceSync(context.Background(), kgo.KeyStringRecord("end", outcome)).FirstErr())
		if must(session.End(context.Background(), kgo.TransactionEndTry(commits))) != commits {
			log.Panic("the transaction was not ", outcome)
		}
	}
}
