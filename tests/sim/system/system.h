// The model of the whole system: up to three regions and an object store in the simulator, used
// through the clients' protocols and the admin API only. README.md describes it.
//
// A run has its own process. The steps run outside the simulator and advance its time when they
// wait; clients and servers run inside. A broken rule ends the process.
#ifndef GEMINGA_TESTS_SIM_SYSTEM_SYSTEM_H
#define GEMINGA_TESTS_SIM_SYSTEM_SYSTEM_H

#include <jansson.h>

#include "runtime/sim/sim.h"
#include "tests/sim/system/plan.h"

#define SECONDS(count) ((uint64_t)(count)*RT_NS_PER_S)
#define MILLISECONDS(count) ((uint64_t)(count)*RT_NS_PER_MS)
#define COUNT_OF(array) ((unsigned)(sizeof(array) / sizeof((array)[0])))

// Declares real_NAME and wrap_NAME for a function that the linker wraps.
#define WRAPPED(name) \
    __typeof__(name) real_##name __asm__("__real_" #name), wrap_##name __asm__("__wrap_" #name)

#define SPACE "shop/main"
#define SPACE_PATH "/admin/v2/namespaces/" SPACE
#define TOPIC_PATH "/admin/v2/persistent/" SPACE "/%s"

enum { EAST, WEST, NORTH };
enum { BROKERS_MAX = 3, BOOKIES_MAX = 3, MEMBERS_MAX = 3 };
enum { PARTITIONS_AT_FIRST = 2, PARTITIONS_MAX = 4 };

// run.c

struct run {
    const struct plan *plan;
    struct rt_sim *sim;
    struct verdict *verdict;
    unsigned planted_bugs;
    // Waits for the full time that the rules allow. A run that is overdue without it is repeated.
    bool is_patient;
    bool is_tracing;
    bool has_lost_server;              // for a while, by a fault or an act
    uint64_t first_drain_ns[REGIONS];  // of a bookie; 0: none has begun
    bool has_amqp_quota;               // it may refuse publishes, but evicts none
    bool has_hanging_store, has_refusing_store, has_missing_objects;
    struct rt_sim_node *mqtt_node, *amqp_node,
        *rocketmq_node;          // of their clients; NULL: there are none
    bool has_used_mqtt_or_amqp;  // in a step
    bool has_offload_policy;     // with credentials of its own
    bool has_full_disk;          // of a bookie, now or earlier
    unsigned regions;
    bool are_sites_swapped;       // see site_of
    uint64_t grown_ns;            // when a partition was last added
    unsigned partitions[TOPICS];  // 0: not partitioned
};
extern struct run run;
extern const char *const region_names[REGIONS], *const topic_names[TOPICS];
extern const char shadow_name[];  // of the shadow of the first topic, in the first region

_Noreturn void run_plan(const struct run *options);
_Noreturn void rule_broken(const char *rule, const char *format, ...) RT_PRINTF(2, 3);
// For a rule that only needs more time, when wait_timeout_ns is over. Only these get a patient run.
#define rule_overdue(...) (run.verdict->is_hasty = !run.is_patient, rule_broken(__VA_ARGS__))
bool uses(enum feature feature);
bool has_trait(enum trait trait);
unsigned region_next(unsigned region);  // another one, if the run has several
// With a standby, EAST is the cluster that clients use, and WEST the other one. Their SITES are the
// servers, which keep their names. Also returns the region of a site.
unsigned site_of(unsigned region);
uint64_t now_ns(void);
void time_pass(uint64_t duration_ns);
void time_pass_until(uint64_t time_ns);
// The time to wait for something that may take `seconds`.
uint64_t wait_timeout_ns(unsigned seconds, unsigned hasty_seconds);
// Notes that the recovery is not complete, although it began at `began_ns`. Returns whether that is
// beyond its bound, or in a hasty run beyond a few seconds.
bool recovery_is_overdue(enum recovery kind, uint64_t began_ns);
uint64_t recovery_bound_ns(enum recovery kind);
const char *recovery_name(enum recovery kind);
bool flag_await(const bool *flag, uint64_t limit_ns);
void trace(const char *format, ...) RT_PRINTF(1, 2);  // printed with GEMINGA_TEST_LOG
// The name of a partition, or of the topic if it has none. Valid until the next call.
const char *partition_name(unsigned topic, unsigned partition);
unsigned partition_count(unsigned topic);  // at least 1

// Something that is owed and has not happened yet.
struct lack {
    const char *rule;  // NULL: nothing
    char text[400];
};
// Keeps the first one.
void lack_note(struct lack *lack, const char *rule, const char *format, ...) RT_PRINTF(3, 4);
// Waits until `find` notes no lack.
void lack_await(void (*find)(struct lack *lack));

// features.c

