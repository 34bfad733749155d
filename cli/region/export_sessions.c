// A data topic may delete a message once MQTT's shards have copied it to their logs, where it waits
// for sessions or is retained. This file collects those copies from beyond the fork.
//
// A copy does not name its place in the topic, so messages are told apart by their content. Equal
// ones are exported as often as a single holder has them, less the copies still in the topic.
// Their bytes wait in the spill, a file. Memory has an index of them, and the state of one shard at
// a time.
#include <stdlib.h>
#include <string.h>

#include "broker/forms/entry_facts.h"
#include "broker/listeners/mqtt/core/placement.h"
#include "broker/listeners/mqtt/operating/held.h"
#include "broker/listeners/mqtt/rules/conversion.h"
#include "broker/listeners/mqtt/rules/document.h"
#include "cli/messages/message_json.h"
#include "cli/region/export.h"
#include "runtime/digest/sha256.h"
#include "runtime/hash.h"
#include "runtime/text/base64.h"

// A message that is not known to be new counts as older if it was published so long before the cut.
// The margin covers the wait for its receipt, and the clocks of producers.
enum { OLDER_MS = 60000 };

// Copies are written in this order. The time is that of the publish, but no less than that of the
// copy before it in an inbox, since producers choose their own times.
struct rank {
    uint64_t time_ms, serial;
};

static int rank_compare(struct rank x, struct rank y) {
    if (x.time_ms != y.time_ms) return x.time_ms < y.time_ms ? -1 : 1;
    return (x.serial > y.serial) - (x.serial < y.serial);
}

// One occurrence of a content.
struct copy {
    struct copy *next;  // with the same content
    const struct content *content;
    struct rank rank;
    bool is_new, is_in_topic;
};

// An MQTT topic of which a data topic has copies.
struct name {
    const char *partition;  // where the data topic still has this name; NULL: nowhere
    bool has_value;         // one of the copies is its retained value
    UT_hash_handle hh;
};

struct content {
    struct export_copies *topic;
    struct name *name;
    struct content *next;            // with the same likeness
    uint8_t digest[RT_SHA256_SIZE];  // of the encoded message
    uint64_t offset;                 // of that in the spill
    uint64_t published_ms;
    uint32_t size;
    bool retain, is_value;
    struct copy *copies;
    uint64_t holder;       // the last one that had it
    struct copy **unseen;  // the link to the first copy that this holder has not had
};

// The contents that agree in what a topic and a shard store alike: time, name and payload.
struct likeness {
    uint8_t digest[RT_SHA256_SIZE];
    struct content *contents;
    UT_hash_handle hh;
};

struct export_copies {
    const char *topic;
    struct likeness *likenesses;
    struct name *names;
    struct rt_buf all;  // struct copy *
    struct rt_arena arena;
    struct rt_buf scratch, key;
    uint64_t last_serial;
    uint64_t holder;       // the last one that had a copy
    struct rank previous;  // of that copy
    UT_hash_handle hh;
};

const char *export_copies_topic(const struct export_copies *copies) {
    return copies->topic;
}

struct export_copies *export_copies_next(const struct export_copies *copies) {
    return copies->hh.next;
}

static struct likeness *likeness_find(struct export_copies *self, uint64_t time_ms,
                                      struct rt_bytes name, struct rt_bytes payload,
                                      uint8_t digest[RT_SHA256_SIZE]) {
    const uint64_t head[] = {time_ms, name.size};
    struct likeness *likeness;
    rt_buf_clear(&self->scratch);
    rt_buf_append(&self->scratch, RT_BYTES(head, sizeof(head)));
    rt_buf_append(&self->scratch, name);
    rt_buf_append(&self->scratch, payload);
    rt_sha256_of(rt_buf_bytes(&self->scratch), digest);
    HASH_FIND(hh, self->likenesses, digest, RT_SHA256_SIZE, likeness);
    return likeness;
}

static struct name *name_find(const struct export_copies *self, struct rt_bytes text) {
    struct name *name = NULL;
    if (text.size) HASH_FIND(hh, self->names, text.data, text.size, name);
    return name;
}

// COLLECTING

static struct export_copies *topic_ensure(struct export *export, struct rt_bytes space,
                                          struct rt_bytes origin) {
    struct export_copies *self;
    struct rt_buf name = {0};
    if (origin.size && !rt_bytes_equal(origin, MQTT_DEFAULT_ORIGIN))
        rt_buf_append(&name, origin);
    else
        rt_buf_print(&name, "persistent://%.*s/" MQTT_DEFAULT_TOPIC, (int)space.size,
                     (const char *)space.data);
    HASH_FIND(hh, export->copies, name.data, name.size, self);
    if (!self) {
        self = RT_NEW(struct export_copies);
        self->topic = rt_arena_text(&self->arena, rt_buf_bytes(&name));
        HASH_ADD_KEYPTR(hh, export->copies, self->topic, name.size, self);
    }
    rt_buf_fini(&name);
    return self;
}

