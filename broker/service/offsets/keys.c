// The call to the owner of a partition:
//
//   since (8), until (8), time for the search in ms (4), sized property, key
//   -> 1 if it is partial (1); for each message its offset (8) and time (8)
#include "broker/service/offsets/keys.h"

#include "broker/forms/entry_facts.h"
#include "broker/features/offsets/offsets.h"
#include "broker/features/queues/trace/key_search.h"
#include "broker/service/offsets/owners.h"
#include "broker/service/offsets/topic_access.h"
#include "broker/service/resolve.h"
#include "broker/service/rpc/remote_wire.h"

#define HANDLER "offsets.keys"

enum { CONCURRENT_PARTITIONS = 16, CALL_TIMEOUT_MS = 2000 };

// AT THE OWNER

struct found {
    struct proto_ml_position position;
    uint32_t index;
    uint64_t publish_ms;
};

struct serving {
    struct broker_remote_request *request;
    struct broker_wait wait;
    struct trace_key_search search;
    uint64_t until_ms;
    struct found found[BROKER_KEY_HITS_MAX];  // a ring with the last ones
    size_t count, numbered;
    struct broker_offset_query query;
    struct rt_buf answer;
};

static void search_reply_send(struct serving *self, enum broker_offset_outcome outcome) {
    broker_remote_answer(self->request, outcome ? broker_offset_refusal(outcome) : NULL,
                         rt_buf_bytes(&self->answer));
    if (self->search.topic) broker_topic_drop(self->search.topic);
    rt_buf_fini(&self->answer);
    rt_free(self);
}

static void on_hit_offset_found(struct broker_offset_query *query, rt_err err);

static void hit_offsets_find(struct serving *self) {
    if (self->numbered == self->count) return search_reply_send(self, BROKER_OFFSETS_OK);
    if (self->search.topic->state != BROKER_TOPIC_READY)
        return search_reply_send(self, BROKER_OFFSETS_NOT_HERE);
    struct proto_ml_position before = self->found[self->numbered % BROKER_KEY_HITS_MAX].position;
    before.entry--;
    self->query = (struct broker_offset_query){
        .query = {.subject = BROKER_OFFSET_BEHIND_POSITION, .position = before},
        .done = on_hit_offset_found};
    broker_offsets_query(self->search.topic, &self->query);
}

// Leaves out an entry that was trimmed meanwhile, which would get the offset of a later one.
static void on_hit_offset_found(struct broker_offset_query *query, rt_err err) {
    struct serving *self = rt_container_of(query, struct serving, query);
    const struct found *found = &self->found[self->numbered++ % BROKER_KEY_HITS_MAX];
    struct rt_writer w = rt_writer_into(&self->answer);
    if (err) return search_reply_send(self, service_offsets_query_outcome(err));
    if (broker_ordinal_of(managed_ledger_spans(self->search.topic->log), found->position)) {
        rt_write_be64(&w, (uint64_t)query->answer.offset + found->index);
        rt_write_be64(&w, found->publish_ms);
    }
    hit_offsets_find(self);
}

static bool on_key_match(struct trace_key_search *search, const struct trace_hit *hit) {
    struct serving *self = rt_container_of(search, struct serving, search);
    if (!hit->entry || (hit->messages->is_chunk && !hit->messages->is_last_chunk)) return true;
    const uint64_t publish_ms = broker_entry_time(&hit->messages->parts, hit->messages->publish_ms);
    if (publish_ms >= search->since_ms && publish_ms <= self->until_ms)
        self->found[self->count++ % BROKER_KEY_HITS_MAX] =
            (struct found){hit->position, hit->index, publish_ms};
    return true;
}

static void on_key_search_done(struct trace_key_search *search) {
    struct serving *self = rt_container_of(search, struct serving, search);
    const uint8_t is_partial = !search->has_reached_end || search->lost;
    if (search->err == RT_ECLOSED) return search_reply_send(self, BROKER_OFFSETS_NOT_HERE);
    rt_buf_append(&self->answer, RT_BYTES(&is_partial, sizeof(is_partial)));
    if (self->count > BROKER_KEY_HITS_MAX) self->numbered = self->count - BROKER_KEY_HITS_MAX;
    hit_offsets_find(self);
}

static void on_topic_loaded(struct broker_wait *wait, rt_err err) {
    struct serving *self = rt_container_of(wait, struct serving, wait);
    if (err) return search_reply_send(self, service_offsets_load_outcome(err));
    self->search.topic = wait->topic;
    broker_topic_hold(wait->topic);
    trace_key_search_start(&self->search);
}

