"""The steps of tests/interop/wide/clients/test_kafka_clients.py with kafka-python 2.0, which has no transactions."""

import itertools
import sys

from kafka import KafkaConsumer, KafkaProducer


def produce(bootstrap, topic, codec):
    producer = KafkaProducer(bootstrap_servers=bootstrap, compression_type=None if codec == "none" else codec)
    pairs = [line.split(b":") for line in sys.stdin.buffer.read().split()]
    for receipt in [producer.send(topic, value, key) for key, value in pairs]:
        receipt.get()
    producer.close()


def consume(bootstrap, topic, count):
    consumer = KafkaConsumer(topic, bootstrap_servers=bootstrap, group_id=topic, auto_offset_reset="earliest")
    for record in itertools.islice(consumer, int(count)):
        print(f"{record.key.decode()}:{record.value.decode()}")
    consumer.commit()
    consumer.close()


def main(bootstrap, topic, step, argument):
    {"produce": produce, "consume": consume}[step](bootstrap, topic, argument)


if __name__ == "__main__":
    main(*sys.argv[1:])
