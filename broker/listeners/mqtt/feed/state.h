// The state of a shard's feeds: a feed has topics, and a topic has a tap (a reader) for each
// partition. Feeds, topics and taps each do their work in their own rt_flush, which the others
// schedule. Private to this folder.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_FEED_STATE_H
#define GEMINGA_BROKER_LISTENERS_MQTT_FEED_STATE_H

#include "broker/listeners/mqtt/feed/access.h"
#include "broker/listeners/mqtt/feed/pages.h"
#include "broker/listeners/mqtt/feed/partitions.h"
#include "broker/listeners/mqtt/feed/topics.h"
#include "broker/listeners/mqtt/rules/watch.h"
#include "runtime/hash.h"

// These record types are stored, so they must not change. README.md describes the bodies.
enum { MQTT_FEED_RECORD_TOPIC = 1, MQTT_FEED_RECORD_POSITION = 2, MQTT_FEED_RECORD_END = 3 };

struct mqtt_feeds {
    struct mqtt_shard *shard;
    struct mqtt_feed *by_space;
    struct mqtt_feed_topic *by_number;  // the topics that the log has
    uint64_t last_number;
    mqtt_offer_fn *receivers[MQTT_FEED_RECEIVERS];
    struct rt_list moved;      // taps whose position the log lacks
    struct rt_list stalled;    // taps that wait for the end of a pause, or for room in the log
    struct rt_list catch_ups;  // calls of other shards and of operators
    bool is_paused;
};

struct mqtt_feed {
    UT_hash_handle hh;
    struct mqtt_feeds *feeds;
    struct mqtt_shard *shard;
    struct rt_buf hold_name;
    struct rt_bytes space;  // the end of `hold_name`
    struct mqtt_rules_watch watch;
    struct rt_account *account;  // of the namespace's tenant
    size_t work;                 // of offers, since the last look at the clock
    bool is_started, is_pausable, is_blocked;
    struct mqtt_feed_topic *topics;  // by name
    struct mqtt_tap *by_source;
    unsigned behind_count;  // of taps
    void *caches[MQTT_FEED_RECEIVERS];
    struct rt_flush *observers[MQTT_FEED_OBSERVERS];

    mqtt_dependents_fn *list_dependents;  // NULL: the shard lists none
    void *dependents_context;
    uint64_t dependents_version;  // from 1 on

    // Barriers by state: waiting for the rules, waiting for topics, and ready for `completion` to
    // finish them.
    struct rt_list early, waiting, due;
    struct rt_flush completion;
};

// Barriers wait for a topic in rounds. In a round each tap asks once for the end of its partition,
// and reads up to there.
struct mqtt_feed_topic {
    UT_hash_handle hh, numbered;
    struct mqtt_feed *feed;
    uint64_t number;  // in records; 0: the log lacks the topic, which the shard has not followed
    struct mqtt_partitions partitions;
    struct mqtt_tap *taps;  // by partition
    struct rt_flush step;
    size_t uses;
    bool was_resolved;         // it has had taps for all its partitions, so further ones are new
    bool is_read, is_written;  // by the present rules
    bool is_leaving;           // it is neither read nor used, so its holds are to end
    bool is_swept;  // its known holds have ended, and its partitions are listed once more

    uint64_t round, round_version;  // the last round, and the dependents_version at its beginning
    bool is_round_open;
    struct rt_list in_round, before_round;  // goals of barriers
};

struct mqtt_tap_report {
    struct rt_timer timer;
    struct mqtt_waiter waiter;
    struct rt_buf bytes;
    struct broker_remote_call call, reminder;
    uint64_t sent_version, version;  // of the dependents: under way, and answered; 0: none
    uint64_t ticket;
    unsigned failures;
    bool is_busy, is_leaving;  // of the report under way
    bool is_urgent;            // another one follows it at once
    bool starts_at_position;
};

struct mqtt_tap_goal {
    struct broker_fetch probe;
    uint64_t round;
    struct mqtt_position end, reached_end;
    uint64_t serial;  // a page from this one on that is at the end also reaches the goal
    bool is_probing, is_set;
    // The partition's real end. Unlike `end`, it includes entries behind an open transaction. A
    // catch-up probes for it first.
    struct mqtt_position stored_end;
    uint64_t stored_round;  // in which it was found; 0: it is unknown
};

