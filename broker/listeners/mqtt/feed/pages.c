#include "broker/listeners/mqtt/feed/pages.h"

#include <assert.h>

#include "broker/config/config.h"
#include "broker/listeners/mqtt/feed/access.h"
#include "broker/listeners/mqtt/rules/conversion.h"
#include "runtime/hash.h"

enum {
    FETCH_BYTES = 2 << 20,
    FETCH_WAIT_MS = 20000,
    // A page ends after the entry that takes its expanded size beyond this limit. At twice the
    // limit it ends even within a batch, since a small entry may expand to millions of messages.
    PAGE_BYTES_MAX = 4 << 20,
    TIGHT_PAGE_BYTES_MAX = 64 << 10,
    CACHED_BYTES_MAX = 8 << 20,  // of the pages of a partition that wait for slower readers
    ITEMS_FIRST = 4
};

// A partition as one namespace sees it. The loop's table of sources is `shared` of the feed.
struct mqtt_source {
    UT_hash_handle hh;
    struct mqtt_shards *shards;
    struct rt_buf key;          // the namespace, a blank, the partition
    struct rt_bytes partition;  // in `key`
    struct rt_list readers;
    struct rt_list pages;      // oldest first
    struct mqtt_usage memory;  // of the decoded pages
    uint64_t next_serial;
    struct broker_fetch_place place;
    struct mqtt_conversion conversion;
};

// DECODING

static struct mqtt_item *item_add(struct mqtt_page *page, struct mqtt_position position,
                                  enum mqtt_item_kind kind) {
    if (page->count == page->capacity) {
        page->capacity = 2 * page->capacity + page->fetch.fetched.count + ITEMS_FIRST;
        page->items = rt_realloc(page->items, page->capacity * sizeof(*page->items));
    }
    struct mqtt_item *item = &page->items[page->count++];
    item->position = position;
    item->kind = kind;
    item->version = (struct broker_version){0};
    page->bytes += sizeof(*item);
    return item;
}

static void message_add(struct mqtt_page *page, struct mqtt_position position,
                        const struct mqtt_message *message) {
    struct mqtt_message *copy = &item_add(page, position, MQTT_ITEM_MESSAGE)->message;
    struct rt_bytes *const fields[] = {&copy->topic, &copy->properties, &copy->client,
                                       &copy->role,  &copy->origin,     &copy->payload};
    const size_t count = sizeof(fields) / sizeof(fields[0]);
    size_t size = 0;
    assert(message->topic.size <= PROTO_MQTT_STRING_MAX);
    *copy = *message;
    for (size_t i = 0; i < count; i++) size += fields[i]->size;
    uint8_t *at = rt_arena_alloc(&page->arena, size);
    for (size_t i = 0; i < count; i++) {
        if (fields[i]->size) memcpy(at, fields[i]->data, fields[i]->size);
        fields[i]->data = at;
        at += fields[i]->size;
    }
    page->bytes += size;
}

// Sets the version of the last item.
static void last_item_set_version(struct mqtt_page *page,
                                  const struct broker_fetched_entry *entry) {
    struct proto_pulsar_entry parts;
    if (proto_pulsar_entry_decode(rt_slice_bytes(entry->bytes), &parts)) return;
    page->items[page->count - 1].version =
        broker_version_of(&parts, rt_bytes_of(page->source->shards->service->config->cluster));
}

// Returns false, and sets the end of the page, if the rest of the batch does not fit.
static bool entry_decode(struct mqtt_page *page, struct broker_entry_decoder *decoder,
                         const struct broker_fetched_entry *entry, const struct mqtt_rules *rules,
                         size_t bytes_max) {
    const struct mqtt_position whole = mqtt_position_behind(entry->position);
    const struct broker_message_id id = {
        .ledger = whole.ledger, .entry = whole.entry, .batch_index = -1};
    const struct broker_message *stored;
    rt_err err = broker_entry_decode(decoder, entry->bytes, &id);
    if (err == RT_EAGAIN) {
        item_add(page, whole, MQTT_ITEM_CHUNK)->chunk = rt_slice_hold(entry->bytes);
        page->bytes += entry->bytes.size;
        last_item_set_version(page, entry);
        return true;
    }
    while (!err && (stored = broker_entry_next_message(decoder, &err)) != NULL) {
        struct mqtt_position position = whole;
        struct mqtt_message message;
        if (stored->id.batch_index >= 0) position.index = (uint32_t)stored->id.batch_index;
        if (mqtt_position_compare(position, page->after) <= 0) continue;
        if (page->bytes >= bytes_max) {
            page->last = page->items[page->count - 1].position;
            return false;
        }
        if (mqtt_message_from_broker(&page->source->conversion, rules, page->source->partition,
                                     stored, &message)) {
            message_add(page, position, &message);
            if (message.retain) last_item_set_version(page, entry);
        } else {
            item_add(page, position, MQTT_ITEM_SKIPPED);
        }
    }
    if (err) item_add(page, whole, MQTT_ITEM_SKIPPED);
    return true;
}

