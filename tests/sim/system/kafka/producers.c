#include "tests/sim/system/kafka/producers.h"

#include <assert.h>

#include "proto/kafka/records/batch.h"
#include "proto/kafka/transactions.h"
#include "tests/sim/system/kafka/offsets.h"
#include "tests/sim/system/queues.h"

enum {
    IN_FLIGHT_MAX = 5,
    BATCHES_OF_STEP_MAX = 8,
    BATCH_MESSAGES_MAX = 4,
    KEYS = 6,  // of each partition
    START_S = 150,
};

struct batch {
    struct message *first;
    int32_t count, sequence;
    int64_t earlier_end;
};

struct queue {
    struct batch batches[STEPS_MAX * BATCHES_OF_STEP_MAX];
    unsigned count, confirmed_count;
    int32_t next_sequence;
    bool is_added;  // to the transaction
};

// The stages of a producer. An idempotent one needs its id, and then produces.
enum stage { NEEDS_ID, READS_OFFSET, ADDS_GROUP, COMMITS_OFFSET, PRODUCES };

struct producer {
    struct kafka_process process;
    enum stage stage;
    int64_t id;
    int16_t epoch;
    bool has_version_2;  // of the protocol of transactions
    // A duplicate of the last EndTxn, which arrives during the next transaction.
    struct proto_kafka_end_txn_request delayed_end;
    bool has_delayed_end;
    bool has_outlived;  // a restore, which fences it
    struct queue queues[PARTITIONS_MAX];

    struct transaction *txn;
    struct commit *commit;
    enum { STAYS_OPEN, COMMITS, ABORTS } order;
    bool is_idle;  // has no transaction, and has read its offset; or has failed
};

static struct application {
    struct kafka_host host;
    struct producer producer;
} applications[REGIONS][TOPICS][2];

static struct producer *producer_of(const struct channel *channel) {
    return rt_container_of(channel->process, struct producer, process);
}

// Null for an idempotent producer.
static struct rt_bytes transactional_id(const struct producer *self) {
    const char *id = self->process.transactional_id;
    return id[0] ? rt_bytes_of(id) : RT_BYTES(NULL, 0);
}

static bool is_unconfirmed(const struct producer *self, const struct message *message) {
    return message->producer == self->process.number && message->state != CONFIRMED;
}

// A quota or the time-out of a transaction ends a producer. The oracle judges whether there was
// one.
static bool producer_accepts(struct channel *channel, int error) {
    struct producer *self = producer_of(channel);
    bool is_fenced = error == PROTO_KAFKA_PRODUCER_FENCED ||
                     error == PROTO_KAFKA_INVALID_PRODUCER_EPOCH ||
                     error == PROTO_KAFKA_INVALID_TXN_STATE;
    is_fenced |= self->has_outlived && error == PROTO_KAFKA_INVALID_PRODUCER_ID_MAPPING;
    if (!(is_fenced && self->txn) && !(error == PROTO_KAFKA_POLICY_VIOLATION && uses(QUOTAS)))
        return channel_accepts(channel, error);
    self->process.has_failed = self->is_idle = true;
    if (self->txn)
        oracle_txn_outcome(self->txn, self->process.region, CLIENT_CLOSED,
                           rt_arena_print(&self->process.arena, "%s: %s", channel->api->name,
                                          proto_kafka_error_name(error)));
    for (struct message *m = messages; m < messages + message_count; m++) {
        if (is_unconfirmed(self, m)) oracle_receipt(m, CLIENT_CLOSED, NULL);
    }
    return false;
}

// BATCHES

static void on_produced(struct channel *channel, const void *answer) {
    const struct proto_kafka_produce_response *response = answer;
    assert(response->responses_count == 1 && response->responses->partition_responses_count == 1);
    const struct proto_kafka_produce_response_partition *result =
        response->responses->partition_responses;
    if (result->error_message.size)
        trace("Produce: %.*s", (int)result->error_message.size, result->error_message.data);
    if (!producer_accepts(channel, result->error_code)) return;
    struct queue *queue = &producer_of(channel)->queues[channel->index];
    const struct batch *batch = &queue->batches[queue->confirmed_count++];
    const struct client_id id = {.ledger = -1, .partition = batch->first->partition};
    for (int32_t i = 0; i < batch->count; i++) {
        oracle_receipt(&batch->first[i], CLIENT_OK, &id);
        offsets_check_receipt(channel, &batch->first[i], result->base_offset + i,
                              batch->earlier_end);
    }
}