struct feature_row {
    const char *name;
    unsigned percent;   // of the seeds that have what it needs
    uint64_t needs;     // other features
    uint64_t excludes;  // it is not drawn together with these
    const char *flag;   // of the brokers
    void (*prepare_space)(unsigned region);
    void (*prepare_topic)(unsigned region, unsigned topic);
    void (*check_end)(unsigned region);  // its own rule, after all messages were consumed
};
extern const struct feature_row feature_rows[FEATURES];
void cluster_name(unsigned region, unsigned other);   // tells the region the other one's addresses
void space_prepare(unsigned region);                  // tenant, namespace and policies
void topic_prepare(unsigned region, unsigned topic);  // with its subscriptions and policies
void store_choose(unsigned region, unsigned store);
bool offload_request(unsigned region, const char *partition);  // false: it has no closed ledger

// acts.c, faults.c, replica_faults.c

extern const struct act act_rows[], fault_rows[], replica_fault_rows[];
extern const unsigned act_row_count, fault_row_count, replica_fault_row_count;
void limits_lift(unsigned region);  // time to live and quotas
bool backup_exists(unsigned region);
void backup_forget(unsigned region);
void back_up_running(const struct step *step);
void restore(const struct step *step);  // or makes a backup, if there is none
void restore_beside_clients(const struct step *step);  // those of Pulsar and Kafka keep running
// The three parts of a restore. The first one stops the region.
void restore_disks(unsigned region, unsigned number);
void restore_start(unsigned region);
void restore_adopt(unsigned region);
// Clients of the region may be disconnected, but the broker has the time to store what it knows.
void clients_disturb(unsigned region);
const struct act *fault_draw_local(struct rt_random *random, uint64_t features);
void fault_begin(const struct step *step);
void fault_begin_after(const struct step *step, uint64_t delay_ns);
void faults_await_begin(void);  // Some faults begin a few milliseconds after their step.
void faults_await_repair(unsigned region);  // local ones
void faults_repair_all(void);
bool faults_hit_bookies_since(unsigned region, uint64_t time_ns);
uint64_t faults_end(unsigned region);      // of its local faults, and of all others; 0: none
void faults_swap_regions(void);            // so that each stays at its site
void regions_separate(bool are_separate);  // besides the fault that does this
uint64_t regions_outage_end(void);         // of the faults that separate them now; 0: none

// disturbances.c

enum { BETWEEN_REGIONS = REGIONS };  // in the place of a region
void disturbance_note(unsigned region, uint64_t until_ns, bool is_fault);  // it begins now
// Whether no disturbance, or no fault, overlaps the time. Both include the recovery.
bool region_was_calm(unsigned region, uint64_t from_ns, uint64_t until_ns);
bool region_was_faultless(unsigned region, uint64_t from_ns, uint64_t until_ns);
// No step causes the moves of the load manager, so the model learns of them from the brokers' logs.
// Their number is bounded.
void disturbance_read_log(const char *line);
bool region_moved_bundle(unsigned region, uint64_t from_ns, uint64_t until_ns);
bool region_moved_system_bundle(unsigned region, uint64_t from_ns, uint64_t until_ns);
void log_await(const char *text);  // a part of a line; it is borrowed
bool log_has_awaited(void);        // whether a server has logged it since

// servers.c

struct broker_supervisor;

void region_create(unsigned region);
void region_kill(unsigned region, enum rt_sim_crash_kind kind);
void region_start(unsigned region);
void region_found(unsigned region);  // on empty disks; starts it
enum disk_job { DISKS_BACK_UP, DISKS_RESTORE, DISKS_ERASE, DISKS_BACK_UP_2, DISKS_RESTORE_2 };
void region_disks(unsigned region, enum disk_job job);  // kills the region first
unsigned region_broker_count(void);
// The values of a step's number that choose a broker; its other details come from the quotient.
unsigned region_broker_choices(void);
struct rt_sim_node *region_broker(unsigned region, unsigned number);
void region_broker_stop(unsigned region, unsigned number);        // orderly; it then starts again
bool region_broker_is_serving(unsigned region, unsigned number);  // and is not stopping
// With a standby only. NULL: the broker is down.
const struct broker_supervisor *region_supervisor(unsigned region, unsigned number);
void region_clocks_jump(unsigned region, int64_t wall_ns);
struct rt_sim_node *region_bookie(unsigned region, unsigned number);  // one that is in service
// The same bookie throughout a run. NULL: it is out of service.
struct rt_sim_node *region_bookie_named(unsigned region, unsigned number);
void region_bookie_retire(unsigned region, struct rt_sim_node *bookie);
unsigned region_bookie_count(unsigned region);
// "pulsar://x1.east:6650,x2.east:6650". Valid until the next call.
const char *region_brokers_url(unsigned region);
void region_direct_count(unsigned region);  // adds its bookies' direct writes to the verdict