// A page is decoded by its first reader, not when it arrives, since the rules may have changed
// while its fetch waited.
static void page_decode(struct mqtt_page *page, const struct mqtt_rules *rules) {
    struct mqtt_shards *shards = page->source->shards;
    struct broker_fetched *fetched = &page->fetch.fetched;
    if (!page->is_fetched || page->is_decoded) return;
    struct broker_entry_decoder *decoder = broker_entry_decoder_new(
        rt_loop_slabs(shards->service->loop), mqtt_expanded_bytes_max(shards));
    size_t done = 0, bytes_max = rt_budget_is_tight(page->source->memory.budget)
                                     ? TIGHT_PAGE_BYTES_MAX
                                     : mqtt_buffer_size(shards->service->loop, PAGE_BYTES_MAX);
    bool is_whole = true;
    broker_entry_decoder_refuse_chunks(decoder);
    while (done < fetched->count && page->bytes < bytes_max) {
        const struct broker_fetched_entry *entry = &fetched->entries[done++];
        is_whole = entry_decode(page, decoder, entry, rules, 2 * bytes_max);
    }
    if (is_whole && done < fetched->count)
        page->last = mqtt_position_behind(fetched->entries[done - 1].position);
    if (!is_whole || done < fetched->count) page->is_at_end = false;
    page->is_decoded = true;
    page->bytes += sizeof(*page);
    mqtt_usage_add(&page->source->memory, page->bytes);
    broker_entry_decoder_free(decoder);
    broker_fetched_fini(fetched);
}

// PAGES

static void page_free(struct mqtt_page *page) {
    assert(!page->readers);
    mqtt_usage_remove(&page->source->memory, page->bytes);
    rt_list_remove(&page->link);
    broker_fetch_abandon(&page->fetch);
    if (!page->is_decoded) broker_fetched_fini(&page->fetch.fetched);
    for (size_t i = 0; i < page->count; i++) {
        if (page->items[i].kind == MQTT_ITEM_CHUNK) rt_slice_drop(&page->items[i].chunk);
    }
    rt_arena_fini(&page->arena);
    rt_free(page->items);
    rt_free(page);
}

static void on_page_fetched(struct broker_fetch *fetch, const struct broker_refusal *refusal) {
    struct mqtt_page *page = rt_container_of(fetch, struct mqtt_page, fetch);
    page->is_fetched = true;
    if (refusal) {
        page->failure = rt_arena_text(&page->arena, rt_bytes_of(refusal->why));
        page->is_out_of_range = fetch->is_out_of_range;
    } else {
        page->last = mqtt_position_behind(fetch->fetched.last);
        page->is_at_end = fetch->fetched.is_at_end;
    }
    rt_list_each (node, &page->source->readers) {
        struct mqtt_page_reader *reader = rt_container_of(node, struct mqtt_page_reader, link);
        if (reader->page == page) rt_flush_later(page->source->shards->service->loop, reader->wake);
    }
}

static struct mqtt_page *page_fetch(struct mqtt_source *source, struct mqtt_position after) {
    struct mqtt_page *page = RT_NEW(struct mqtt_page);
    const struct mqtt_position start = mqtt_position_of_whole_entries(after);
    page->source = source;
    page->after = page->last = after;
    page->serial = source->next_serial++;
    page->fetch = (struct broker_fetch){
        .topic = source->partition,
        .range = {.start = BROKER_FETCH_AFTER,
                  .after = {start.ledger, start.entry},
                  .bytes_max = mqtt_buffer_size(source->shards->service->loop, FETCH_BYTES),
                  .wait_ms = FETCH_WAIT_MS},
        .user = mqtt_broker_user(),
        .place = &source->place,
        .done = on_page_fetched};
    rt_list_push_back(&source->pages, &page->link);
    broker_fetch_start(source->shards->service, &page->fetch);
    return page;
}