// Returns their number.
static uint32_t headers_encode(const struct message *message, uint64_t wall_ms,
                               struct rt_buf *out) {
    struct queue_properties properties;
    queue_properties_of_message(message, wall_ms, &properties);
    for (size_t i = 0; i < properties.count; i++) {
        const struct proto_kafka_record_header header = {properties.list[i].key,
                                                         properties.list[i].value};
        proto_kafka_record_header_encode(header, out);
    }
    return (uint32_t)properties.count;
}

static void batch_encode(const struct producer *self, const struct batch *batch,
                         struct rt_buf *out) {
    uint64_t wall_ms = rt_machine_wall_ns(rt_loop_machine(self->process.loop)) / RT_NS_PER_MS;
    struct proto_kafka_builder builder = proto_kafka_builder_begin(out, 0);
    builder.batch.producer_id = self->id;
    builder.batch.producer_epoch = self->epoch;
    builder.batch.base_sequence = batch->sequence;
    builder.batch.attributes = self->txn ? PROTO_KAFKA_BATCH_TRANSACTIONAL : 0;
    for (int32_t i = 0; i < batch->count; i++) {
        struct message *message = &batch->first[i];
        char text[PAYLOAD_MAX], key[KEY_SIZE];
        snprintf(key, sizeof(key), "%u.%u", message->producer, message->key);
        struct proto_kafka_record record = {
            .offset_delta = i, .key = rt_bytes_of(key), .value = oracle_payload(message, text)};
        struct rt_buf headers = {0};
        record.header_count = headers_encode(message, wall_ms, &headers);
        record.headers = rt_buf_bytes(&headers);
        proto_kafka_builder_add(&builder, (int64_t)wall_ms, record);
        rt_buf_fini(&headers);
        if (message->state == QUEUED) message->sent_ns = now_ns();
        message->state = SENT;
    }
    proto_kafka_builder_end(&builder);
}

static void batch_send(struct channel *channel, struct batch *batch) {
    struct producer *self = producer_of(channel);
    struct rt_buf bytes = {0};
    if (batch->first->state == QUEUED)
        batch->earlier_end = offsets_end(channel);
    else
        run.verdict->kafka_reached[KAFKA_RESENT]++;
    batch_encode(self, batch, &bytes);
    // Fetch gives zstd only from version 10 on, and the model's reader also has older ones.
    if (has_trait(COMPRESSION))
        batch_compress(
            &bytes, (enum proto_kafka_compression)((batch->first - messages) % PROTO_KAFKA_ZSTD));
    struct proto_kafka_produce_request *request =
        sim_kafka_produce(&self->process.arena, channel_partition(channel), rt_buf_bytes(&bytes));
    request->transactional_id = transactional_id(self);
    channel_send(channel, &proto_kafka_produce_api,
                 self->has_version_2 ? 12 : process_draw(&self->process, 7, 11), request,
                 on_produced);
    rt_buf_fini(&bytes);
}

static void queue_send(struct channel *channel, struct queue *queue) {
    unsigned next = queue->confirmed_count + sim_kafka_link_pending(&channel->link);
    for (; next < queue->count && channel_is_ready(channel, IN_FLIGHT_MAX); next++)
        batch_send(channel, &queue->batches[next]);
}

// An idempotent batch is never split, and only filters look at its single records. Each attempt
// encodes the batch anew, which would move an absolute deadline.
static void batch_traits_draw(const struct batch *batch) {
    for (struct message *m = batch->first; m < batch->first + batch->count; m++) {
        queue_traits_draw(m);
        m->traits.has_absolute_expiry = false;
        if (batch->count > 1) m->traits = (struct traits){.colour = m->traits.colour};
    }
}

