// A catch-up waits for every shard that follows a namespace. Each must have the given rules, and
// must have been offered all messages acknowledged before the catch-up began, even those behind an
// open transaction. It has no time limit and does not fail.
//
// Loop: that of the shards. No shard has to be serving there.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_FEED_CATCH_UP_H
#define GEMINGA_BROKER_LISTENERS_MQTT_FEED_CATCH_UP_H

#include "broker/listeners/mqtt/feed/feed.h"
#include "broker/listeners/mqtt/log/shard.h"

struct mqtt_catch_up {  // zeroed at first; the caller sets the first five members
    struct rt_bytes space;
    uint32_t shard_count;
    uint32_t digest;               // of the rules: mqtt_document_digest()
    const struct mqtt_feed *feed;  // the shards also read its retired topics; may be NULL
    void (*done)(struct mqtt_catch_up *catch_up);  // runs in a later turn

    struct catch_up_call *calls;  // NULL: it is not under way. Private from here
    struct mqtt_shards *shards;
    struct rt_buf bytes;
    uint32_t unanswered;
};

void mqtt_catch_up_start(struct mqtt_catch_up *catch_up, struct mqtt_shards *shards);
void mqtt_catch_up_abandon(struct mqtt_catch_up *catch_up);  // harmless if it is not under way

#endif
