#include "broker/listeners/kafka/fetch/response.h"

#include "broker/listeners/kafka/quotas/limits.h"
#include <assert.h>
#include <stdlib.h>

#include "broker/forms/entry_facts.h"
#include "broker/forms/to_kafka.h"
#include "broker/listeners/kafka/core/memory.h"
#include "broker/listeners/kafka/fetch/targets.h"
#include "broker/types/expansion_limit.h"
#include "proto/kafka/errors.h"

enum {
    STORAGE_ERROR_SINCE = 6,
    MARKERS_SINCE = 11,
    BUSY_CONVERTED_BYTES_MAX = 512 << 10,
    SHARED_BYTES_MIN = 512,  // smaller records are cheaper to copy than to refer to
    THROTTLE_MAX_MS = 1000   // the client pauses for all partitions, also for those without a rate
};

struct filling {
    struct kafka_request *request;
    struct kafka_session *session;
    struct broker_form_scratch *scratch;
    struct rt_buf copied;  // not appended to the partition's records yet
    size_t bytes;          // of all records so far
    size_t converted, converted_max;
    uint64_t throttle_ns;  // the shortest pause of a partition; 0: none has one
    bool has_unthrottled;  // a partition has records and no pause
};

// RECORDS

static void copy_buffer_flush(struct filling *self, struct proto_kafka_records *records) {
    if (self->copied.size)
        kafka_records_append(self->request, records, rt_buf_bytes(&self->copied));
    rt_buf_clear(&self->copied);
}

// Returns the part of the batch that lies within the entry, and adds the rest to `copied`.
static struct rt_bytes batch_build(struct filling *self, const struct broker_polled_entry *entry) {
    struct proto_pulsar_entry parts;
    rt_err err = proto_pulsar_entry_decode(rt_slice_bytes(entry->bytes), &parts);
    assert(!err);  // the poll has decoded it
    if (!entry->chunks.size)
        return broker_form_to_kafka(self->scratch, &parts, entry->offset, &self->copied);
    broker_form_chunks_to_kafka(self->scratch, &parts, rt_buf_bytes(&entry->chunks), entry->offset,
                                &self->copied);
    return (struct rt_bytes){0};
}

static void batch_rest_copy_or_share(struct filling *self, struct proto_kafka_records *records,
                                     struct rt_slice entry, struct rt_bytes rest) {
    if (rest.size < SHARED_BYTES_MIN) return rt_buf_append(&self->copied, rest);
    copy_buffer_flush(self, records);
    kafka_records_append_slice(self->request, records,
                               (struct rt_slice){entry.slab, rest.data, rest.size});
}

// Whether a gap in the offsets is sent as a transaction marker. kafkajs gets stuck at an empty
// batch. librdkafka takes one that comes alone for a record above its fetch size: it doubles that
// size, and from 1 GiB on reports an error. kafka-go and kafka-python 2.0 would hand a marker to
// the application, but they fetch with older versions.
static bool gap_needs_txn_marker(const struct filling *self, bool has_transactions) {
    return has_transactions || self->request->header.api_version >= MARKERS_SINCE;
}

// Fills `records` and returns how many entries it has used. The first batch of a response may
// exceed the limits. The records end before a partial message.
static size_t records_fill(struct filling *self, const struct kafka_session_partition *partition,
                           struct proto_kafka_records *records) {
    const struct broker_polled *polled = &partition->item->polled;
    size_t limit = self->bytes + partition->bytes_max, used = 0;
    size_t count = 0;
    while (count < polled->count && !polled->entries[count].is_partial) count++;
    const int64_t end = count < polled->count ? polled->entries[count].offset : polled->end;
    int64_t reached = polled->begin;
    if (limit > self->session->round.bytes_max) limit = self->session->round.bytes_max;
    for (; used < count && self->converted < self->converted_max &&
           (!self->bytes || self->bytes < limit);
         used++) {
        const struct broker_polled_entry *entry = &polled->entries[used];
        size_t before = self->copied.size;
        struct rt_bytes rest = batch_build(self, entry);
        size_t size = self->copied.size - before + rest.size;
        self->converted += size - rest.size;
        if (self->bytes && self->bytes + size > limit) {
            self->copied.size = before;
            break;
        }
        batch_rest_copy_or_share(self, records, entry->bytes, rest);
        self->bytes += size;
        if (size) reached = entry->behind.point.offset;
    }
    if (used == count && reached < end &&
        (!self->bytes || self->bytes + PROTO_KAFKA_GAP_BATCH_SIZE <= limit)) {
        proto_kafka_gap_batch_encode(
            end - 1, gap_needs_txn_marker(self, partition->item->has_transactions), &self->copied);
        self->bytes += PROTO_KAFKA_GAP_BATCH_SIZE;
    }
    copy_buffer_flush(self, records);
    return used;
}