static void batch_queue(struct producer *self, struct rt_random *random) {
    const struct kafka_process *process = &self->process;
    unsigned partition = (unsigned)rt_random_below(random, process->partition_count);
    struct queue *queue = &self->queues[partition];
    struct batch batch = {.first = messages + message_count, .sequence = queue->next_sequence};
    for (uint64_t left = rt_random_between(random, 1, BATCH_MESSAGES_MAX); left; left--) {
        const struct message message = {
            .region = process->region,
            .topic = process->topic,
            .producer = process->number,
            .key = partition * KEYS + (unsigned)rt_random_below(random, KEYS),
            .size = 20,
            .protocol = BY_KAFKA,
            .is_idempotent = true,
            .txn = self->txn,
            .partition = run.partitions[process->topic] ? (int32_t)partition : -1};
        batch.count += oracle_add(&message) != NULL;
    }
    batch_traits_draw(&batch);
    queue->next_sequence += batch.count;
    if (batch.count) queue->batches[queue->count++] = batch;
}

// THE START

static void on_id(struct channel *channel, const void *answer) {
    const struct proto_kafka_init_producer_id_response *response = answer;
    struct producer *self = producer_of(channel);
    if (!channel_accepts(channel, response->error_code)) return;
    self->id = response->producer_id;
    self->epoch = response->producer_epoch;
    self->has_version_2 = transactional_id(self).size && process_draw(&self->process, 0, 2);
    self->stage = transactional_id(self).size ? READS_OFFSET : PRODUCES;
    trace("process %u has id %lld, epoch %d", self->process.number, (long long)self->id,
          self->epoch);
}

static void id_request(struct producer *self, struct channel *channel) {
    const struct proto_kafka_init_producer_id_request request = {
        .transactional_id = transactional_id(self),
        .transaction_timeout_ms = (int32_t)txn_timeout_ms(),
        .producer_id = PROTO_KAFKA_ABSENT,
        .producer_epoch = PROTO_KAFKA_ABSENT};
    channel_send(channel, &proto_kafka_init_producer_id_api, 4, &request, on_id);
}

static void on_offset_read(struct channel *channel, const void *answer) {
    struct producer *self = producer_of(channel);
    int64_t offset = 0;
    if (!commit_check_fetched(channel, answer, &offset)) return;
    self->stage = ADDS_GROUP;
    self->is_idle = !self->txn;
}

// TRANSACTIONS

#define OF_PRODUCER(self)                                                  \
    .transactional_id = transactional_id(self), .producer_id = (self)->id, \
    .producer_epoch = (self)->epoch

static void commit_prepare(struct producer *self) {
    self->commit = commit_add(&self->process, 0, offsets_end(&self->process.channels[0]));
    if (self->commit) self->commit->txn = self->txn;
    self->stage = self->commit ? COMMITS_OFFSET : PRODUCES;
}

static void on_group_added(struct channel *channel, const void *answer) {
    const struct proto_kafka_add_offsets_to_txn_response *response = answer;
    if (producer_accepts(channel, response->error_code)) commit_prepare(producer_of(channel));
}

static void group_add(struct producer *self, struct channel *channel) {
    const struct proto_kafka_add_offsets_to_txn_request request = {
        OF_PRODUCER(self), .group_id = rt_bytes_of(self->process.group)};
    channel_send(channel, &proto_kafka_add_offsets_to_txn_api, 3, &request, on_group_added);
}

static void on_offset_committed(struct channel *channel, const void *answer) {
    const struct proto_kafka_txn_offset_commit_response *response = answer;
    assert(response->topics_count == 1 && response->topics->partitions_count == 1);
    if (producer_accepts(channel, response->topics->partitions->error_code))
        producer_of(channel)->stage = PRODUCES;
}

static void offset_commit(struct producer *self, struct channel *channel) {
    struct proto_kafka_txn_offset_commit_request_partition partition = {
        .committed_offset = self->commit->offset,
        .committed_leader_epoch = -1,
        .committed_metadata = rt_bytes_of(self->commit->metadata)};
    struct proto_kafka_txn_offset_commit_request_topic topic = {
        .name = rt_bytes_of(topic_names[self->process.topic]),
        .partitions = &partition,
        .partitions_count = 1};
    const struct proto_kafka_txn_offset_commit_request request = {
        OF_PRODUCER(self), .group_id = rt_bytes_of(self->process.group),
        .generation_id_or_member_epoch = -1, .topics = &topic, .topics_count = 1};
    channel_send(channel, &proto_kafka_txn_offset_commit_api, self->has_version_2 ? 5 : 3, &request,
                 on_offset_committed);
}

