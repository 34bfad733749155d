#include "tests/sim/system/kafka/sharers.h"

#include <assert.h>
#include <string.h>

#include "proto/kafka/assigned.h"
#include "proto/kafka/configs.h"
#include "proto/kafka/records/batch.h"
#include "proto/kafka/shares.h"
#include "tests/sim/system/kafka/offsets.h"

enum { GROUP_RESOURCE = 32, GAP = 0, ACCEPT = 1, RECORDS_MAX = 20, HELD_MAX = 256, WAIT_MS = 1000 };

struct member {
    char id[KAFKA_NAME_SIZE];
    int32_t session_epoch;
    unsigned credit, held_count;
    struct held {
        int64_t offset;
        struct message *message;  // NULL: the offset has no record
    } held[HELD_MAX];
};

struct sharer {
    struct kafka_process process;
    struct audience_place place;
    bool is_configured;
    unsigned joined_count;
    struct member members[PARTITIONS_MAX];
};

static struct application {
    struct kafka_host host;
    struct sharer sharer;
} applications[REGIONS][TOPICS];

static struct sharer *sharer_of(const struct channel *channel) {
    return rt_container_of(channel->process, struct sharer, process);
}

static struct member *member_of(const struct channel *channel) {
    return &sharer_of(channel)->members[channel->index];
}

// THE GROUP

static void on_configured(struct channel *channel, const void *answer) {
    const struct proto_kafka_incremental_alter_configs_response *response = answer;
    sharer_of(channel)->is_configured = channel_accepts(channel, response->responses->error_code);
}

static void group_configure(struct sharer *self, struct channel *channel) {
    struct proto_kafka_incremental_alter_configs_request_config configs[] = {
        {rt_bytes_of("share.auto.offset.reset"), .value = rt_bytes_of("earliest")},
        {rt_bytes_of("share.isolation.level"), .value = rt_bytes_of("read_committed")},
        {rt_bytes_of("share.record.lock.duration.ms"), .value = rt_bytes_of("3000")},
        {rt_bytes_of("share.delivery.count.limit"), .value = rt_bytes_of("25")}};
    struct proto_kafka_incremental_alter_configs_request_resource resource = {
        GROUP_RESOURCE, rt_bytes_of(self->process.group), configs, COUNT_OF(configs)};
    const struct proto_kafka_incremental_alter_configs_request request = {.resources = &resource,
                                                                          .resources_count = 1};
    channel_send(channel, &proto_kafka_incremental_alter_configs_api, 1, &request, on_configured);
}

static void on_joined(struct channel *channel, const void *answer) {
    const struct proto_kafka_share_group_heartbeat_response *response = answer;
    if (!channel_accepts(channel, response->error_code)) return;
    if (!response->assignment || !response->assignment->topic_partitions_count)
        return channel_fail(channel, "nothing is assigned");
    sharer_of(channel)->joined_count++;
}

static void member_join(struct sharer *self, struct channel *channel) {
    struct member *member = &self->members[self->joined_count];
    struct rt_bytes topic = rt_bytes_of(topic_names[self->place.topic]);
    snprintf(member->id, sizeof(member->id), "%u-%u", self->process.number, self->joined_count);
    const struct proto_kafka_share_group_heartbeat_request request = {
        .group_id = rt_bytes_of(self->process.group),
        .member_id = rt_bytes_of(member->id),
        .subscribed_topic_names = &topic,
        .subscribed_topic_names_count = 1};
    channel_send(channel, &proto_kafka_share_group_heartbeat_api, 1, &request, on_joined);
}

// RECORDS

static struct message *message_find(struct audience_place place, struct rt_bytes rest,
                                    int64_t offset) {
    struct proto_kafka_batch batch;
    while (rest.size && proto_kafka_batch_decode(&rest, &batch) == RT_OK) {
        struct rt_reader records = batch_expand(&batch);
        for (struct proto_kafka_record record; proto_kafka_record_next(&records, &record);) {
            if (batch.base_offset + record.offset_delta == offset &&
                !(batch.attributes & PROTO_KAFKA_BATCH_CONTROL))
                return oracle_identify(place, record.value);
        }
    }
    return NULL;
}

