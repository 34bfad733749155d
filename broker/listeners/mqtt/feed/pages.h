// A page is the decoded result of one fetch. The readers of a partition on one loop share pages, so
// a message is fetched and converted once for all their shards. A reader that is far behind gets
// pages of its own until it reaches the others, and never holds them up.
//
// Loop: that of the shards.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_FEED_PAGES_H
#define GEMINGA_BROKER_LISTENERS_MQTT_FEED_PAGES_H

#include "broker/listeners/mqtt/feed/feed.h"
#include "broker/listeners/mqtt/log/shard.h"
#include "broker/listeners/mqtt/rules/rules.h"
#include "broker/service/fetch/fetch.h"

enum mqtt_item_kind {
    MQTT_ITEM_MESSAGE,
    MQTT_ITEM_CHUNK,   // each reader joins chunks itself, since they may lie in different pages
    MQTT_ITEM_SKIPPED  // encrypted, damaged, too large, or without a name for MQTT
};

struct mqtt_item {
    struct mqtt_position position;
    enum mqtt_item_kind kind;
    struct broker_version version;  // of a chunk, and of a message with RETAIN
    union {
        struct mqtt_message message;
        struct rt_slice chunk;
    };
};

struct mqtt_page {
    struct mqtt_position after, last;  // it covers the messages between, and `last`
    struct mqtt_item *items;
    size_t count;
    bool is_at_end;        // nothing behind `last` was readable
    uint64_t serial;       // pages of a partition are numbered in the order in which they began
    const char *failure;   // NULL: none
    bool is_out_of_range;  // with a failure: `after` lies behind the end of the partition

    struct mqtt_source *source;  // private from here
    struct rt_list link;
    struct broker_fetch fetch;
    struct rt_arena arena;
    size_t capacity, bytes;
    unsigned readers;
    bool is_fetched, is_decoded;
};

struct mqtt_page_reader {
    struct mqtt_position after;  // the next page covers what follows this position
    struct rt_flush *wake;       // is requested when the page that it waits for has come

    struct mqtt_source *source;  // private from here; NULL: it is closed
    struct mqtt_page *page;
    struct rt_list link;
};

// `partition` is a full name. The caller has set the first two members.
void mqtt_page_reader_open(struct mqtt_page_reader *reader, struct mqtt_shards *shards,
                           struct rt_bytes space, struct rt_bytes partition);
void mqtt_page_reader_close(struct mqtt_page_reader *reader);  // harmless if it is closed
// Returns the cached owner of the partition, for use by other fetches. These must end before the
// reader closes.
struct broker_fetch_place *mqtt_page_reader_place(const struct mqtt_page_reader *reader);

// Returns NULL while the page is being fetched, and then the same page until it is released. The
// page may begin with entries that the reader has passed. With `hurries` the fetch does not wait
// for new entries.
const struct mqtt_page *mqtt_page_get(struct mqtt_page_reader *reader,
                                      const struct mqtt_rules *rules, bool hurries);
void mqtt_page_release(struct mqtt_page_reader *reader);
// Returns the lowest serial number that a page begun from now on can have.
uint64_t mqtt_page_next_serial(const struct mqtt_page_reader *reader);

static inline struct mqtt_position mqtt_position_behind(struct proto_ml_position entry) {
    return (struct mqtt_position){entry.ledger, entry.entry, UINT32_MAX};
}

// The end of the last entry that lies wholly before the position.
static inline struct mqtt_position mqtt_position_of_whole_entries(struct mqtt_position position) {
    if (position.index == UINT32_MAX) return position;
    return (struct mqtt_position){position.ledger, position.entry - 1, UINT32_MAX};
}

#endif
