// Writes the feed's records. part.c applies them.
#include "broker/listeners/mqtt/feed/state.h"
#include "broker/service/rpc/remote_wire.h"

// The index is stored plus one, so that the usual value UINT32_MAX takes one byte.
static void position_write(struct rt_writer *w, struct mqtt_position position) {
    rt_write_signed_varint(w, position.ledger);
    rt_write_signed_varint(w, position.entry);
    rt_write_varint(w, (uint32_t)(position.index + 1));
}

void mqtt_position_read(struct rt_reader *r, struct mqtt_position *position) {
    position->ledger = rt_read_signed_varint(r);
    position->entry = rt_read_signed_varint(r);
    position->index = (uint32_t)rt_read_varint(r) - 1;
}

int32_t mqtt_partition_read(struct rt_reader *r) {
    int64_t partition = rt_read_signed_varint(r);
    if (partition < -1 || partition > INT32_MAX) rt_reader_fail(r);
    return (int32_t)partition;
}

static void topic_write(struct rt_writer *w, const struct mqtt_feed_topic *topic, uint64_t number) {
    rt_write_varint(w, number);
    broker_sized_write(w, topic->feed->space);
    broker_sized_write(w, topic->partitions.name.full);
    mqtt_record_end(topic->feed->shard);
}

static void tap_write(struct rt_writer *w, const struct mqtt_tap *tap) {
    rt_write_varint(w, tap->topic->number);
    rt_write_signed_varint(w, tap->partition);
    position_write(w, tap->position);
    position_write(w, tap->floor);
    mqtt_record_end(tap->feed->shard);
}

void mqtt_topic_record_addition(struct mqtt_feed_topic *topic) {
    const struct mqtt_feeds *feeds = topic->feed->feeds;
    if (topic->number) return;
    topic_write(mqtt_record_begin(feeds->shard, MQTT_PART_FEED, MQTT_FEED_RECORD_TOPIC), topic,
                feeds->last_number + 1);
}

void mqtt_topic_record_removal(struct mqtt_feed_topic *topic) {
    struct mqtt_shard *shard = topic->feed->shard;
    rt_write_varint(mqtt_record_begin(shard, MQTT_PART_FEED, MQTT_FEED_RECORD_END), topic->number);
    mqtt_record_end(shard);
}

void mqtt_topic_write_checkpoint_images(const struct mqtt_feed_topic *topic) {
    struct mqtt_shard *shard = topic->feed->shard;
    topic_write(mqtt_image_begin(shard, MQTT_PART_FEED, MQTT_FEED_RECORD_TOPIC), topic,
                topic->number);
    for (const struct mqtt_tap *tap = topic->taps; tap; tap = tap->hh.next) {
        if (tap->has_position)
            tap_write(mqtt_image_begin(shard, MQTT_PART_FEED, MQTT_FEED_RECORD_POSITION), tap);
    }
}

void mqtt_feeds_record_positions(struct mqtt_feeds *feeds) {
    for (struct rt_list *node; (node = rt_list_pop_front(&feeds->moved));) {
        const struct mqtt_tap *tap = rt_container_of(node, struct mqtt_tap, moved_link);
        if (tap->has_position)
            tap_write(mqtt_record_begin(feeds->shard, MQTT_PART_FEED, MQTT_FEED_RECORD_POSITION),
                      tap);
    }
}