static void internal_records_fill(struct filling *self, const struct kafka_internal_records *read,
                                  struct proto_kafka_records *records) {
    rt_buf_append(&self->copied, read->batch);
    if (read->is_gap)
        proto_kafka_gap_batch_encode(read->bounds.end - 1, gap_needs_txn_marker(self, false),
                                     &self->copied);
    if (self->bytes && self->bytes + self->copied.size > self->session->round.bytes_max)
        rt_buf_clear(&self->copied);
    self->bytes += self->copied.size;
    copy_buffer_flush(self, records);
}

// PARTITIONS

static void throttle_time_update(struct filling *self, const struct broker_poll_item *item) {
    uint64_t now_ns = rt_loop_now(self->request->server->loop);
    if (item->throttled_until_ns <= now_ns) {
        self->has_unthrottled |= item->polled.count > 0;
        return;
    }
    uint64_t wait_ns = item->throttled_until_ns - now_ns;
    if (!self->throttle_ns || wait_ns < self->throttle_ns) self->throttle_ns = wait_ns;
}

// Gives the consumer an error until it seeks past a chunked message that is too large. A part of it
// would be a wrong value, a null value a tombstone, and a gap a silent loss.
static bool partial_message_refuse(struct filling *self,
                                   const struct kafka_session_partition *partition) {
    const struct broker_polled *polled = &partition->item->polled;
    if (!polled->count || !polled->entries[0].is_partial ||
        polled->entries[0].offset > polled->begin)
        return false;
    if (rt_log_allows(&self->request->server->log_limit, KAFKA_LISTENER))
        rt_log_warn(KAFKA_LISTENER,
                    "a consumer has to seek behind a chunked message that is above %d MiB "
                    "topic=%.*s partition=%d offset=%lld",
                    BROKER_POLL_CHUNKED_BYTES_MAX >> 20, (int)partition->topic->name.size,
                    (const char *)partition->topic->name.data, (int)partition->key.index,
                    (long long)polled->begin);
    broker_poll_item_release(partition->item, 0);
    return true;
}

// Returns whether the partition has news for the client.
static bool partition_fill(struct filling *self, struct kafka_session_partition *partition,
                           struct proto_kafka_fetch_response_partition *out) {
    struct broker_poll_item *item = partition->item;
    out->partition_index = (int32_t)partition->key.index;
    out->error_code = item ? kafka_offsets_error(item->outcome) : partition->error;
    if (out->error_code == PROTO_KAFKA_KAFKA_STORAGE_ERROR &&
        self->request->header.api_version < STORAGE_ERROR_SINCE)
        out->error_code = PROTO_KAFKA_NOT_LEADER_OR_FOLLOWER;
    out->high_watermark = out->last_stable_offset = out->log_start_offset = -1;
    if (!item && !partition->is_internal) return true;
    if (item && partial_message_refuse(self, partition)) {
        out->error_code = PROTO_KAFKA_MESSAGE_TOO_LARGE;
        return true;
    }
    if (item) {
        throttle_time_update(self, item);
        broker_poll_item_release(item, records_fill(self, partition, &out->records));
    } else {
        internal_records_fill(self, partition->internal, &out->records);
    }
    if (out->error_code) return false;  // its topic is still being loaded
    const struct broker_offset_bounds *bounds = item ? &item->bounds : &partition->internal->bounds;
    out->high_watermark = bounds->end;
    out->last_stable_offset = bounds->stable;
    out->log_start_offset = bounds->start;
    if (!self->session->reads_uncommitted)
        out->aborted_transactions =
            PROTO_KAFKA_NEW(&self->request->arena, fetch_response_aborted_transaction, 0);
    bool has_moved = memcmp(&partition->told, bounds, sizeof(*bounds)) != 0;
    partition->told = *bounds;
    if (out->records.outside_size) partition->turn = self->session->serials++;
    return has_moved || out->records.outside_size;
}

static struct kafka_session_partition *changed_partition_of(struct rt_list *node) {
    return rt_container_of(node, struct broker_poll_item, news_link)->context;
}

static void failed_partitions_unbind(struct kafka_session *session) {
    kafka_session_drop_revoked(session);
    rt_list_each_safe (node, &session->round.news) {
        struct kafka_session_partition *partition = changed_partition_of(node);
        enum broker_offset_outcome outcome = partition->item->outcome;
        if (outcome && outcome != BROKER_OFFSETS_NOT_KNOWN)
            kafka_session_partition_unbind(partition, kafka_offsets_error(outcome));
    }
}

struct candidate {
    uint64_t turn;
    struct kafka_session_partition *partition;
};

static void response_candidate_add(struct rt_buf *candidates,
                                   struct kafka_session_partition *partition) {
    const struct candidate candidate = {partition->turn, partition};
    rt_buf_append(candidates, RT_BYTES(&candidate, sizeof(candidate)));
}

static int candidate_compare_by_turn(const void *a, const void *b) {
    const struct candidate *x = a, *y = b;
    return (x->turn > y->turn) - (x->turn < y->turn);
}

