// Each number in a call has 8 bytes, unless its size is given.
//
//   lookup  subject (1), flags (1), value, ledger, entry
//           -> outcome (1), bounds (3), offset, timestamp, ledger, entry, ordinal
//   read    offset, most bytes (4), wait in ms (4)
//           -> outcome (1), bounds (3), end; for each entry its offset, the one behind it, its
//           bytes
#include "broker/service/offsets/owners.h"

#include <assert.h>

#include "broker/service/rpc/remote_wire.h"
#include "broker/service/rpc/retry.h"
#include "broker/topic/entry_properties.h"
#include "broker/topic/topic.h"

#define LOOKUP_HANDLER "offsets.lookup"
#define READ_HANDLER "offsets.read"

static_assert(BROKER_OFFSET_LAST_TIERED == 9 && BROKER_OFFSETS_NONE == 7,
              "subjects and outcomes travel between releases by their numbers");

enum {
    ONLY_LOOKS = 1,
    READS_UNCOMMITTED = 2,
    AVOIDS_STORE = 4,
    DATES_NEXT_RECORD = 8,
    BY_PUBLISH_TIME = 16,
    ONLY_BISECTS = 32
};

static const struct broker_refusal malformed = {BROKER_REASON_NOT_ALLOWED, "The call is malformed"};

const struct broker_refusal *broker_offset_refusal(enum broker_offset_outcome outcome) {
    static const struct broker_refusal unreadable = {BROKER_REASON_STORAGE,
                                                     "The topic's entries cannot be read now"};
    static const struct broker_refusal away = {
        BROKER_REASON_NOT_READY, "The topic is being loaded, or moves to another broker"};
    return outcome == BROKER_OFFSETS_UNREADABLE ? &unreadable : &away;
}

static int64_t number_read(struct rt_reader *r) {
    return (int64_t)rt_read_be64(r);
}

static void number_write(struct rt_writer *w, int64_t number) {
    rt_write_be64(w, (uint64_t)number);
}

static void head_write(struct rt_writer *w, enum broker_offset_outcome outcome,
                       const struct broker_offset_bounds *bounds) {
    rt_write_u8(w, (uint8_t)outcome);
    number_write(w, bounds->start);
    number_write(w, bounds->stable);
    number_write(w, bounds->end);
}

static enum broker_offset_outcome head_read(struct rt_reader *r,
                                            struct broker_offset_bounds *bounds) {
    const uint8_t outcome = rt_read_u8(r);
    bounds->start = number_read(r);
    bounds->stable = number_read(r);
    bounds->end = number_read(r);
    return outcome <= BROKER_OFFSETS_NONE ? outcome : BROKER_OFFSETS_NOT_KNOWN;
}

// A refusal lets the caller look the owner up again.
static void call_reply(struct broker_remote_request *request, enum broker_offset_outcome outcome,
                       struct rt_buf *bytes) {
    broker_remote_answer(request,
                         outcome == BROKER_OFFSETS_NOT_HERE ? broker_offset_refusal(outcome) : NULL,
                         rt_buf_bytes(bytes));
    rt_buf_fini(bytes);
}

bool broker_owner_call_is_valid(struct broker_remote_request *request, const struct rt_reader *r) {
    if (rt_reader_done(r) && request->topic->is_persistent &&
        !broker_topic_is_internal(request->topic))
        return true;
    broker_remote_answer(request, &malformed, RT_BYTES(NULL, 0));
    return false;
}

// LOOKUPS

struct served_lookup {
    struct broker_offset_lookup lookup;
    struct broker_remote_request *request;
};

static void on_served_lookup_done(struct broker_offset_lookup *lookup,
                                  enum broker_offset_outcome outcome) {
    struct served_lookup *self = rt_container_of(lookup, struct served_lookup, lookup);
    struct rt_buf bytes = {0};
    struct rt_writer w = rt_writer_into(&bytes);
    head_write(&w, outcome, &lookup->answer.bounds);
    number_write(&w, lookup->answer.offset);
    number_write(&w, lookup->answer.timestamp);
    number_write(&w, lookup->answer.position.ledger);
    number_write(&w, lookup->answer.position.entry);
    number_write(&w, (int64_t)lookup->answer.ordinal);
    call_reply(self->request, outcome, &bytes);
    rt_free(self);
}

