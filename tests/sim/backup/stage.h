// The stage of the backup tests: bookies and a metadata service (tests/sim/ledger), a bucket, and
// hosts that have a broker's storage and its part in backups, but no topics.
//
// The hosts run a RELAY: each step begins when the one before has completed on another host, and
// either adds its number to a ledger or creates a record with it. So a consistent backup has a
// prefix of the steps.
#ifndef GEMINGA_TESTS_SIM_BACKUP_STAGE_H
#define GEMINGA_TESTS_SIM_BACKUP_STAGE_H

#include "broker/backup/member.h"
#include "broker/backup/run.h"
#include "tests/sim/ledger/world.h"

enum { HOSTS = 3, BOOKIES = 3, STEPS_MAX = 1 << 14, OBJECTS_MAX = 256, KEY_SIZE = 160 };

struct host {
    struct rt_sim_program program;
    struct rt_sim_node *node;
    char id[16];
    // Set by tests, and carried out by the host.
    bool wants_backup, wants_cancel;
    bool wants_deletion;  // of the ledgers of all steps so far
    bool wants_ledger;    // it frees its ledger without closing it, and creates an empty one
    // Of its last backup.
    bool is_running, is_uploading;
    rt_err err;
    struct rt_why why;
    uint64_t uploaded_bytes;
    struct host_process *process;  // NULL: it is down
};

struct step {
    int64_t ledger;  // -1: a record
    int64_t entry;
    bool is_done, is_deleted;
    bool is_left;  // the next step has begun without it
};

struct object {
    char key[KEY_SIZE];  // empty: unused
    struct rt_buf data;
    bool is_unlisted, is_locked;
    bool is_archived, hides_class;  // reads are refused; the listing does not tell
    bool is_thawed;                 // it is archived, and can be read
    bool is_unreadable;             // reads get status 500
};

struct stage {
    struct world world;
    struct host hosts[HOSTS];
    struct backup_run_options options;

    struct step steps[STEPS_MAX];
    unsigned step_count, step_limit;
    struct host *stepping;  // NULL: the next step may begin
    uint64_t stepped_ns;
    size_t entry_size;        // at most 4096
    unsigned ledger_entries;  // after which a host begins another ledger
    int64_t spared_ledger;    // by deletions
    uint64_t pause_max_ns, pauses;

    struct rt_sim_web web;
    struct object objects[OBJECTS_MAX];
    bool lists_backwards;   // and each object twice
    bool archives_at_once;  // new objects
    size_t capacity;        // in bytes; 0: no limit
    unsigned requests;
    void (*on_request)(const char *method, const char *key);  // after it was carried out; or NULL
};
extern struct stage stage;

// stage.c
void stage_begin(uint64_t seed);
void stage_end(void);
void stage_pass_ms(uint64_t ms);
void stage_steps_take(unsigned count);
void host_restart(struct host *host);
void stage_fault_strike(void);  // a random one, or none; a cut link stays cut
void backup_await(struct host *host);
rt_err backup_take(struct host *host);
// Asserts that the backup succeeds without a warning, and leaves only what manifests name.
void backup_expect(struct host *host);
void broker_register(const char *id);  // one that takes no part in backups

// bucket.c
void bucket_begin(void);
void bucket_end(void);
// The object of this kind ("manifests") at `index` in the order of names; NULL: none.
struct object *bucket_object(const char *kind, unsigned index);
unsigned bucket_count(const char *kind);
size_t bucket_size(void);
void bucket_put(const char *key, struct rt_bytes data);
void bucket_delete(struct object *object);
// Asserts that each backup has a prefix of the steps, but for ledgers that it calls cut short, and
// the newest one at least the first `steps_min`. Returns the number of checkpoints, and of
// snapshots and packs that no manifest names.
unsigned bucket_check(unsigned steps_min);

#endif