// metadata.c

void region_members_create(unsigned region);
unsigned region_member_count(void);
struct rt_sim_node *region_member(unsigned region, unsigned number);
struct rt_sim_program *region_member_program(unsigned region, unsigned number);
// Valid until the member crashes.
const struct meta_zoo_config *region_member_config(unsigned region, unsigned number);
void region_members_join_first(unsigned region);  // they found no cluster until the next founding
void region_members_may_found(unsigned region);
const char *region_metadata_address(unsigned region);

// proxies.c

void region_proxy_create(unsigned region);  // and starts it
struct rt_sim_node *region_proxy(unsigned region);
const char *region_service_url(unsigned region);  // of its proxy, or else region_brokers_url()

// disks.c: runs in a node whose server is stopped.
void disk_job_run(struct rt_machine *machine, enum disk_job job);
// Copies each of the server's directories, such as "j", from FROM + "j" to TO + "j".
void disk_directories_copy(struct rt_machine *machine, const char *from, const char *to);

// backups.c

#define BACKUP_STORE "http://store9:9000"
#define BACKUP_BUCKET "backups"
#define KEY_FILE "backup.key"  // each broker has it
#define KEY_TEXT "0123456789abcdef0123456789abcdef"
int backup_flags_add(unsigned region, struct rt_machine *machine, const char **flags);
bool backup_take(unsigned region);  // while it runs; only a fault lets it fail
// Restores its last backup to its erased disks. `number` decides whether a first attempt fails.
void backup_restore(unsigned region, unsigned number);
// Waits until no region needs a backup, and deletes all.
void backup_await_copies(void);

// damage.c

enum disk_harm {
    HARM_FILE,        // a flipped bit, a zeroed block or end, a cut, or the removal of one file
    HARM_WIPE,        // all files are gone
    HARM_KEEP_FILES,  // no harm yet: the next two go back to the files of this moment
    HARM_OLDER_FILE,
    HARM_LOST_WRITE
};
// The harm is done when the server, which is down, boots again. `number` decides the details.
void disk_harm_plan(struct rt_sim_node *node, enum disk_harm harm, unsigned number);
void disk_boot(struct rt_machine *machine, struct rt_sim_node *node);  // before its server opens
void disk_call_fail(struct rt_sim_node *node, unsigned number);  // from now on, from 1; 0: none
bool disk_has_failed_call(const struct rt_sim_node *node);
bool disk_had_fault(const struct rt_sim_node *node);  // of any kind, in this run

// tools.c: operators' commands that speak with the metadata service.

void tool_found(unsigned region);
bool tool_drain(unsigned region, const char *bookie);  // whether it is drained
void tool_delete_record(unsigned region, const char *path);  // with its children
// Returns a record of SPACE, a ledger or an intent to delete objects; NULL: there is none.
const char *tool_find_leftover(unsigned region);
// Counts the records whose paths contain `text`, except those of ledgers and bundles.
unsigned tool_count_records(unsigned region, const char *text);
// Counts the pages that their topics have stopped naming.
unsigned tool_count_dropped_pages(unsigned region);

// rest.c

// Returns the status, or 0 without an answer. `body` may be NULL.
int rest(unsigned region, const char *method, const char *body, const char *format, ...)
    RT_PRINTF(4, 5);
// Repeats the call until it has succeeded, or finds that there is nothing to do.
void rest_insist(unsigned region, const char *method, const char *body, const char *format, ...)
    RT_PRINTF(4, 5);
const char *rest_text(void);                 // the body of the last answer
json_t *rest_json(const char *member, ...);  // a value within it, by names up to NULL; or NULL

// store.c

enum store_state { STORE_WORKS, STORE_REFUSES, STORE_HANGS, STORE_HIDES_OBJECTS };
void store_open(void);
void store_set(enum store_state state);
bool store_has_worked_since(uint64_t time_ns);
// Of the reads of offloaded objects that a fault has hit. One that hangs outlasts the repair.
uint64_t store_failed_read_end(void);
// A backup of a region includes its objects. A restore or a new installation forgets objects, which
// nobody has to delete then.
void store_back_up(unsigned region);
void store_restore(unsigned region);
void store_disown(void);
// A broker's process has ended. Only it knew the objects that it wrote after their keys were
// deleted, so these are left to the operator's scan for orphans.
void store_disown_late(const struct rt_machine *writer);
// Returns what follows PREFIX/FOLDER/ in the name of the object that was written there last.
const char *store_last_below(const char *prefix, const char *folder);
void store_erase_backups(void);
const char *store_find_leftover(void);  // a key, or NULL

// ending.c
void ending_deliver(void);  // the part of ending_run in which all that is owed arrives
void ending_run(void);
void everything_delete(void);  // the namespace, which must leave nothing behind

#endif
