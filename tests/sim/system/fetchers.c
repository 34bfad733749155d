#include "tests/sim/system/fetchers.h"

#include <assert.h>
#include <string.h>

#include "broker/service/fetch/fetch.h"
#include "broker/service/handles/handle.h"
#include "broker/topic/place.h"
#include "tests/sim/system/listener.h"

enum {
    BYTES_MAX = 4000,
    ENTRIES_MAX = 200,
    PAUSE_MS = 300,
    NAME_SIZE = 96,
    STORAGE_TIMEOUT_S = 30
};

// A fetch, and its result without references to the memory of the broker.
struct exchange {
    struct request request;
    struct stream *stream;  // NULL: the fetcher has stopped
    struct broker_fetch fetch;
    char topic[NAME_SIZE], refusal[160];
    enum broker_reason reason;
    uint64_t sent_ns;
    struct broker_fetched fetched;
    struct broker_fetched_entry entries[ENTRIES_MAX];
    uint8_t bytes[BYTES_MAX];
};

// A fetcher's view of one partition.
struct stream {
    struct audience_place place;
    unsigned partition, credit;
    struct exchange *exchange;  // NULL: it is not fetching
    struct rt_random random;
    struct broker_entry_decoder *decoder;  // NULL: it has no position yet
    struct proto_ml_position last;
};

static struct fetcher {
    struct stream streams[PARTITIONS_MAX];
    char trouble[200];
} fetchers[REGIONS][TOPICS][2];

static struct rt_slab_pool *pool;

static struct fetcher *fetcher_at(struct audience_place place) {
    return &fetchers[place.region][place.topic][audience_rows[place.audience].is_compacted];
}

#define EXCHANGE_OF(pointer, member) rt_container_of(pointer, struct exchange, member)

// IN THE BROKER

static void on_fetched(struct broker_fetch *fetch, const struct broker_refusal *refusal) {
    struct exchange *self = EXCHANGE_OF(fetch, fetch);
    size_t size = 0;
    snprintf(self->refusal, sizeof(self->refusal), "%s", refusal ? refusal->why : "");
    if (refusal) self->reason = refusal->reason;
    self->fetched = fetch->fetched;
    self->fetched.entries = self->entries;
    for (size_t i = 0; i < fetch->fetched.count; i++) {
        struct rt_bytes bytes = rt_slice_bytes(fetch->fetched.entries[i].bytes);
        if (size + bytes.size > (i ? fetch->range.bytes_max : BYTES_MAX))
            rule_broken("fetches keep their limit", "%s: more than %zu bytes", self->topic,
                        fetch->range.bytes_max);
        assert(i < ENTRIES_MAX);
        memcpy(self->bytes + size, bytes.data, bytes.size);
        self->entries[i] = fetch->fetched.entries[i];
        self->entries[i].bytes = rt_slice_static(RT_BYTES(self->bytes + size, bytes.size));
        size += bytes.size;
    }
    broker_fetched_fini(&fetch->fetched);
    request_answer(&self->request);
}

static void fetch_begin(struct request *request) {
    broker_fetch_start(request->service, &EXCHANGE_OF(request, request)->fetch);
}

static void fetch_abandon(struct request *request) {
    broker_fetch_abandon(&EXCHANGE_OF(request, request)->fetch);
}

// IN THE CLIENT

static void messages_report(struct stream *self, const struct broker_fetched_entry *entry) {
    const struct broker_message_id id = {
        .ledger = entry->position.ledger,
        .entry = entry->position.entry,
        .partition = run.partitions[self->place.topic] ? (int32_t)self->partition : -1};
    struct rt_slice bytes = rt_slice_copy(pool, NULL, rt_slice_bytes(entry->bytes));
    rt_err err = broker_entry_decode(self->decoder, bytes, &id);
    for (const struct broker_message *message;
         !err && (message = broker_entry_next_message(self->decoder, &err));) {
        const struct client_message delivered = {.id = {.ledger = id.ledger,
                                                        .entry = id.entry,
                                                        .partition = id.partition,
                                                        .batch_index = message->id.batch_index},
                                                 .data = rt_slice_bytes(message->payload),
                                                 .schema_version = message->schema_version};
        oracle_unacked_delivery(self->place, &delivered);
    }
    rt_slice_drop(&bytes);
    if (err)
        rule_broken("only what was sent arrives", "%s got the entry %lld:%lld: %s",
                    audience_text(self->place), (long long)id.ledger, (long long)id.entry,
                    rt_err_name(err));
}

static void position_advance(struct stream *self, struct proto_ml_position position) {
    if (broker_position_compare(position, self->last) <= 0)
        rule_broken("fetches go forward", "%s got %lld:%lld of partition %u behind %lld:%lld",
                    audience_text(self->place), (long long)position.ledger,
                    (long long)position.entry, self->partition, (long long)self->last.ledger,
                    (long long)self->last.entry);
    self->last = position;
}

static void result_take(struct stream *self, const struct exchange *exchange) {
    const struct broker_fetched *fetched = &exchange->fetched;
    for (const struct broker_fetched_entry *entry = fetched->entries;
         entry < fetched->entries + fetched->count; entry++) {
        position_advance(self, entry->position);
        messages_report(self, entry);
    }
    if (broker_position_compare(fetched->last, self->last)) position_advance(self, fetched->last);
}

