// The plan for replacing the servers of a Pulsar cluster: facts that are gathered, findings that
// follow from them, and steps. All calls block; not for use on a loop.
#ifndef GEMINGA_CLI_MIGRATE_PLAN_H
#define GEMINGA_CLI_MIGRATE_PLAN_H

#include "cli/admin/admin_session.h"

enum plan_level {
    PLAN_OBSTACLE,   // has to be removed before the move
    PLAN_UNCHECKED,  // could not be read, and may be an obstacle
    PLAN_NOTE,       // will be different after the move
    PLAN_LEVELS
};

enum plan_tier { PLAN_BROKER, PLAN_BOOKIE, PLAN_METADATA, PLAN_PROXY, PLAN_TIERS };

struct plan {
    const char *const *environment;
    const char *files[PLAN_TIERS];  // NULL: not given
    const char *metadata_url;       // replaces the address that the broker names; "": none
    struct rt_arena arena;          // for texts

    json_t *settings;   // in force on the broker that was asked; NULL: not known
    json_t *addresses;  // its internal configuration; NULL: not known
    const char *version;
    // Lists of ids: Apache's brokers and Geminga's, bookies, workers for functions.
    json_t *brokers, *own_brokers, *bookies, *workers;
    const char *metadata_servers;                 // NULL: not known
    const char *shared_servers, *ledger_servers;  // NULL: those of the metadata
    size_t namespace_count, topic_count;

    json_t *findings[PLAN_LEVELS];  // {"subject", "text", "remedy"}
    json_t *steps;                  // {"text", "commands"}
};

void plan_init(struct plan *plan);
void plan_fini(struct plan *plan);
// `remedy` may be NULL.
void plan_add_finding(struct plan *plan, enum plan_level level, const char *subject,
                      const char *remedy, const char *format, ...) RT_PRINTF(5, 6);
// Adds a finding for each line of the messages about a configuration.
void plan_add_messages(struct plan *plan, const char *subject, struct rt_bytes messages,
                       bool are_fatal);
// Whether the text of a finding has this word.
bool plan_mentions(const struct plan *plan, const char *word);
// Returns a setting of the broker as Pulsar's files write it; "": it is not set, or not known.
const char *plan_setting(struct plan *plan, const char *key);
bool plan_is_clear(const struct plan *plan);  // no obstacle, and everything was checked
void plan_print(const struct plan *plan);
json_t *plan_json(const struct plan *plan);

// The stages, in this order. plan_ask_broker prints an error and returns false if no broker
// answers.
bool plan_ask_broker(struct plan *plan, struct admin_session *session);
void plan_read_metadata(struct plan *plan);
// Leaves threads running and signals blocked, so the process has to end with quick_exit.
void plan_check_files(struct plan *plan);
void plan_check_settings(struct plan *plan);
void plan_build_steps(struct plan *plan);

#endif
