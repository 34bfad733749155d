// Fetches taken messages of batches. A batch can only be decoded from its beginning, so it is read
// once for a whole section of its messages, and recently used sections stay in memory.
#include <assert.h>

#include "broker/service/backlogs/state.h"

enum { SECTION_MESSAGES = 16384, SECTIONS_BYTES_MAX = 64 << 20, IDLE_MS = 1000 };

struct section_key {
    uint64_t ordinal, first_index;
};

struct backlog_section {
    struct section_key key;
    UT_hash_handle hh;
    struct broker_backlog *backlog;
    struct rt_list fetches;  // While it has any, it is being read or `serving` is deferred.
    struct rt_list link;     // Otherwise it is in `idle`.
    struct rt_task serving;
    uint64_t used_ns;
    struct rt_slice entry;
    struct broker_entry_facts facts;
    struct rt_buf messages;  // struct broker_message, which hold their payloads
    struct rt_arena arena;   // their other parts
    size_t bytes;
    struct rt_charge charge;
};

struct fetch {
    struct rt_list link;
    struct broker_backlog_id id;
    struct broker_backlog_op *op;
};

// Returns NULL if `at` is past the last message.
static struct broker_message *section_message(const struct backlog_section *section, size_t at) {
    struct broker_message *messages = (void *)section->messages.data;
    return at < section->messages.size / sizeof(*messages) ? &messages[at] : NULL;
}

// FREEING

static void section_free(struct backlog_section *section) {
    struct broker_backlog_cache *cache = section->backlog->cache;
    struct broker_message *message;
    assert(section->backlog->sections && rt_list_is_empty(&section->fetches));
    HASH_DEL(section->backlog->sections, section);
    rt_list_remove(&section->link);
    cache->bytes -= section->bytes;
    rt_charge_end(&section->charge);
    if (rt_list_is_empty(&cache->idle)) rt_timer_cancel(&cache->expiry);
    for (size_t i = 0; (message = section_message(section, i)); i++)
        rt_slice_drop(&message->payload);
    rt_slice_drop(&section->entry);
    rt_buf_fini(&section->messages);
    rt_arena_fini(&section->arena);
    rt_free(section);
}

// The latest section may exceed the limit.
static void sections_trim(struct rt_timer *timer) {
    struct broker_backlog_cache *cache =
        rt_container_of(timer, struct broker_backlog_cache, expiry);
    rt_list_each_safe (node, &cache->idle) {
        struct backlog_section *section = rt_container_of(node, struct backlog_section, link);
        uint64_t end_ns = section->used_ns + IDLE_MS * RT_NS_PER_MS;
        bool fits = node == cache->idle.prev || (cache->bytes <= SECTIONS_BYTES_MAX &&
                                                 !rt_budget_is_scarce(section->charge.budget));
        if (fits && rt_loop_now(timer->loop) < end_ns) return rt_timer_at(timer, end_ns);
        section_free(section);
    }
}

void broker_backlog_cache_init(struct broker_backlog_cache *cache, struct rt_loop *loop) {
    cache->bytes = 0;
    rt_list_init(&cache->idle);
    rt_timer_init(&cache->expiry, loop, sections_trim, "backlog.rereading");
}

void backlog_rereading_end(struct broker_backlog *self) {
    for (struct backlog_section *section = self->sections, *next; section; section = next) {
        next = section->hh.next;
        if (rt_list_is_empty(&section->fetches)) section_free(section);
    }
}

// DECODING

static struct rt_bytes bytes_copy(struct backlog_section *section, struct rt_bytes bytes) {
    section->bytes += bytes.size;
    return bytes.size ? rt_arena_copy(&section->arena, bytes) : RT_BYTES_LITERAL("");
}

static void message_copy(struct backlog_section *section, struct broker_message message) {
    size_t size = message.properties_count * sizeof(*message.properties);
    struct proto_pulsar_property *properties = size ? rt_arena_alloc(&section->arena, size) : NULL;
    for (size_t i = 0; properties && i < message.properties_count; i++) {
        properties[i].key = bytes_copy(section, message.properties[i].key);
        properties[i].value = bytes_copy(section, message.properties[i].value);
    }
    message.properties = properties;
    message.payload = rt_slice_hold(message.payload);
    message.key = bytes_copy(section, message.key);
    message.ordering_key = bytes_copy(section, message.ordering_key);
    // All messages of an entry share the producer name and the schema version.
    const struct broker_message *first = section_message(section, 0);
    message.producer_name =
        first ? first->producer_name : bytes_copy(section, message.producer_name);
    message.schema_version =
        first ? first->schema_version : bytes_copy(section, message.schema_version);
    section->bytes += sizeof(message) + size;
    rt_buf_append(&section->messages, RT_BYTES(&message, sizeof(message)));
}