static void lookup_serve(struct broker_remote_request *request) {
    struct rt_reader r = rt_reader_over(request->bytes);
    const uint8_t subject = rt_read_u8(&r);
    const uint8_t flags = rt_read_u8(&r);
    struct broker_offset_request query = {.subject = subject,
                                          .reads_uncommitted = flags & READS_UNCOMMITTED,
                                          .avoids_store = flags & AVOIDS_STORE,
                                          .dates_next_record = flags & DATES_NEXT_RECORD,
                                          .by_publish_time = flags & BY_PUBLISH_TIME,
                                          .only_bisects = flags & ONLY_BISECTS};
    query.value = number_read(&r);
    query.position.ledger = number_read(&r);
    query.position.entry = number_read(&r);
    if (subject == BROKER_OFFSET_DELETE_BELOW || subject > BROKER_OFFSET_LAST_TIERED)
        rt_reader_fail(&r);
    if (!broker_owner_call_is_valid(request, &r)) return;
    struct served_lookup *self = RT_NEW(struct served_lookup);
    self->request = request;
    self->lookup = (struct broker_offset_lookup){
        .query = query, .only_looks = flags & ONLY_LOOKS, .done = on_served_lookup_done};
    broker_offset_lookup_start(request->service, request->topic, &self->lookup);
}

struct sent_lookup {
    struct broker_retried_call call;
    struct broker_offset_lookup *lookup;
    struct broker_service *service;
};

static void on_lookup_reply(struct broker_retried_call *call, const struct broker_refusal *refusal,
                            struct rt_bytes bytes) {
    struct sent_lookup *self = rt_container_of(call, struct sent_lookup, call);
    struct broker_offset_answer *answer = &self->lookup->answer;
    struct rt_reader r = rt_reader_over(refusal ? RT_BYTES(NULL, 0) : bytes);
    const enum broker_offset_outcome outcome = head_read(&r, &answer->bounds);
    answer->offset = number_read(&r);
    answer->timestamp = number_read(&r);
    answer->position.ledger = number_read(&r);
    answer->position.entry = number_read(&r);
    answer->ordinal = (uint64_t)number_read(&r);
    self->lookup->done(self->lookup, rt_reader_failed(&r) ? BROKER_OFFSETS_NOT_HERE : outcome);
    broker_service_unref(self->service);
    rt_free(self);
}

void broker_offset_lookup_at_owner(struct broker_service *service, const struct broker_name *name,
                                   struct broker_offset_lookup *lookup) {
    const struct broker_offset_request *query = &lookup->query;
    struct sent_lookup *self = RT_NEW(struct sent_lookup);
    struct rt_buf bytes = {0};
    struct rt_writer w = rt_writer_into(&bytes);
    rt_write_u8(&w, (uint8_t)query->subject);
    rt_write_u8(&w, (uint8_t)((lookup->only_looks ? ONLY_LOOKS : 0) |
                              (query->reads_uncommitted ? READS_UNCOMMITTED : 0) |
                              (query->avoids_store ? AVOIDS_STORE : 0) |
                              (query->dates_next_record ? DATES_NEXT_RECORD : 0) |
                              (query->by_publish_time ? BY_PUBLISH_TIME : 0) |
                              (query->only_bisects ? ONLY_BISECTS : 0)));
    number_write(&w, query->value);
    number_write(&w, query->position.ledger);
    number_write(&w, query->position.entry);
    self->lookup = lookup;
    self->service = service;
    self->call = (struct broker_retried_call){
        .remote = {.handler = LOOKUP_HANDLER, .topic = name->full, .bytes = rt_buf_bytes(&bytes)},
        .retry_ms = BROKER_OWNER_TIMEOUT_MS,
        .done = on_lookup_reply};
    broker_service_ref(service);
    broker_retried_call_start(service, &self->call);
    rt_buf_fini(&bytes);
}

// READING A TOPIC OF THIS BROKER

void broker_owner_poll_start(struct broker_owner_poll *self, struct broker_service *service,
                             const struct broker_name *name, const struct broker_owner_read *read) {
    if (!self->poll) {
        self->poll = broker_poll_new(service, false);
        broker_poll_limit_chunked(self->poll, BROKER_OWNER_CHUNKED_BYTES_MAX);
        self->item = broker_poll_item_add(self->poll, name, NULL);
    }
    broker_poll_item_seek(self->item, read->offset, read->bytes_max);
    self->round.bytes_max = read->bytes_max;
    self->round.wait_ms =
        read->wait_ms < BROKER_OWNER_WAIT_MAX_MS ? read->wait_ms : BROKER_OWNER_WAIT_MAX_MS;
    broker_poll_start(self->poll, &self->round);
}

void broker_owner_poll_close(struct broker_owner_poll *self) {
    if (!self->poll) return;
    broker_poll_item_remove(self->item);
    broker_poll_free(self->poll);
    self->poll = NULL;
}

// Returns an entry with the whole message, or the last chunk if it is partial.
static struct rt_slice chunks_join(const struct broker_polled_entry *entry, struct rt_loop *loop) {
    struct proto_pulsar_entry parts;
    struct rt_buf whole = {0};
    if (!entry->chunks.size || proto_pulsar_entry_decode(rt_slice_bytes(entry->bytes), &parts))
        return rt_slice_hold(entry->bytes);
    const struct rt_slice joined =
        broker_entry_join_chunks(parts, rt_buf_bytes(&entry->chunks), &whole)
            ? rt_slice_hold(entry->bytes)
            : rt_slice_copy(rt_loop_slabs(loop), entry->chunks_charge.budget, rt_buf_bytes(&whole));
    rt_buf_fini(&whole);
    return joined;
}