// Searches from the newest page on, which most readers want.
static struct mqtt_page *page_find(const struct mqtt_page_reader *reader,
                                   const struct mqtt_rules *rules) {
    struct rt_list *pages = &reader->source->pages;
    for (struct rt_list *node = pages->prev; node != pages; node = node->prev) {
        struct mqtt_page *page = rt_container_of(node, struct mqtt_page, link);
        int order = mqtt_position_compare(page->after, reader->after);
        page_decode(page, rules);
        if (page->is_fetched ? order <= 0 && mqtt_position_compare(reader->after, page->last) < 0
                             : order == 0)
            return page;
    }
    return NULL;
}

const struct mqtt_page *mqtt_page_get(struct mqtt_page_reader *reader,
                                      const struct mqtt_rules *rules, bool hurries) {
    if (!reader->page) {
        reader->page = page_find(reader, rules);
        if (!reader->page) reader->page = page_fetch(reader->source, reader->after);
        reader->page->readers++;
    }
    page_decode(reader->page, rules);
    if (hurries) broker_fetch_hurry(&reader->page->fetch);
    return reader->page->is_fetched ? reader->page : NULL;
}

static void pages_trim(struct mqtt_source *source) {
    enum { CACHED_PAGES_MAX = 64 };
    struct mqtt_position slowest = {INT64_MAX, 0, 0};
    size_t count = 0;
    rt_list_each (node, &source->readers) {
        struct mqtt_position after = rt_container_of(node, struct mqtt_page_reader, link)->after;
        if (mqtt_position_compare(after, slowest) < 0) slowest = after;
    }
    rt_list_each (node, &source->pages) count++;
    rt_list_each_safe (node, &source->pages) {
        struct mqtt_page *page = rt_container_of(node, struct mqtt_page, link);
        bool fits = count-- <= CACHED_PAGES_MAX && source->memory.bytes <= CACHED_BYTES_MAX &&
                    !rt_budget_is_scarce(source->memory.budget);
        bool is_wanted = page->count && mqtt_position_compare(slowest, page->last) < 0;
        if (!page->readers && (!fits || !is_wanted)) page_free(page);
    }
}

void mqtt_page_release(struct mqtt_page_reader *reader) {
    struct mqtt_page *page = reader->page;
    reader->page = NULL;
    if (page && --page->readers == 0) pages_trim(reader->source);
}

uint64_t mqtt_page_next_serial(const struct mqtt_page_reader *reader) {
    return reader->source->next_serial;
}

// READERS

struct broker_fetch_place *mqtt_page_reader_place(const struct mqtt_page_reader *reader) {
    return &reader->source->place;
}

void mqtt_page_reader_open(struct mqtt_page_reader *reader, struct mqtt_shards *shards,
                           struct rt_bytes space, struct rt_bytes partition) {
    struct mqtt_source *table = shards->shared[MQTT_PART_FEED], *source = NULL;
    struct rt_buf key = {0};
    rt_buf_append(&key, space);
    rt_buf_append(&key, RT_BYTES_LITERAL(" "));
    rt_buf_append(&key, partition);
    HASH_FIND(hh, table, key.data, key.size, source);
    if (source) {
        rt_buf_fini(&key);
    } else {
        source = RT_NEW(struct mqtt_source);
        source->shards = shards;
        source->key = key;
        mqtt_usage_open_flight_budget(&source->memory, shards->service->loop, space);
        source->partition = rt_bytes_skip(rt_buf_bytes(&key), space.size + 1);
        rt_list_init(&source->readers);
        rt_list_init(&source->pages);
        HASH_ADD_KEYPTR(hh, table, key.data, key.size, source);
        shards->shared[MQTT_PART_FEED] = table;
    }
    reader->source = source;
    rt_list_push_back(&source->readers, &reader->link);
}

void mqtt_page_reader_close(struct mqtt_page_reader *reader) {
    struct mqtt_source *source = reader->source;
    if (!source) return;
    rt_list_remove(&reader->link);
    mqtt_page_release(reader);
    pages_trim(source);
    reader->source = NULL;
    if (!rt_list_is_empty(&source->readers)) return;
    assert(rt_list_is_empty(&source->pages));
    struct mqtt_source *table = source->shards->shared[MQTT_PART_FEED];
    HASH_DEL(table, source);
    source->shards->shared[MQTT_PART_FEED] = table;
    mqtt_conversion_fini(&source->conversion);
    broker_fetch_place_fini(&source->place);
    mqtt_usage_close(&source->memory);
    rt_buf_fini(&source->key);
    rt_free(source);
}
