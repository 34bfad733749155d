// A shard of a bookie: a store with its journals, its core and its background work. It has the
// ledgers that the bookie's rule gives it (protocol/shard_rule.h), and knows no other shard.
//
//   shard.c       creation, notices to the bookie, stopping and closing
//   storage.c     opens store and journals, replays, checks for lost entries
//   background.c  the upkeep and its session with the metadata service
//
// Loop: the shard's own, unless a function says otherwise. The bookie reaches a shard by a visit
// (shard_visit.h).
#ifndef GEMINGA_BOOKIE_SERVER_NODE_SHARD_H
#define GEMINGA_BOOKIE_SERVER_NODE_SHARD_H

#include "bookie/server/integrity/loss_check.h"
#include "bookie/server/integrity/watermark.h"
#include "bookie/server/node/node.h"
#include "bookie/server/node/shard_repair.h"
#include "bookie/server/protocol/server.h"
#include "bookie/server/upkeep/upkeep.h"
#include "runtime/damage/damage_log.h"

// Ledger ids from here on are never given to clients. The sanity check uses them.
#define BOOKIE_SANITY_FIRST_ID (INT64_MAX - UINT32_MAX)

// Callbacks that run on the bookie's loop, in the order in which the events happened.
struct bookie_shard_events {
    // Called when the shard can serve. With the option finds_last_ledger, `last_ledger` is the
    // highest ledger id that the shard knows, or -1. Without it, or on a full disk, it is
    // INT64_MAX.
    void (*ready)(struct bookie_shard_events *events, int64_t last_ledger);
    // Called when the shard's store or a journal begins or ceases to wait for disk space.
    void (*starved)(struct bookie_shard_events *events, bool is_starved);
    void (*failed)(struct bookie_shard_events *events, rt_err err, const char *what);
    void (*lost)(struct bookie_shard_events *events, const char *what);  // as in node.h
    void (*closed)(struct bookie_shard_events *events);                  // the last event
    // Returns the session of the bookie, or NULL. Only shards on the bookie's loop call it.
    struct meta_client *(*metadata)(struct bookie_shard_events *events);
};

// Everything is borrowed during the life of the shard.
struct bookie_shard_options {
    struct rt_loop *bookie_loop;
    const struct bookie_config *config;  // of the whole bookie
    const struct bookie_shard_rule *rule;
    unsigned index, count;  // count: the number of shards that share memory and disks
    const char *bookie_id;
    struct rt_bytes instance;
    bool is_first_start;  // the cluster does not know this bookie
    bool is_added;        // this start has added it to the rule, so it cannot have lost entries
    bool is_behind;       // the directories were put back to an older copy (epoch.h)
    bool finds_last_ledger;
    unsigned planted_bugs;
    struct bookie_repair_queue *repairs;  // NULL: lost entries are not restored
    struct rt_damage_log *damage;
    struct bookie_shard_events *events;
};

struct bookie_shard {
    struct rt_machine *machine;
    struct rt_loop *loop;
    struct bookie_shard_options options;
    struct rt_arena arena;
    struct bookie_config config;  // with the shard's own directories and sizes
    struct rt_task open, close;

    struct bookie_store *store;
    struct bookie_store_events store_events;
    struct bookie_journal *journals[BOOKIE_JOURNALS_MAX];
    struct bookie_shard_journal {
        struct bookie_journal_events events;
        struct bookie_shard *shard;
    } journal_events[BOOKIE_JOURNALS_MAX];
    struct bookie_watermarks watermarks;  // those of the journals are kept up to date
    struct bookie_watermark_writer *journal_watermark, *store_watermark;
    unsigned journal_count;
    bool is_replaying;
    struct bookie_mark replay_marks[BOOKIE_JOURNALS_MAX];  // end of the replayed records
    uint64_t replayed;
    struct bookie_core *core;
    struct bookie_core_events core_events;
    struct bookie_backend backend;
    struct bookie_loss_check *loss_check;
    struct bookie_loss_check_events loss_check_events;
    struct bookie_flush_op flush;  // flushes the replayed entries
    struct bookie_ledger_list_op list;
    bool store_is_starved;  // a flush waits for disk space
    unsigned journals_starved;

    struct bookie_upkeep *upkeep;
    struct bookie_upkeep_events upkeep_events;
    struct bookie_repair_relay repairer;
    struct meta_client *client;  // NULL: the upkeep has not asked for it lately
    struct meta_client_owner client_owner;
    struct rt_timer client_idle;
    struct rt_task client_closed;
    bool is_client_used, is_client_closing;

    bool is_flushing_replay, is_ready, is_starved, has_failed, is_stopped, is_closing;
};

// Called on the bookie's loop. The shard opens on `loop`, and ends with `ready` or `failed`.
struct bookie_shard *bookie_shard_open(struct rt_loop *loop,
                                       const struct bookie_shard_options *options);
// Ends the loss check and the background work. Requests are still served.
void bookie_shard_stop(struct bookie_shard *shard);
// Called on the bookie's loop, after bookie_shard_stop(). Flushes, closes, and ends with `closed`.
void bookie_shard_close(struct bookie_shard *shard);
void bookie_shard_free(struct bookie_shard *shard);  // on the bookie's loop, after `closed`

// For storage.c and background.c.
void bookie_shard_report_ready(struct bookie_shard *shard, int64_t last_ledger);
void bookie_shard_report_starved(struct bookie_shard *shard);  // after a change of the two counts
void bookie_shard_fail(struct bookie_shard *shard, rt_err err, const char *what);
void bookie_shard_report_data_loss(struct bookie_shard *shard, const char *what);
// Continues the closing, if it has begun, after the loss check or the session has ended.
void bookie_shard_continue_close(struct bookie_shard *shard);

// storage.c
void bookie_shard_storage_open(struct bookie_shard *shard);

// background.c
void bookie_shard_upkeep_open(struct bookie_shard *shard);
void bookie_shard_client_close(struct bookie_shard *shard);  // harmless if it has none

#endif