static struct name *name_ensure(struct export_copies *self, struct rt_bytes text) {
    struct name *name = name_find(self, text);
    if (name) return name;
    const struct rt_bytes key = rt_arena_copy(&self->arena, text);
    name = rt_arena_zero(&self->arena, 1, sizeof(*name));
    HASH_ADD_KEYPTR(hh, self->names, key.data, key.size, name);
    return name;
}

static void *content_ensure(void *context, struct rt_bytes space, struct rt_bytes encoded) {
    struct export *export = context;
    const struct mqtt_message message = mqtt_message_decode_valid(encoded);
    struct export_copies *self = topic_ensure(export, space, message.origin);
    uint8_t digest[RT_SHA256_SIZE];
    struct likeness *likeness =
        likeness_find(self, message.published_ms, message.topic, message.payload, digest);
    if (!likeness) {
        likeness = rt_arena_zero(&self->arena, 1, sizeof(*likeness));
        memcpy(likeness->digest, digest, sizeof(digest));
        HASH_ADD(hh, self->likenesses, digest, sizeof(digest), likeness);
    }
    struct content *content = likeness->contents;
    rt_sha256_of(encoded, digest);
    while (content && memcmp(content->digest, digest, sizeof(digest)) != 0) content = content->next;
    if (content) return content;
    content = rt_arena_alloc(&self->arena, sizeof(*content));
    *content = (struct content){.topic = self,
                                .name = name_ensure(self, message.topic),
                                .next = likeness->contents,
                                .offset = export_spill_append(export, encoded),
                                .published_ms = message.published_ms,
                                .size = (uint32_t)encoded.size,
                                .retain = message.retain};
    memcpy(content->digest, digest, sizeof(digest));
    return likeness->contents = content;
}

// A known copy moves behind the holder's previous one, since another holder may have lacked that.
static void held_message_add(void *context, const struct mqtt_held_message *held) {
    struct export *export = context;
    struct content *content = held->kept;
    struct export_copies *self = content->topic;
    content->is_value |= held->is_value;
    content->name->has_value |= held->is_value;
    export->holders += held->is_first;
    if (content->holder != export->holders) content->unseen = &content->copies;
    if (self->holder != export->holders) self->previous = (struct rank){0};
    content->holder = self->holder = export->holders;
    struct copy *copy = *content->unseen;
    if (!copy) {
        copy = *content->unseen = rt_arena_zero(&self->arena, 1, sizeof(*copy));
        copy->content = content;
        copy->rank = (struct rank){content->published_ms, ++self->last_serial};
        rt_buf_append(&self->all, RT_BYTES(&copy, sizeof(struct copy *)));
    }
    if (rank_compare(copy->rank, self->previous) < 0)
        copy->rank = (struct rank){self->previous.time_ms, ++self->last_serial};
    self->previous = copy->rank;
    // Each new subscription gets a new copy of a retained message, however old that is.
    copy->is_new |= held->is_new && !content->retain;
    content->unseen = &copy->next;
}

// READING A SHARD'S LOG

typedef rt_err round_fn(struct mqtt_held *held, uint64_t number, struct rt_bytes entry);

struct shard {
    struct export_reading reading;
    const struct export_log *log;
    struct mqtt_held *held;
    round_fn *round;
    uint64_t entries;
    rt_err err;
};

static bool entry_process(struct export_reading *reading, struct rt_bytes entry) {
    struct shard *self = rt_container_of(reading, struct shard, reading);
    struct broker_entry_facts facts;
    self->entries++;
    self->err = broker_entry_facts(entry, &facts);
    if (!self->err) self->err = self->round(self->held, facts.sequence, facts.parts.payload);
    return !self->err;
}

static void round_run(struct shard *self, round_fn *round, bool needs_past) {
    struct export_span *spans = export_spans_of(self->log->ledgers);
    self->round = round;
    for (size_t i = 0; i < json_array_size(self->log->ledgers) && !self->err; i++) {
        const int64_t first = needs_past ? 0 : spans[i].fork;
        if (first >= 0) export_ledger_read(&self->reading, spans[i].ledger, first);
    }
    rt_free(spans);
}