static void on_partition_added(struct channel *channel, const void *answer) {
    const struct proto_kafka_add_partitions_to_txn_response *response = answer;
    assert(response->results_by_topic_count == 1);
    const struct proto_kafka_add_partitions_to_txn_response_partition *result =
        response->results_by_topic->results_by_partition;
    if (producer_accepts(channel, result->partition_error_code))
        producer_of(channel)->queues[result->partition_index].is_added = true;
}

static void partition_add(struct producer *self, struct channel *channel, int32_t partition) {
    struct proto_kafka_add_partitions_to_txn_request_topic topic = {
        rt_bytes_of(topic_names[self->process.topic]), &partition, 1};
    const struct proto_kafka_add_partitions_to_txn_request request = {
        OF_PRODUCER(self), .topics = &topic, .topics_count = 1};
    channel_send(channel, &proto_kafka_add_partitions_to_txn_api, 3, &request, on_partition_added);
}

static void epoch_renew(struct producer *self,
                        const struct proto_kafka_end_txn_response *response) {
    if (response->producer_id != self->id || response->producer_epoch != self->epoch + 1)
        rule_broken("each end raises the epoch", "%d follows %d for process %u",
                    response->producer_epoch, self->epoch, self->process.number);
    self->delayed_end = (struct proto_kafka_end_txn_request){OF_PRODUCER(self),
                                                             .committed = self->order == COMMITS};
    self->has_delayed_end = process_draw(&self->process, 0, 1);
    self->epoch = response->producer_epoch;
    for (unsigned p = 0; p < PARTITIONS_MAX; p++) self->queues[p].next_sequence = 0;
}

static void on_txn_ended(struct channel *channel, const void *answer) {
    const struct proto_kafka_end_txn_response *response = answer;
    struct producer *self = producer_of(channel);
    if (!producer_accepts(channel, response->error_code)) return;
    oracle_txn_outcome(self->txn, self->process.region, CLIENT_OK, "");
    run.verdict->kafka_reached[self->order == COMMITS ? KAFKA_COMMIT : KAFKA_ABORT]++;
    for (unsigned p = 0; p < PARTITIONS_MAX; p++) self->queues[p].is_added = false;
    if (self->has_version_2) epoch_renew(self, response);
    self->txn = NULL;
    self->order = STAYS_OPEN;
    self->stage = READS_OFFSET;
}

// The response to a duplicate reaches no producer.
static void txn_end(struct producer *self, struct channel *channel) {
    if (self->has_delayed_end) {
        self->has_delayed_end = false;
        return channel_send(channel, &proto_kafka_end_txn_api, 5, &self->delayed_end, NULL);
    }
    const struct proto_kafka_end_txn_request request = {OF_PRODUCER(self),
                                                        .committed = self->order == COMMITS};
    if (self->txn->state == TXN_OPEN)
        self->txn->state = request.committed ? TXN_ASKED : TXN_ABORTED;
    channel_send(channel, &proto_kafka_end_txn_api, self->has_version_2 ? 5 : 3, &request,
                 on_txn_ended);
}

// PROCESSES

static void queues_send(struct producer *self, struct channel *coordinator) {
    bool is_flushed = true;
    for (unsigned p = 0; p < PARTITIONS_MAX; p++) {
        struct queue *queue = &self->queues[p];
        struct channel *leader = &self->process.channels[p];
        if (queue->confirmed_count == queue->count) continue;
        is_flushed = false;
        if (!self->txn || self->has_version_2 || queue->is_added)
            queue_send(leader, queue);
        else if (channel_is_ready(leader, 1) && channel_is_ready(coordinator, 1))
            partition_add(self, coordinator, (int32_t)p);
    }
    if (is_flushed && self->order != STAYS_OPEN && channel_is_ready(coordinator, 1))
        txn_end(self, coordinator);
}

