// The simulated machine: any number of nodes in one thread, on virtual time, with faults.
//
// Everything that happens is an event, ordered by (virtual time, sequence number); all random
// choices derive from one seed. The production code of loops, streams, HTTP and file operations
// runs unchanged. The trace of a run is a hash over its events: the same seed and program give the
// same hash on any machine. No part of it depends on addresses, hash seeds, the real clock or
// floating point.
//
// For tests only. All calls are made from the thread that created the sim.
#ifndef GEMINGA_RUNTIME_SIM_SIM_H
#define GEMINGA_RUNTIME_SIM_SIM_H

#include "runtime/fetch.h"
#include "runtime/log.h"
#include "runtime/machine.h"

struct rt_sim;
struct rt_sim_node;

// THE SIMULATION

struct rt_sim_options {
    uint64_t seed;
    const char *trace_path;  // writes every event as a line of text; NULL: hash only
    bool log_to_stderr;      // prints the log lines of the nodes, with virtual time
    const char *replay;      // command that replays a run, "%llu" for the seed; printed on failure
    bool skips_file_hashes;  // the trace lacks the content of files, which saves time
    void (*on_log_line)(const char *text);  // may be NULL; runs with the heap of the line's node
};

struct rt_sim *rt_sim_new(const struct rt_sim_options *options);
void rt_sim_free(struct rt_sim *sim);  // kills the nodes that are still running

uint64_t rt_sim_now(const struct rt_sim *sim);  // true time: virtual nanoseconds since the start
uint64_t rt_sim_events(const struct rt_sim *sim);
uint64_t rt_sim_trace_hash(const struct rt_sim *sim);
struct rt_random *rt_sim_random(struct rt_sim *sim);  // random numbers for the test's workload

// Runs one event. Returns false when no event is left.
bool rt_sim_step(struct rt_sim *sim);
void rt_sim_run_for(struct rt_sim *sim, uint64_t duration_ns);
// Runs until `done` returns true, at most for duration_ns. Returns whether `done` was true.
struct rt_sim_condition {
    bool (*done)(struct rt_sim_condition *condition);
};
bool rt_sim_run_until(struct rt_sim *sim, struct rt_sim_condition *condition, uint64_t duration_ns);

// Called after every event, to check invariants. Several checks may be added.
struct rt_sim_check {
    void (*check)(struct rt_sim_check *check, struct rt_sim *sim);
    struct rt_list link;
};
void rt_sim_add_check(struct rt_sim *sim, struct rt_sim_check *check);

// A step of the test itself at a later time, outside every node (for fault schedules and
// workloads).
struct rt_sim_event {
    void (*run)(struct rt_sim_event *event, struct rt_sim *sim);
    const char *name;
};
void rt_sim_schedule(struct rt_sim *sim, struct rt_sim_event *event, uint64_t after_ns);

// Marks the run as failed, for use by checks. Prints the message, the seed, the time and the replay
// command to stderr, once; later steps do nothing and rt_sim_failed returns true. A test must
// assert !rt_sim_failed.
void rt_sim_fail(struct rt_sim *sim, const char *format, ...) RT_PRINTF(2, 3);
bool rt_sim_failed(const struct rt_sim *sim);
const char *rt_sim_failure(const struct rt_sim *sim);  // the message of rt_sim_fail, or NULL

// NODES: a node has a disk and a clock, which are permanent, and a process, which can be started
// and crashed.

// The program of a node. `boot` is called in the first turn of loop 0 after each start and builds
// the node on its machine. All memory that it allocates disappears with the process. The struct
// itself belongs to the test and survives crashes. It may hold results for checkers, but must not
// free memory of the node.
struct rt_sim_program {
    void (*boot)(struct rt_sim_program *program, struct rt_machine *machine);
    // Must drop pointers into the node's memory; may be NULL.
    void (*crashed)(struct rt_sim_program *program);
};

struct rt_sim_node *rt_sim_node_add(struct rt_sim *sim, const char *name, unsigned loop_count,
                                    struct rt_sim_program *program);
const char *rt_sim_node_name(const struct rt_sim_node *node);
void rt_sim_start(struct rt_sim_node *node);
bool rt_sim_is_running(const struct rt_sim_node *node);

enum rt_sim_crash_kind {
    RT_SIM_KILL,       // kill -9: the page cache survives
    RT_SIM_POWER_LOSS  // unsynced data may be lost completely, in part, or torn
};
void rt_sim_crash(struct rt_sim_node *node, enum rt_sim_crash_kind kind);
void rt_sim_pause(struct rt_sim_node *node);  // like SIGSTOP: nothing runs, but the clocks continue
void rt_sim_resume(struct rt_sim_node *node);
void rt_sim_clock_jump(struct rt_sim_node *node, int64_t wall_ns);  // wall clock only
// Clock drift, which affects both clocks and the timers: -500000 (half as fast) to 1000000 (twice
// as fast).
void rt_sim_clock_rate(struct rt_sim_node *node, int32_t parts_per_million);
// Enables rt_machine_chance; on by default.
void rt_sim_chance_rate(struct rt_sim_node *node, bool on);

// CPU: duration of a turn, default 0 to 2 us, and of blocking work, default 1 to 50 us.
void rt_sim_cpu(struct rt_sim_node *node, uint64_t turn_min_ns, uint64_t turn_max_ns,
                uint64_t work_min_ns, uint64_t work_max_ns);

// NETWORK: a link is one direction between two nodes. Streams are reliable and ordered, like TCP:
// data sent over a cut link waits until the link heals or the connection times out. A host is a
// node's name, or localhost for the node itself. When a process is killed, its kernel ends or
// resets its connections and refuses new ones. A host without power is silent until its node starts
// again; it then answers data on old connections with a reset.

