// Delayed delivery on a topic: the index of delayed entries (delays.h), a timer, and ledgers for
// the parts of the index that do not fit in memory.
//
// Only Shared and Key_Shared subscriptions delay entries. Nothing is delivered early, by the
// broker's clock. If consumers are slower than entries become due, entries are delivered in the
// order of their delivery times: more are taken out of the index only when a subscription has
// delivered all earlier ones.
//
// The index is divided into runs. A run whose entries are due much later is written to a ledger,
// one entry for each piece. The topic's property `geminga.delayed` lists the ids of these ledgers.
// So the next owner of the topic reads the ledgers instead of all delayed messages. Delayed entries
// that were not stored yet are found again when subscriptions read them. A ledger is deleted when
// all its entries were due, or with the topic.
//
// If a ledger cannot be read for good, the index is dropped and built again from the messages.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_DELAYED_DELAYING_H
#define GEMINGA_BROKER_FEATURES_DELAYED_DELAYING_H

#include "broker/features/delayed/delays.h"
#include "broker/features/features.h"
#include "broker/storage/log/managed.h"

#define BROKER_DELAY_PROPERTY "geminga.delayed"

struct broker_delaying;

// A run that is stored in a ledger of its own.
struct broker_delay_file {
    struct rt_list link;
    struct broker_delaying *delaying;
    struct broker_delay_run *run;  // NULL: all its entries were due
    int64_t id;                    // the ledger's id; -1: not created yet
    struct ledger *ledger;         // NULL: not open
    struct ledger_open open;
    struct ledger_add add;
    struct ledger_read read;
    struct ledger_op op;
    size_t written;    // number of pieces
    bool is_busy;      // an operation is under way
    bool is_closed;    // all pieces are stored
    bool is_named;     // the topic's property lists it
    bool is_in_names;  // the property value that is being written lists it
};

// Another feature that fills and empties the index itself, in place of subscriptions.
struct broker_delay_recipient {
    // Called when broker_delaying_pop may have an entry.
    void (*due)(struct broker_delay_recipient *recipient);
    void (*lost)(struct broker_delay_recipient *recipient);  // the index was dropped
};

// Reads the entries that are due next into the log's cache (prefetch.c).
struct broker_delay_prefetch {
    struct broker_ordinal_set ordinals;  // of the current round, and not read yet
    size_t round_count;                  // entries of the last complete round
    uint64_t next_ms;                    // no round begins before
    struct managed_read read;
    bool is_reading;
};

struct broker_delaying {
    struct broker_feature feature;
    struct broker_delays index;
    struct broker_delay_prefetch prefetch;
    struct broker_delay_recipient *recipient;  // NULL: none
    struct rt_timer timer;
    uint64_t armed_ms;
    struct rt_list files;
    struct rt_buf names;  // the value of the property, while it is written
    struct managed_op op;
    bool is_naming, is_loading, is_closing;
    // Due entries stay in the index until a subscription has delivered all earlier ones.
    bool is_held;
    bool deletes;  // the topic is being deleted
};

// FOR A RECIPIENT. It must wait until `is_loading` is false; the topic is then woken.

// Call this in `on_settings_change` of a feature that comes later in the table. The result lasts as
// long as the topic.
struct broker_delaying *broker_delaying_take_over(struct broker_topic *topic,
                                                  struct broker_delay_recipient *recipient);
void broker_delaying_add(struct broker_delaying *self, uint64_t ordinal, uint64_t at_ms);
// As broker_delays_pop, with delivery times that are rounded up to multiples of `tick_ms`. After a
// result of 0, `due` follows when there is more.
uint64_t broker_delaying_pop(struct broker_delaying *self, uint64_t tick_ms);

// STATISTICS of a topic

uint64_t broker_delaying_count(const struct broker_topic *topic);  // delayed entries
// Memory of the index, approximately.
size_t broker_delaying_bytes(const struct broker_topic *topic);

// INTERNAL: functions that the files of this folder share.
void broker_delaying_check_due(struct broker_delaying *self);  // delivers entries that are due
// Drops the index and builds it again from the messages.
void broker_delaying_reset(struct broker_delaying *self);
void broker_delay_prefetch(struct broker_delaying *self, uint64_t now_ms);  // if it is time to
extern const struct broker_delay_events broker_delay_store_events;
void broker_delay_store_load(struct broker_delaying *self, struct rt_bytes ids);
void broker_delay_store_close(struct broker_delaying *self, bool deletes);

#endif