void export_sessions_read(struct export *export, const struct export_log *log) {
    if (!rt_bytes_starts_with(rt_bytes_of(log->topic),
                              RT_BYTES_LITERAL(MQTT_SHARDS_TOPIC "-partition-")))
        return;
    struct shard self = {.reading = {export, log->topic, log->managed, entry_process, 0, 0},
                         .log = log,
                         .held = mqtt_held_open(content_ensure, export)};
    round_run(&self, mqtt_held_survey, false);
    if (self.entries) {
        round_run(&self, mqtt_held_replay, true);
        if (!self.err) self.err = mqtt_held_replay_end(self.held);
        round_run(&self, mqtt_held_fetch, false);
        if (!self.err) self.err = mqtt_held_visit(self.held, held_message_add);
    }
    if (self.err && !export->has_failed)
        export_gap_report(export, "%s, with retained messages and those for MQTT sessions: %s",
                          log->topic, rt_err_text(self.err));
    mqtt_held_close(self.held);
}

// WRITING

void export_copy_match(struct export_copies *self, const struct client_message *message) {
    uint8_t digest[RT_SHA256_SIZE];
    rt_buf_clear(&self->key);
    const bool is_decoded = message->key_is_base64 && !rt_base64_decode(message->key, &self->key);
    const struct rt_bytes key = is_decoded ? rt_buf_bytes(&self->key) : message->key;
    const struct likeness *likeness =
        likeness_find(self, message->publish_time_ms, key, message->data, digest);
    struct name *name = name_find(self, key);
    struct copy *newest = NULL;
    if (name && !name->partition) name->partition = message->topic;
    if (!likeness) return;
    for (const struct content *content = likeness->contents; content; content = content->next) {
        for (struct copy *copy = content->copies; copy; copy = copy->next) {
            if (!copy->is_in_topic && (!newest || rank_compare(copy->rank, newest->rank) > 0))
                newest = copy;
        }
    }
    if (newest) newest->is_in_topic = true;
}

static int copy_compare(const void *a, const void *b) {
    const struct copy *x = *(const struct copy *const *)a, *y = *(const struct copy *const *)b;
    return rank_compare(x->rank, y->rank);
}

// The order of different holders is not certain, so a retained message that has been replaced loses
// its flag. So does a deletion that a value has followed.
static bool is_replaced(const struct content *content, const struct mqtt_message *message) {
    return message->payload.size ? !content->is_value : content->name->has_value;
}

// Names the partition of the later messages with this name, so that an import keeps their order.
static void content_encode(const struct content *content, struct rt_bytes encoded,
                           struct mqtt_conversion *conversion, struct rt_buf *line) {
    struct mqtt_message held = mqtt_message_decode_valid(encoded);
    struct broker_message stored;
    held.retain &= !is_replaced(content, &held);
    mqtt_message_to_broker(conversion, &(struct mqtt_route){0}, &held, &stored);
    const struct client_message message = {
        .id = {.ledger = -1, .entry = -1, .partition = -1, .batch_index = -1},
        .topic = content->name->partition ? content->name->partition : content->topic->topic,
        .data = held.payload,
        .key = stored.key,
        .has_key = true,
        .properties = stored.properties,
        .properties_count = stored.properties_count,
        .publish_time_ms = held.published_ms};
    message_json_encode(&message, -1, line);
}

void export_copies_write(struct export *export, struct export_copies *self) {
    const uint64_t fork_ms = (uint64_t)json_integer_value(json_object_get(export->plan, "forkMs"));
    struct copy **all = (struct copy **)self->all.data;
    const size_t count = self->all.size / sizeof(struct copy *);
    struct mqtt_conversion conversion = {0};
    struct rt_buf encoded = {0};
    if (count) qsort((void *)all, count, sizeof(struct copy *), copy_compare);
    for (size_t i = 0; i < count; i++) {
        const struct content *content = all[i]->content;
        if (all[i]->is_in_topic) continue;
        if (!export_spill_read(export, content->offset, content->size, &encoded)) break;
        const bool is_older = !all[i]->is_new && content->published_ms < fork_ms - OLDER_MS;
        rt_buf_clear(&self->scratch);
        content_encode(content, rt_buf_bytes(&encoded), &conversion, &self->scratch);
        export_line_append(export, is_older ? EXPORT_OLDER : EXPORT_MESSAGES,
                           rt_buf_bytes(&self->scratch));
    }
    rt_buf_fini(&encoded);
    mqtt_conversion_fini(&conversion);
}

void export_copies_free(struct export *export) {
    struct export_copies *self, *next;
    HASH_ITER (hh, export->copies, self, next) {
        HASH_DEL(export->copies, self);
        HASH_CLEAR(hh, self->likenesses);
        HASH_CLEAR(hh, self->names);
        rt_buf_fini(&self->all);
        rt_buf_fini(&self->scratch);
        rt_buf_fini(&self->key);
        rt_arena_fini(&self->arena);
        rt_free(self);
    }
}
