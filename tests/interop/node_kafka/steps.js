// The steps of tests/interop/wide/clients/test_kafka_clients.py with kafkajs.
const fs = require('fs');
const {CompressionTypes, Kafka} = require('kafkajs');

const [bootstrap, topic, step, argument] = process.argv.slice(2);
const kafka = new Kafka({brokers: [bootstrap], logCreator: () => ({log}) => console.error(JSON.stringify(log))});

async function produce(codec) {
  const lines = fs.readFileSync(0, 'utf8').trim().split('\n');
  const messages = lines.map((line) => line.split(':')).map(([key, value]) => ({key, value}));
  const producer = kafka.producer();
  await producer.connect();
  await producer.send({topic, messages, compression: {none: CompressionTypes.None, gzip: CompressionTypes.GZIP}[codec]});
  await producer.disconnect();
}

async function take(count, autoCommit) {
  const consumer = kafka.consumer({groupId: topic, maxWaitTimeInMs: 100});  // closing waits for the last fetch
  const taken = [];
  await consumer.connect();
  await consumer.subscribe({topic, fromBeginning: true});
  await new Promise((resolve, reject) => consumer.run({
    autoCommit,
    eachMessage: async (each) => taken.push(each) === Number(count) && resolve(),
  }).catch(reject));
  await consumer.disconnect();
  return taken;
}

async function consume(count) {
  for (const {message} of await take(count, true)) console.log(`${message.key}:${message.value}`);
}

async function transact(count) {
  const taken = await take(count, false);
  const next = new Map(taken.map(({partition, message}) => [partition, String(Number(message.offset) + 1)]));
  const partitions = [...next].map(([partition, offset]) => ({partition, offset}));
  const producer = kafka.producer({transactionalId: topic, idempotent: true, maxInFlightRequests: 1});
  await producer.connect();
  for (const outcome of ['aborted', 'committed']) {
    const transaction = await producer.transaction();
    await transaction.send({topic, messages: [{key: 'end', value: outcome}]});
    await transaction.sendOffsets({consumerGroupId: topic, topics: [{topic, partitions}]});
    await (outcome === 'committed' ? transaction.commit() : transaction.abort());
  }
  await producer.disconnect();
}

({produce, consume, transact})[step](argument);