// Lists the partitions that the response may name, in their order.
static void response_partitions_list(struct kafka_session *session, bool is_full,
                                     struct rt_buf *list) {
    if (is_full) {
        rt_list_each (node, &session->fetched)
            response_candidate_add(list,
                                   rt_container_of(node, struct kafka_session_partition, link));
        return;
    }
    rt_list_each (node, &session->round.news)
        response_candidate_add(list, changed_partition_of(node));
    rt_list_each (node, &session->unbound)
        response_candidate_add(list,
                               rt_container_of(node, struct kafka_session_partition, unbound_link));
    for (struct rt_list *node = session->fetched.next;
         session->has_internal && node != &session->fetched; node = node->next) {
        struct kafka_session_partition *partition =
            rt_container_of(node, struct kafka_session_partition, link);
        if (partition->is_internal) response_candidate_add(list, partition);
    }
    if (list->size)
        qsort(list->data, list->size / sizeof(struct candidate), sizeof(struct candidate),
              candidate_compare_by_turn);
}

// Consecutive partitions of the same topic share an item of the response.
static void topics_fill(struct filling *self, const struct candidate *candidates, size_t count,
                        bool is_full) {
    struct proto_kafka_fetch_response *response = self->request->response;
    struct rt_arena *arena = &self->request->arena;
    struct proto_kafka_fetch_response_partition *next =
        PROTO_KAFKA_NEW(arena, fetch_response_partition, count);
    const struct kafka_session_topic *topic = NULL;
    size_t runs = 0;
    for (size_t i = 0; i < count; i++)
        runs += !i || candidates[i].partition->topic != candidates[i - 1].partition->topic;
    response->responses = PROTO_KAFKA_NEW(arena, fetch_response_topic, runs);
    for (size_t i = 0; i < count; i++) {
        if (!partition_fill(self, candidates[i].partition, next) && !is_full) continue;
        response->responses_count += candidates[i].partition->topic != topic;
        topic = candidates[i].partition->topic;
        struct proto_kafka_fetch_response_topic *out =
            &response->responses[response->responses_count - 1];
        assert(topic);
        out->topic = topic->name;
        if (!out->partitions_count++) out->partitions = next;
        next++;
    }
}

static size_t bytes_to_copy(const struct broker_polled *polled) {
    size_t bytes = 0;
    for (size_t i = 0; i < polled->count; i++) {
        struct broker_entry_facts facts;
        const rt_err err = broker_entry_facts(rt_slice_bytes(polled->entries[i].bytes), &facts);
        if (err || !facts.needs_conversion) return polled->bytes;  // it is in Pulsar's form
        if (facts.parts.payload.size < SHARED_BYTES_MIN) bytes += facts.parts.payload.size;
    }
    return bytes;
}

size_t kafka_fetch_bytes_to_copy(const struct kafka_session *session) {
    size_t bytes = 0;
    rt_list_each (node, &session->round.news)
        bytes += bytes_to_copy(&changed_partition_of(node)->item->polled);
    return bytes;
}

size_t kafka_fetch_converted_max(struct kafka_conn *conn) {
    struct rt_account *account = broker_principal_account(&conn->principal);
    bool is_busy = rt_account_contends(account, conn->server->loop, RT_RESOURCE_LOOPS) ||
                   kafka_conn_lacks_memory(conn);
    return is_busy ? BUSY_CONVERTED_BYTES_MAX : SIZE_MAX;
}

void kafka_fetch_response_fill(struct kafka_request *request, struct kafka_session *session,
                               bool is_full, size_t converted_max) {
    struct proto_kafka_fetch_response *response = request->response;
    struct kafka_fetches *fetches = request->server->states[KAFKA_FETCH];
    struct filling filling = {.request = request,
                              .session = session,
                              .scratch = &fetches->scratch,
                              .converted_max = converted_max};
    fetches->scratch.pulsar_plain_max = broker_expansion_max(request->server->loop);
    struct rt_buf candidates = {0};
    failed_partitions_unbind(session);
    response_partitions_list(session, is_full, &candidates);
    topics_fill(&filling, (const void *)candidates.data, candidates.size / sizeof(struct candidate),
                is_full);
    assert(rt_list_is_empty(&session->round.news));
    if (filling.bytes) session->converts = filling.converted > filling.bytes / 2;
    uint64_t throttle_ms = (filling.throttle_ns + RT_NS_PER_MS - 1) / RT_NS_PER_MS;
    if (!filling.has_unthrottled)
        response->throttle_time_ms =
            throttle_ms < THROTTLE_MAX_MS ? (int32_t)throttle_ms : THROTTLE_MAX_MS;
    kafka_quota_charge_fetch(request, filling.bytes, &response->throttle_time_ms);
    rt_buf_fini(&candidates);
    rt_buf_fini(&filling.copied);
    broker_form_scratch_trim(&fetches->scratch);
}