static struct broker_fetch_range range_draw(struct stream *self) {
    static const size_t sizes[] = {1, 300, BYTES_MAX, BYTES_MAX};
    static const uint64_t waits_ms[] = {0, 20, 1000, 3000};
    struct broker_fetch_range range = {
        .start = self->last.ledger < 0 ? BROKER_FETCH_EARLIEST : BROKER_FETCH_AFTER,
        .after = self->last,
        .reads_compacted = audience_rows[self->place.audience].is_compacted};
    range.bytes_max = sizes[rt_random_below(&self->random, COUNT_OF(sizes))];
    range.wait_ms = waits_ms[rt_random_below(&self->random, COUNT_OF(waits_ms))];
    range.bytes_min = rt_random_below(&self->random, 8) ? 0 : range.bytes_max / 2;
    return range;
}

static void fetch_send(struct stream *self, uint64_t delay_ns) {
    static const struct broker_handle_user anybody = {.client = "model"};
    struct exchange *exchange = self->exchange;
    exchange->fetch = (struct broker_fetch){.topic = rt_bytes_of(exchange->topic),
                                            .range = range_draw(self),
                                            .user = &anybody,
                                            .done = on_fetched};
    exchange->sent_ns = now_ns();
    request_send(&exchange->request, self->place.region,
                 (unsigned)rt_random_below(&self->random, 4), delay_ns);
}

// A topic may be on its way to its owner at any time. A request that a fault has hit, to the object
// store or on a dead connection to a bookie, fails only with its time-out.
static bool is_refusal_excused(const struct exchange *exchange, unsigned region) {
    const uint64_t timeout_ns = SECONDS(STORAGE_TIMEOUT_S);
    uint64_t from_ns = exchange->sent_ns > timeout_ns ? exchange->sent_ns - timeout_ns : 0;
    if (exchange->reason == BROKER_REASON_STORAGE &&
        (faults_hit_bookies_since(region, from_ns) || !store_has_worked_since(from_ns)))
        return true;
    return exchange->reason == BROKER_REASON_NOT_READY ||
           oracle_calm_ns(region) > exchange->sent_ns;
}

static void on_ended(struct request *request) {
    struct exchange *exchange = EXCHANGE_OF(request, request);
    struct stream *self = exchange->stream;
    if (!self) return;
    struct fetcher *fetcher = fetcher_at(self->place);
    bool has_result = request->is_answered && !exchange->refusal[0];
    if (has_result) result_take(self, exchange);
    snprintf(fetcher->trouble, sizeof(fetcher->trouble), "partition %u at %lld:%lld: %s",
             self->partition, (long long)self->last.ledger, (long long)self->last.entry,
             request->is_answered ? exchange->refusal : "no answer");
    trace("%s, %s", audience_text(self->place), fetcher->trouble);
    if (request->is_answered && exchange->fetch.is_out_of_range)
        rule_broken("positions last", "%s, %s", audience_text(self->place), fetcher->trouble);
    if (request->is_answered && !has_result && !is_refusal_excused(exchange, self->place.region))
        rule_broken("nothing is refused without a reason", "%s, %s", audience_text(self->place),
                    fetcher->trouble);
    if (has_result && --self->credit == 0)
        self->exchange = NULL;
    else
        fetch_send(self, has_result && exchange->fetched.count ? 0 : MILLISECONDS(PAUSE_MS));
}

static void stream_open(struct stream *self, struct audience_place place, unsigned partition) {
    static uint64_t count;
    if (!pool) pool = rt_slab_pool_new(0);
    *self = (struct stream){.place = place,
                            .partition = partition,
                            .decoder = broker_entry_decoder_new(pool, 0),
                            .last = {-1, -1}};
    rt_random_split(&self->random, run.plan->seed + ++count, "fetches");
}

static void stream_start(struct stream *self) {
    struct exchange *exchange = self->exchange = RT_NEW(struct exchange);
    exchange->request =
        (struct request){.begin = fetch_begin, .abandon = fetch_abandon, .ended = on_ended};
    exchange->stream = self;
    snprintf(exchange->topic, NAME_SIZE, "persistent://" SPACE "/%s",
             partition_name(self->place.topic, self->partition));
    fetch_send(self, 0);
}

// WHAT STEPS CALL

void fetcher_grant(struct audience_place place, unsigned count) {
    for (unsigned p = 0; p < partition_count(place.topic); p++) {
        struct stream *stream = &fetcher_at(place)->streams[p];
        if (!stream->decoder) stream_open(stream, place, p);
        if (stream->credit < count) stream->credit = count;
        if (!stream->exchange) stream_start(stream);
    }
}

void fetcher_stop(struct audience_place place) {
    for (unsigned p = 0; p < PARTITIONS_MAX; p++) {
        struct stream *stream = &fetcher_at(place)->streams[p];
        if (!stream->exchange) continue;
        stream->exchange->stream = NULL;
        request_withdraw(&stream->exchange->request);
        stream->exchange = NULL;
        stream->credit = 0;
    }
}

void fetcher_rewind(struct audience_place place) {
    fetcher_stop(place);
    for (unsigned p = 0; p < PARTITIONS_MAX; p++) {
        struct stream *stream = &fetcher_at(place)->streams[p];
        if (stream->decoder) broker_entry_decoder_free(stream->decoder);
        stream->decoder = NULL;
    }
}

void fetchers_rewind(unsigned region, unsigned topic) {
    fetcher_rewind((struct audience_place){region, topic, FETCHER});
    fetcher_rewind((struct audience_place){region, topic, TABLE_FETCHER});
}

const char *fetcher_trouble(struct audience_place place) {
    return fetcher_at(place)->trouble;
}