static void search_serve(struct broker_remote_request *request) {
    struct rt_reader r = rt_reader_over(request->bytes);
    struct serving *self = RT_NEW(struct serving);
    struct trace_key_search *search = &self->search;
    search->since_ms = rt_read_be64(&r);
    self->until_ms = rt_read_be64(&r);
    const uint32_t time_ms = rt_read_be32(&r);
    search->property = broker_sized_read(&r);
    search->key = rt_read_rest(&r);
    if (time_ms > BROKER_KEY_SEARCH_MS) rt_reader_fail(&r);
    if (!broker_owner_call_is_valid(request, &r)) return rt_free(self);
    search->deadline_ns = rt_loop_now(request->service->loop) + time_ms * RT_NS_PER_MS;
    search->scan_max = UINT64_MAX;
    search->found = on_key_match;
    search->done = on_key_search_done;
    self->request = request;
    self->wait.done = on_topic_loaded;
    if (!service_offsets_topic_get(request->service, request->topic->full, &self->wait))
        search_reply_send(self, BROKER_OFFSETS_NOT_HERE);
}

void broker_key_queries_serve(struct broker_service *service) {
    broker_remote_handler_add(service, &(struct broker_remote_handler){
                                           .name = HANDLER, .run = search_serve, .is_bulk = true});
}

// ASKING

static struct broker_key_query *query_of(struct broker_fan_out *fan_out) {
    return rt_container_of(fan_out, struct broker_key_query, fan_out);
}

static bool call_prepare(struct broker_fan_out *fan_out, size_t index,
                         struct broker_remote_call *call, struct rt_arena *scratch) {
    struct broker_key_query *self = query_of(fan_out);
    const uint64_t now_ns = rt_loop_now(self->loop);
    struct rt_buf bytes = {0};
    struct rt_writer w = rt_writer_into(&bytes);
    self->is_partial |= now_ns >= self->deadline_ns;
    if (now_ns >= self->deadline_ns) return false;
    rt_write_be64(&w, self->since_ms);
    rt_write_be64(&w, self->until_ms);
    rt_write_be32(&w, (uint32_t)((self->deadline_ns - now_ns) / RT_NS_PER_MS));
    broker_sized_write(&w, self->property);
    rt_write_bytes(&w, self->key);
    call->handler = HANDLER;
    call->bytes = rt_arena_copy(scratch, rt_buf_bytes(&bytes));
    rt_buf_clear(&bytes);
    if (self->partitions) broker_partition_name(self->topic, (int64_t)index, &bytes);
    call->topic =
        self->partitions ? rt_arena_copy(scratch, rt_buf_bytes(&bytes)) : self->topic->full;
    rt_buf_fini(&bytes);
    return true;
}

static void hit_add(struct broker_key_query *self, struct broker_key_hit hit) {
    size_t at = self->count;
    if (self->count < BROKER_KEY_HITS_MAX) self->count++;
    for (; at && self->hits[at - 1].publish_ms <= hit.publish_ms; at--) {
        if (at < BROKER_KEY_HITS_MAX) self->hits[at] = self->hits[at - 1];
    }
    if (at < BROKER_KEY_HITS_MAX) self->hits[at] = hit;
}

static bool on_partition_reply(struct broker_fan_out *fan_out, size_t index,
                               const struct broker_refusal *refusal, struct rt_bytes answer) {
    struct broker_key_query *self = query_of(fan_out);
    struct rt_reader r = rt_reader_over(refusal ? RT_BYTES(NULL, 0) : answer);
    self->is_partial |= rt_read_u8(&r) != 0;
    while (rt_reader_left(&r) && !rt_reader_failed(&r)) {
        struct broker_key_hit hit = {(uint32_t)index, (int64_t)(rt_read_be64(&r) & INT64_MAX), 0};
        hit.publish_ms = rt_read_be64(&r);
        if (!rt_reader_failed(&r)) hit_add(self, hit);
    }
    self->is_partial |= rt_reader_failed(&r);
    return false;
}

static void on_all_replies(struct broker_fan_out *fan_out) {
    query_of(fan_out)->done(query_of(fan_out));
}

void broker_key_query_start(struct broker_service *service, struct broker_key_query *query) {
    query->loop = service->loop;
    query->deadline_ns = rt_loop_now(service->loop) + BROKER_KEY_SEARCH_MS * RT_NS_PER_MS;
    query->fan_out = (struct broker_fan_out){.count = query->partitions ? query->partitions : 1,
                                             .concurrency = CONCURRENT_PARTITIONS,
                                             .retry_ms = CALL_TIMEOUT_MS,
                                             .prepare = call_prepare,
                                             .answered = on_partition_reply,
                                             .done = on_all_replies};
    (void)broker_fan_out_start(service, &query->fan_out);  // the first call is never left out
}