// If latency_max_ns or bytes_per_s is zero, its default is used.
struct rt_sim_link {
    uint64_t latency_min_ns, latency_max_ns;  // default 20 to 200 us
    uint64_t bytes_per_s;                     // default 1 GB/s
    uint32_t reset_per_million;               // chance, per segment, that the connection is reset
    uint32_t slow_per_million;  // chance, per segment, that the latency is 10 to 1000 times as long
};
void rt_sim_link_set(struct rt_sim *sim, struct rt_sim_node *from, struct rt_sim_node *to,
                     const struct rt_sim_link *link);
void rt_sim_link_set_all(struct rt_sim *sim, const struct rt_sim_link *link);
struct rt_sim_link rt_sim_link_get(const struct rt_sim_node *from, const struct rt_sim_node *to);
void rt_sim_cut(struct rt_sim *sim, struct rt_sim_node *from, struct rt_sim_node *to);  // one way
void rt_sim_heal(struct rt_sim *sim, struct rt_sim_node *from, struct rt_sim_node *to);
// Cuts the links in both directions between these nodes and all other nodes that exist now.
void rt_sim_partition(struct rt_sim *sim, struct rt_sim_node *const *side, unsigned side_count);
void rt_sim_heal_all(struct rt_sim *sim);
void rt_sim_reset_connections(struct rt_sim *sim, struct rt_sim_node *a, struct rt_sim_node *b);
// Makes the connections between a and b half-open: a sees a reset, while b sees neither reset nor
// end and considers them open until its timeout. New connections work.
void rt_sim_half_open(struct rt_sim *sim, struct rt_sim_node *a, struct rt_sim_node *b);
// Closes a connection with RT_ETIMEDOUT when its data is not acknowledged for this long. Default:
// 60 s.
void rt_sim_connection_timeout(struct rt_sim *sim, uint64_t timeout_ns);

// THE WEB: one server outside of all nodes, such as an object store, answers the HTTP requests of
// all of them (runtime/fetch.h). Its state belongs to the test and survives crashes. Without one,
// connections are refused.
struct rt_sim_reply {
    rt_err err;         // instead of an answer: RT_ERESET, RT_EREFUSED
    uint64_t delay_ns;  // before the answer, besides the network's time
    int status;
    struct rt_buf fields, body;  // header lines "name: value\n"; both are freed by the simulator
};
struct rt_sim_web {
    // Called once for each request that arrives, even if its node crashes before the answer does.
    void (*answer)(struct rt_sim_web *web, const struct rt_fetch *fetch,
                   struct rt_sim_reply *reply);
};
void rt_sim_web_set(struct rt_sim *sim, struct rt_sim_web *web);

// DISKS: one for each node. Sectors have 512 bytes; a synced sector is safe, except from bit rot.

struct rt_sim_disk {
    uint64_t latency_min_ns, latency_max_ns;  // of an operation; default 20 to 200 us
    uint64_t sync_min_ns, sync_max_ns;        // default 100 us to 2 ms
    uint64_t bytes_per_s;                     // default 1 GB/s
    // Default 1 TiB; writes beyond it fail with RT_ENOSPACE and may be short.
    uint64_t capacity_bytes;
    uint32_t write_fail_per_million, sync_fail_per_million, read_fail_per_million;
    // What a power loss does to each sector written since the last sync: it is kept, lost, or torn.
    uint32_t lost_per_million, torn_per_million;  // default 400000 and 100000; the rest is kept
};
void rt_sim_disk_set(struct rt_sim_node *node, const struct rt_sim_disk *disk);
struct rt_sim_disk rt_sim_disk_get(const struct rt_sim_node *node);
// Fails one call of the node to its files, directories and key-value stores, so that a test can let
// each of them fail in turn. `number` is that of the call among all calls that can fail with `err`,
// from 1 on; 0: none. RT_EIO: any call. RT_ENOSPACE: calls that need disk space. A write may store
// a part of its bytes before it fails.
void rt_sim_disk_fail_call(struct rt_sim_node *node, uint64_t number, rt_err err);
// How many calls that can fail with `err` the node has made on this disk.
uint64_t rt_sim_disk_calls(const struct rt_sim_node *node, rt_err err);
// What the chosen call was: "write", "sync", "open" ...; NULL: it has not failed yet.
const char *rt_sim_disk_failed_call(const struct rt_sim_node *node);
// Flips one random bit in the durable content of a random file whose path starts with the prefix.
// Returns false when the node has no such file with data.
bool rt_sim_bit_rot(struct rt_sim_node *node, const char *path_prefix);
// Reads the content of a file as the worst possible power loss at this moment would leave it. For
// checkers.
rt_err rt_sim_durable_content(struct rt_sim_node *node, const char *path, struct rt_buf *content);

// CHAOS: a random schedule of faults on some nodes, derived from the seed.

struct rt_sim_chaos {
    struct rt_sim_node *const *nodes;
    unsigned node_count;
    uint64_t mean_interval_ns;  // between faults; default 500 ms
    unsigned crashed_max;       // nodes that may be down at the same time; default 1
    bool crashes, power_losses, pauses, partitions, one_way_cuts, slow_links, resets, half_opens,
        clock_jumps, bit_rot, disk_errors, disk_full;
};
// Each fault is repaired after a random time. A node with a failing or full disk counts as down;
// when its disk works again, the node is killed and restarted, as an operator would do. A partition
// separates nodes of the set from all other nodes, whether listed or not. The options and the list
// of nodes are copied.
void rt_sim_chaos_start(struct rt_sim *sim, const struct rt_sim_chaos *chaos);
// Heals links, restarts and resumes nodes, and makes disks work again.
void rt_sim_chaos_stop(struct rt_sim *sim);

#endif