struct broker_owner_result broker_owner_poll_collect(struct broker_owner_poll *self,
                                                     struct broker_service *service) {
    const struct broker_polled *polled = &self->item->polled;
    struct broker_owner_result result = {
        .outcome = self->item->outcome,
        .bounds = self->item->bounds,
        .polled = {.begin = polled->begin, .end = polled->end, .bytes = polled->bytes}};
    for (size_t i = 0; i < polled->count; i++) {
        const struct broker_polled_entry *entry = &polled->entries[i];
        broker_polled_add(&result.polled,
                          (struct broker_polled_entry){.bytes = chunks_join(entry, service->loop),
                                                       .offset = entry->offset,
                                                       .behind = entry->behind});
    }
    broker_poll_item_release(self->item, polled->count);
    if (result.outcome && result.outcome != BROKER_OFFSETS_NOT_KNOWN) broker_owner_poll_close(self);
    return result;
}

// READS BETWEEN BROKERS. The owner keeps nothing between them. The topic remembers where the last
// reads have ended, so the next one needs no search.

struct served_read {
    struct broker_owner_poll poll;
    struct broker_remote_request *request;
};

static void on_served_poll_done(struct broker_poll_round *round) {
    struct served_read *self = rt_container_of(round, struct served_read, poll.round);
    struct broker_owner_result result =
        broker_owner_poll_collect(&self->poll, self->request->service);
    struct rt_buf bytes = {0};
    struct rt_writer w = rt_writer_into(&bytes);
    broker_owner_poll_close(&self->poll);
    head_write(&w, result.outcome, &result.bounds);
    number_write(&w, result.polled.end);
    for (size_t i = 0; i < result.polled.count; i++) {
        const struct broker_polled_entry *entry = &result.polled.entries[i];
        number_write(&w, entry->offset);
        number_write(&w, entry->behind.point.offset);
        broker_sized_write(&w, rt_slice_bytes(entry->bytes));
    }
    broker_polled_reset(&result.polled, 0);
    call_reply(self->request, result.outcome, &bytes);
    rt_free(self);
}

static void read_serve(struct broker_remote_request *request) {
    struct rt_reader r = rt_reader_over(request->bytes);
    struct broker_owner_read read = {.offset = number_read(&r)};
    read.bytes_max = rt_read_be32(&r);
    read.wait_ms = rt_read_be32(&r);
    if (read.offset < 0 || !read.bytes_max) rt_reader_fail(&r);
    if (!broker_owner_call_is_valid(request, &r)) return;
    struct served_read *self = RT_NEW(struct served_read);
    self->request = request;
    self->poll.round.done = on_served_poll_done;
    broker_owner_poll_start(&self->poll, request->service, request->topic, &read);
}

void broker_owner_read_prepare(const struct broker_owner_read *read,
                               struct broker_remote_call *call, struct rt_buf *bytes) {
    struct rt_writer w = rt_writer_into(bytes);
    number_write(&w, read->offset);
    rt_write_be32(&w, read->bytes_max);
    rt_write_be32(&w, read->wait_ms);
    call->handler = READ_HANDLER;
    call->bytes = rt_buf_bytes(bytes);
}

bool broker_owner_result_decode(struct rt_slice answer, int64_t offset,
                                struct broker_owner_result *result) {
    struct rt_reader r = rt_reader_over(rt_slice_bytes(answer));
    struct broker_polled *polled = &result->polled;
    result->outcome = head_read(&r, &result->bounds);
    *polled = (struct broker_polled){.begin = offset, .end = number_read(&r), .bytes = answer.size};
    while (rt_reader_left(&r) && !rt_reader_failed(&r)) {
        struct broker_polled_entry entry = {.offset = number_read(&r)};
        entry.behind.point.offset = number_read(&r);
        const struct rt_bytes bytes = broker_sized_read(&r);
        entry.bytes = rt_slice_hold((struct rt_slice){answer.slab, bytes.data, bytes.size});
        broker_polled_add(polled, entry);
        if (entry.offset < 0 || entry.offset >= entry.behind.point.offset) rt_reader_fail(&r);
    }
    if (rt_reader_done(&r) && polled->end >= offset) return true;
    broker_polled_reset(polled, offset);
    return false;
}

void broker_offset_owners_serve(struct broker_service *service) {
    if (broker_remote_has_handler(service, READ_HANDLER)) return;
    broker_remote_handler_add(
        service, &(struct broker_remote_handler){.name = LOOKUP_HANDLER, .run = lookup_serve});
    broker_remote_handler_add(
        service,
        &(struct broker_remote_handler){.name = READ_HANDLER, .run = read_serve, .is_bulk = true});
}