// One payload keeps the whole expanded batch in memory, so all payloads count.
static rt_err section_fill(struct backlog_section *section, struct rt_slice entry) {
    struct backlog_unpacking unpacking;
    if (broker_entry_facts(rt_slice_bytes(entry), &section->facts)) return RT_ECORRUPT;
    section->entry = rt_slice_hold(entry);
    section->bytes = sizeof(*section) + entry.size;
    backlog_unpacking_open(&unpacking, rt_loop_slabs(section->backlog->loop), &(struct rt_buf){0},
                           entry);
    for (; unpacking.message; backlog_unpacking_next(&unpacking)) {
        section->bytes += unpacking.message->payload.size;
        if (unpacking.index / SECTION_MESSAGES == section->key.first_index / SECTION_MESSAGES)
            message_copy(section, *unpacking.message);
    }
    backlog_unpacking_close(&unpacking);
    section->backlog->cache->bytes += section->bytes;
    rt_charge_set(&section->charge, backlog_budget(section->backlog), section->bytes);
    return RT_OK;
}

// SERVING

static void fetch_complete(const struct backlog_section *section, const struct fetch *fetch,
                           rt_err err) {
    const struct broker_backlog *self = section->backlog;
    if (err) return fetch->op->done(fetch->op, err);
    const struct broker_backlog_message message = {
        .id = fetch->id,
        .decoded = section_message(section, fetch->id.index % SECTION_MESSAGES),
        .entry = section->entry,
        .parts = &section->facts.parts,
        .failures = backlog_failures_of(self, backlog_key_of(self, fetch->id)),
        .was_delivered = section->key.ordinal <= self->checkpoint.delivered};
    fetch->op->message = &message;
    fetch->op->done(fetch->op, message.decoded ? RT_OK : RT_ENOTFOUND);
}

static void section_fetches_complete(struct backlog_section *section, rt_err err) {
    struct broker_backlog *self = section->backlog;
    while (!rt_list_is_empty(&section->fetches)) {
        struct fetch *fetch = rt_container_of(section->fetches.next, struct fetch, link);
        fetch_complete(section, fetch, self->topic ? err : RT_ECLOSED);
        rt_list_pop_front(&section->fetches);
        rt_free(fetch);
        backlog_operation_end(self);
    }
    if (err || !self->topic) return section_free(section);
    section->used_ns = rt_loop_now(self->loop);
    rt_list_push_back(&self->cache->idle, &section->link);
    sections_trim(&self->cache->expiry);
}

static void section_complete_deferred(struct rt_task *task) {
    section_fetches_complete(rt_container_of(task, struct backlog_section, serving), RT_OK);
}

static void on_batch_entry_read(void *context, const struct managed_read *read, rt_err err) {
    struct backlog_section *section = context;
    if (err)
        return section_fetches_complete(section,
                                        err == RT_ENOTFOUND && !read->gone ? RT_EAGAIN : err);
    bool is_found = read->count && read->entries[0].ordinal == section->key.ordinal;
    section_fetches_complete(section, is_found ? section_fill(section, read->entries[0].payload)
                                               : RT_EAGAIN);
}

static struct backlog_section *section_read(struct broker_backlog *self, struct section_key key) {
    struct backlog_section *section = RT_NEW(struct backlog_section);
    section->key = key;
    section->backlog = self;
    rt_list_init(&section->fetches);
    rt_list_init(&section->link);
    rt_task_init(&section->serving, section_complete_deferred, "backlog.section");
    HASH_ADD(hh, self->sections, key, sizeof(key), section);
    backlog_read(self, key.ordinal, key.ordinal, on_batch_entry_read, section);
    return section;
}

void backlog_fetch_in_batch(struct broker_backlog *self, uint64_t ordinal,
                            struct broker_backlog_id id, struct broker_backlog_op *op) {
    const struct section_key key = {ordinal, id.index - id.index % SECTION_MESSAGES};
    struct backlog_section *section;
    HASH_FIND(hh, self->sections, &key, sizeof(key), section);
    if (!section) {
        section = section_read(self, key);
    } else if (rt_list_is_empty(&section->fetches)) {
        rt_list_remove(&section->link);
        rt_defer(self->loop, &section->serving);
    }
    struct fetch *fetch = rt_alloc(sizeof(*fetch));
    *fetch = (struct fetch){.id = id, .op = op};
    rt_list_push_back(&section->fetches, &fetch->link);
    self->operations++;
}