static void producer_advance(struct kafka_process *process) {
    struct producer *self = rt_container_of(process, struct producer, process);
    if (self->stage == ADDS_GROUP && self->has_version_2 && !self->is_idle) commit_prepare(self);
    bool is_for_group = self->stage == READS_OFFSET || self->stage == COMMITS_OFFSET;
    struct channel *channel = &process->channels[is_for_group ? GROUP_CHANNEL : TXN_CHANNEL];
    if (self->stage != PRODUCES && (self->is_idle || !channel_is_ready(channel, 1))) return;
    switch (self->stage) {
    case NEEDS_ID: return id_request(self, channel);
    case READS_OFFSET: return commit_fetch(process, 0, on_offset_read);
    case ADDS_GROUP: return group_add(self, channel);
    case COMMITS_OFFSET: return offset_commit(self, channel);
    case PRODUCES: return queues_send(self, channel);
    }
}

void kafka_application_kill(unsigned region, unsigned topic, bool is_transactional) {
    struct application *application = &applications[region][topic][is_transactional];
    if (!application->host.process) return;
    process_kill(&application->host);
    for (struct message *m = messages; m < messages + message_count; m++) {
        if (is_unconfirmed(&application->producer, m)) m->state = UNKNOWN;
    }
}

// With version 1 of the protocol of transactions, a lost request may fall into the next
// transaction. A new process has a new epoch, which rules that out.
static struct producer *producer_start(unsigned region, unsigned topic, bool is_transactional) {
    struct application *application = &applications[region][topic][is_transactional];
    struct producer *self = &application->producer;
    struct kafka_process *process = &self->process;
    bool needs_epoch =
        is_transactional && !self->has_version_2 && !self->txn && process->has_lost_request;
    if (process->has_failed || needs_epoch) kafka_application_kill(region, topic, is_transactional);
    if (application->host.process) return self;
    *self = (struct producer){
        .process = {.region = region, .topic = topic, .advance = producer_advance}};
    if (is_transactional)
        snprintf(process->transactional_id, KAFKA_NAME_SIZE, "worker-%s", topic_names[topic]);
    group_name_choose(process, "workers");
    process_start(&application->host, process);
    return self;
}

static void batches_queue(struct producer *self, unsigned number, unsigned count_max) {
    struct rt_random random;
    rt_random_seed(&random, number);
    for (uint64_t left = rt_random_between(&random, 1, count_max); left; left--)
        batch_queue(self, &random);
    process_wake(&self->process);
}

// WHAT STEPS CALL

void idempotent_publish(unsigned region, unsigned topic, unsigned number) {
    batches_queue(producer_start(region, topic, false), number, BATCHES_OF_STEP_MAX);
}

void kafka_producers_outlive(unsigned region, unsigned topic) {
    struct producer *worker = &applications[region][topic][true].producer;
    worker->has_outlived = worker->stage != NEEDS_ID;
    if (worker->txn && worker->has_outlived) oracle_txn_cut(worker->txn);
    struct application *application = &applications[region][topic][false];
    for (unsigned p = 0; application->host.process && p < PARTITIONS_MAX; p++) {
        struct queue *queue = &application->producer.queues[p];
        for (unsigned i = queue->confirmed_count; i < queue->count; i++)
            queue->batches[i].earlier_end = 0;
    }
}

void transactional_publish(unsigned region, unsigned topic, unsigned number) {
    struct producer *self = producer_start(region, topic, true);
    if (self->order != STAYS_OPEN && !flag_await(&self->is_idle, SECONDS(1))) return;
    self = producer_start(region, topic, true);
    if (!self->txn) self->txn = oracle_txn_begin();
    self->txn->is_cut |= self->has_outlived && self->txn->state == TXN_OPEN;
    self->is_idle = false;
    self->order = number % 10 < 2 ? STAYS_OPEN : number % 10 < 8 ? COMMITS : ABORTS;
    batches_queue(self, number, BATCHES_OF_STEP_MAX / 2);
    if (number / 10 % 2) flag_await(&self->is_idle, MILLISECONDS(number / 5));
}

void transactional_check_end(unsigned region, unsigned topic) {
    if (!applications[region][topic][true].host.node) return;
    struct producer *self = producer_start(region, topic, true);
    if (!flag_await(&self->is_idle, SECONDS(START_S)))
        rule_broken("transactions end", "%s", self->process.trouble);
}