static void records_hold(struct channel *channel,
                         const struct proto_kafka_share_fetch_response_partition *result) {
    struct member *member = member_of(channel);
    for (size_t i = 0; i < result->acquired_records_count; i++) {
        const struct proto_kafka_share_fetch_response_acquired *range =
            &result->acquired_records[i];
        for (int64_t offset = range->first_offset; offset <= range->last_offset; offset++) {
            struct message *message =
                message_find(sharer_of(channel)->place, result->records.bytes, offset);
            trace("%s acquires offset %lld of partition %u, message %d", channel->process->group,
                  (long long)offset, channel->index, message ? (int)(message - messages) : -1);
            if (message) offsets_check_acquired(channel, message, offset);
            assert(member->held_count < HELD_MAX);
            member->held[member->held_count++] = (struct held){offset, message};
        }
    }
}

static void on_fetched(struct channel *channel, const void *answer) {
    const struct proto_kafka_share_fetch_response *response = answer;
    const struct proto_kafka_share_fetch_response_partition *result =
        response->responses_count ? response->responses->partitions : NULL;
    struct member *member = member_of(channel);
    for (unsigned i = 0; result && !result->acknowledge_error_code && i < member->held_count; i++)
        offsets_accept(channel, member->held[i].offset);
    member->held_count = 0;
    if (!channel_accepts(channel, result ? result->error_code : response->error_code)) return;
    member->credit--;
    if (result) records_hold(channel, result);
}

// A record counts as delivered when its acknowledgement is sent. Until then it has to come again.
static void acknowledgements_add(struct channel *channel,
                                 struct proto_kafka_share_partition *partition) {
    static int8_t types[] = {GAP, ACCEPT};
    const struct member *member = member_of(channel);
    partition->acknowledgement_batches_count = member->held_count;
    partition->acknowledgement_batches =
        PROTO_KAFKA_NEW(&channel->process->arena, acknowledgement_batch, member->held_count);
    for (unsigned i = 0; i < member->held_count; i++) {
        const struct held *held = &member->held[i];
        partition->acknowledgement_batches[i] = (struct proto_kafka_acknowledgement_batch){
            held->offset, held->offset, &types[held->message != NULL], 1};
        if (held->message)
            oracle_record_delivery(sharer_of(channel)->place, held->message, channel->index);
    }
}

static void fetch_send(struct channel *channel) {
    struct kafka_process *process = channel->process;
    struct member *member = member_of(channel);
    if (channel->failures) {
        member->session_epoch = 0;
        member->held_count = 0;
    }
    struct proto_kafka_share_partition partition = {.partition_index = (int32_t)channel->index};
    struct proto_kafka_share_topic topic = {process->topic_id, &partition, 1};
    struct proto_kafka_share_fetch_request request = {
        .group_id = rt_bytes_of(process->group),
        .member_id = rt_bytes_of(member->id),
        .share_session_epoch = member->session_epoch++,
        .max_wait_ms = WAIT_MS,
        .min_bytes = 1,
        .max_bytes = INT32_MAX,
        .max_records = (int32_t)process_draw(process, 1, RECORDS_MAX),
        .batch_size = RECORDS_MAX,
        .topics = &topic,
        .topics_count = 1};
    request.share_acquire_mode = (int8_t)process_draw(process, 0, 1);
    acknowledgements_add(channel, &partition);
    channel_send(channel, &proto_kafka_share_fetch_api, 2, &request, on_fetched);
}

// PROCESSES

static void sharer_advance(struct kafka_process *process) {
    struct sharer *self = rt_container_of(process, struct sharer, process);
    struct channel *coordinator = &process->channels[GROUP_CHANNEL];
    if (self->joined_count < process->partition_count && channel_is_ready(coordinator, 1))
        (self->is_configured ? member_join : group_configure)(self, coordinator);
    for (unsigned p = 0; p < self->joined_count; p++) {
        if (self->members[p].credit && channel_is_ready(&process->channels[p], 1))
            fetch_send(&process->channels[p]);
    }
}

void sharer_grant(struct audience_place place, unsigned count) {
    struct application *application = &applications[place.region][place.topic];
    struct sharer *self = &application->sharer;
    if (!application->host.process) {
        *self = (struct sharer){
            .process = {.region = place.region, .topic = place.topic, .advance = sharer_advance},
            .place = place};
        group_name_choose(&self->process, "sharers");
        process_start(&application->host, &self->process);
    }
    for (unsigned p = 0; p < PARTITIONS_MAX; p++) {
        if (self->members[p].credit < count) self->members[p].credit = count;
    }
    process_wake(&self->process);
}

void sharer_kill(struct audience_place place) {
    process_kill(&applications[place.region][place.topic].host);
}

const char *sharer_trouble(struct audience_place place) {
    return applications[place.region][place.topic].sharer.process.trouble;
}