struct mqtt_tap {
    UT_hash_handle hh, sourced;
    struct mqtt_feed *feed;
    struct mqtt_feed_topic *topic;
    int32_t partition;   // -1: the topic has none
    struct rt_buf name;  // a NUL follows
    uint64_t source;
    struct rt_list moved_link, stalled_link;

    // The shard has been offered everything up to `position`. The next owner resumes reading after
    // `floor`, which lies before any unfinished batch or chunked message.
    struct mqtt_position position, floor;
    bool has_position;
    // Set if the partition or its hold was found missing. The position is kept, in case the finding
    // was wrong.
    bool is_dormant;
    bool is_held;
    struct mqtt_tap_report report;

    struct rt_flush step;
    struct rt_account_wait turn;
    struct rt_timer pause;
    unsigned memory_waits;  // of the next item
    struct mqtt_page_reader reader;
    size_t next_item;                     // of the reader's page
    struct broker_entry_decoder *chunks;  // NULL: no message is incomplete
    uint64_t chunks_since_ns;             // when the oldest incomplete message became the oldest
    struct mqtt_position inherited;       // an earlier owner may have been offered all up to here
    bool lacks_inherited;
    struct mqtt_tap_goal goal;
    uint64_t round;            // the last one whose goal it has reached
    uint64_t behind_since_ns;  // 0: it was at the end
    bool is_behind;
    unsigned failures;
    unsigned misses;        // fetches in a row that found the position behind the end
    struct rt_buf failure;  // a text with its NUL; empty: none
};

static inline void mqtt_feed_notify(const struct mqtt_feed *feed) {
    for (size_t i = 0; i < MQTT_FEED_OBSERVERS; i++) {
        if (feed->observers[i]) rt_flush_later(feed->shard->loop, feed->observers[i]);
    }
}

static inline void mqtt_topic_step_later(struct mqtt_feed_topic *topic) {
    rt_flush_later(topic->feed->shard->loop, &topic->step);
}

static inline void mqtt_tap_step_later(struct mqtt_tap *tap) {
    rt_flush_later(tap->feed->shard->loop, &tap->step);
}

// records.c
void mqtt_topic_record_addition(struct mqtt_feed_topic *topic);  // unless the log has the topic
void mqtt_topic_record_removal(struct mqtt_feed_topic *topic);   // frees the topic
void mqtt_topic_write_checkpoint_images(const struct mqtt_feed_topic *topic);
void mqtt_feeds_record_positions(struct mqtt_feeds *feeds);
void mqtt_position_read(struct rt_reader *r, struct mqtt_position *position);
int32_t mqtt_partition_read(struct rt_reader *r);

// reports.c
void mqtt_tap_report_init(struct mqtt_tap *tap);
void mqtt_tap_report_fini(struct mqtt_tap *tap);
void mqtt_tap_schedule_report(struct mqtt_tap *tap);  // also wakes a dormant tap
void mqtt_tap_mark_moved(struct mqtt_tap *tap);
void mqtt_tap_record_failure(struct mqtt_tap *tap, const char *why, unsigned failures);

// tap.c
struct mqtt_tap *mqtt_tap_ensure(struct mqtt_feed_topic *topic,
                                 int32_t partition);  // dormant if new
void mqtt_tap_free(struct mqtt_tap *tap);
void mqtt_feeds_wake_stalled(struct mqtt_feeds *feeds);

// barrier.c
void mqtt_barriers_init(struct mqtt_feed *feed);
void mqtt_barriers_fini(struct mqtt_feed *feed);
void mqtt_barriers_begin_deferred(struct mqtt_feed *feed);
void mqtt_topic_advance_barrier_rounds(struct mqtt_feed_topic *topic);

// topics.c
// Returns NULL for an invalid name.
struct mqtt_feed_topic *mqtt_feed_topic_ensure(struct mqtt_feed *feed, struct rt_bytes name);
void mqtt_feed_topic_free(struct mqtt_feed_topic *topic);
void mqtt_feed_start(struct mqtt_feed *feed);  // harmless if it has started
void mqtt_feed_free(struct mqtt_feed *feed);
void mqtt_feed_handle_reminder(struct mqtt_feed *feed, struct rt_bytes name, int32_t partition,
                               bool is_leaving);

// catch_up.c

// `r` is positioned after the fields of a reminder.
void mqtt_catch_up_serve(struct mqtt_feeds *feeds, struct rt_bytes space, struct rt_reader *r,
                         struct broker_remote_request *request);
void mqtt_catch_up_answers_fini(struct mqtt_feeds *feeds);

#endif
