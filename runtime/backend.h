// The interface that a backend (real or simulated) implements for a machine. Private to runtime/:
// the common code of loops, streams, files, key-value stores and work calls it; tier code never
// does.
#ifndef GEMINGA_RUNTIME_BACKEND_H
#define GEMINGA_RUNTIME_BACKEND_H

#include "runtime/fetch.h"
#include "runtime/file.h"
#include "runtime/kv.h"
#include "runtime/machine.h"
#include "runtime/nng_socket.h"
#include "runtime/transport.h"
#include "runtime/work.h"

struct rt_resolution;

struct rt_backend {
    const char *name;  // "real", "sim"
    uint64_t (*mono_ns)(const struct rt_machine *machine);
    uint64_t (*wall_ns)(const struct rt_machine *machine);
    void (*entropy)(struct rt_machine *machine, void *memory, size_t size);
    bool (*chance)(struct rt_machine *machine, const char *point, uint32_t per_million);

    // Called when a task was pushed to a loop whose task queue was empty. From any thread (the
    // simulator has only one).
    void (*notify)(struct rt_loop *loop);

    // Returns the transport of a scheme ("tcp", "tls+tcp"), NULL when the scheme is unknown. The
    // caller handles inproc itself.
    const struct rt_transport *(*transport)(struct rt_machine *machine, const char *scheme,
                                            size_t scheme_size);

    // Runs work->run on a worker, then posts the completion (rt_work_finished) to work->loop.
    void (*work_submit)(struct rt_machine *machine, struct rt_work *work);
    // The same on a thread of its own.
    void (*work_submit_detached)(struct rt_machine *machine, struct rt_work *work);

    // Returns a variable of the process's environment, or NULL. Optional.
    const char *(*environment)(const struct rt_machine *machine, const char *name);

    // Resolves a host that is no IP address, and calls resolution->done in a later turn. Optional.
    void (*resolve)(struct rt_resolution *resolution, struct rt_loop *loop, const char *host);

    const struct rt_fetch_backend *fetches;
    const struct rt_nng_backend *nng;
    const struct rt_file_backend *files;
    const struct rt_kv_backend *kv;
};

// LOOP INTERNALS (loop.c), for the backends' drivers, which give loops their turns.

struct rt_loop *rt_loop_new(struct rt_machine *machine, unsigned index, uint64_t seed);
void rt_loop_free(struct rt_loop *loop);  // no task may be queued
// Runs one whole turn. Returns true when the loop has more work and needs another turn at once.
bool rt_loop_turn(struct rt_loop *loop, bool adopted);
// Pushes without notifying. Returns true when the queue was empty before: the caller must then run
// or wake the loop.
bool rt_loop_push(struct rt_loop *loop, struct rt_task *task);
bool rt_loop_has_work(const struct rt_loop *loop);           // tasks are queued; from any thread
uint64_t rt_loop_next_deadline(const struct rt_loop *loop);  // UINT64_MAX: none; between turns only
void *rt_loop_driver(const struct rt_loop *loop);            // the backend's own state of this loop
void rt_loop_set_driver(struct rt_loop *loop, void *driver);
void rt_loop_count_wakeup(struct rt_loop *loop);

// Makes `machine` the current one of this thread outside a turn (for workers), so that log lines
// and allocations are attributed to it.
void rt_machine_enter(struct rt_machine *machine);
void rt_machine_leave(void);
struct rt_machine *rt_machine_current(void);

// BUDGETS. Posts `wake` to `loop` once, as soon as at most three quarters of the limit are used
// (immediately if that is already so). The caller initialises `wake` with rt_task_init and keeps it
// valid until it has run or rt_budget_forget has returned true.
void rt_budget_wait(struct rt_budget *budget, struct rt_loop *loop, struct rt_task *wake);
// Stops waiting. True: `wake` was withdrawn and will not run. False: `wake` was already posted and
// runs (or has run), or it never waited.
bool rt_budget_forget(struct rt_budget *budget, struct rt_loop *loop, struct rt_task *wake);

// Prepares work for a pool of the backend's own.
void rt_work_init(struct rt_work *work, struct rt_loop *loop, void (*run)(struct rt_work *),
                  void (*done)(struct rt_work *), const char *name);
void rt_work_finished(struct rt_work *work);  // from any thread: posts the completion

// HTTP REQUESTS
struct rt_fetch_backend {
    void (*start)(struct rt_fetch *fetch);   // calls rt_fetch_finished once, from any thread
    void (*cancel)(struct rt_fetch *fetch);  // does so soon
};
void rt_fetch_finished(struct rt_fetch *fetch, rt_err err);  // posts the completion

// SOCKETS OF NNG. nng_socket.c calls nothing after `close`, which leads to on_closed.
struct rt_nng_backend {
    rt_err (*open)(struct rt_nng_socket *socket, struct rt_why *why);
    void (*close)(struct rt_nng_socket *socket);
    void (*pause_changed)(struct rt_nng_socket *socket);
    void (*release)(struct rt_nng_socket *socket, uint32_t sender);
    // Without a route the message goes to all peers.
    void (*send_message)(struct rt_nng_socket *socket, const struct rt_nng_route *route,
                         struct rt_bytes head, struct rt_bytes payload);
    bool (*has_peer)(struct rt_nng_socket *socket, uint32_t id);
    unsigned (*peer_count)(struct rt_nng_socket *socket);
};
struct rt_listener;
struct rt_listener_events;
// Listens on one of the socket's URLs, and replaces port 0 in it.
rt_err rt_nng_listen(struct rt_nng_socket *socket, unsigned index, struct rt_listener *listener,
                     const struct rt_listener_events *events, struct rt_why *why);
// Calls on_message. Returns false if the message was held.
bool rt_nng_deliver(struct rt_nng_socket *socket, uint32_t sender, const struct rt_nng_route *route,
                    struct rt_bytes body);

// FILES: file.c keeps operations in order and remembers failures; a backend executes one operation
// at a time.
struct rt_file {
    struct rt_machine *machine;
    const struct rt_file_backend *backend;
    char *path;
    unsigned flags;
    bool failed;  // a write or sync failed: all later ones are refused
    void *state;  // the backend's own state
};

struct rt_dir_look;
struct rt_file_backend {
    rt_err (*open)(struct rt_machine *machine, const char *path, unsigned flags,
                   struct rt_file *file, struct rt_why *why);
    // Starts op. Later, on a thread of its choice, the backend calls rt_file_perform and then posts
    // the completion with rt_file_finished.
    void (*submit)(struct rt_file_op *op);
    // Executes op at once on this thread; called by rt_file_perform only.
    rt_err (*execute)(struct rt_file_op *op);
    rt_err (*size)(struct rt_file *file, uint64_t *size);
    rt_err (*dir_create)(struct rt_machine *machine, const char *path, struct rt_why *why);
    // Entries and their names are allocated with rt_alloc, in any order: dir.c sorts and frees
    // them.
    rt_err (*dir_list)(struct rt_machine *machine, const char *path, struct rt_dir_listing *listing,
                       struct rt_why *why);
    rt_err (*dir_sync)(struct rt_machine *machine, const char *path);
    rt_err (*rename)(struct rt_machine *machine, const char *from, const char *to);
    rt_err (*remove)(struct rt_machine *machine, const char *path);
    rt_err (*exists)(struct rt_machine *machine, const char *path, bool *exists);
    rt_err (*look)(struct rt_machine *machine, struct rt_dir_look *look);
    uint64_t (*stamp)(const char *path);     // may be NULL
    uint64_t (*identity)(const char *path);  // may be NULL
    uint64_t (*mount)(const char *path);     // may be NULL
    rt_err (*space)(struct rt_machine *machine, const char *path, struct rt_disk_space *space);
    rt_err (*lock)(struct rt_machine *machine, const char *path, struct rt_dir_lock **lock,
                   struct rt_why *why);
    void (*unlock)(
        struct rt_dir_lock *lock);  // the lock begins with a `const struct rt_file_backend *`
};
// A backend calls this once for each submitted operation, then rt_file_finished. It must execute
// writes, syncs, truncates and allocations of one file one at a time in the order of submission,
// reads in any order, and a close after all others. The function refuses changes with RT_EFAILED
// after a failure, gives an append its offset, calls execute, moves the append position, remembers
// a failure, and frees op->file after a close.
rt_err rt_file_perform(struct rt_file_op *op);
// The same in two steps, for a backend that covers several writes by one sync. If rt_file_begin
// fails, op must not be executed.
rt_err rt_file_begin(struct rt_file_op *op);
rt_err rt_file_settle(struct rt_file_op *op, rt_err err);  // returns err
void rt_file_finished(struct rt_file_op *op, rt_err err);  // from any thread: posts the completion

// KEY-VALUE STORES: in both backends struct rt_kv begins with this head, and struct rt_kv_batch and
// struct rt_kv_iter begin with a `const struct rt_kv_backend *`. kv.c implements the asynchronous
// calls with work.h, the backend implements the blocking ones. The backend's open calls
// rt_kv_head_init first.
struct rt_kv_head {
    struct rt_machine *machine;
    const struct rt_kv_backend *backend;
    atomic_size_t writes;  // queued or being written; the push that finds 0 starts the writer
    _Atomic(struct rt_kv_op *) incoming;  // newest first; pushed by any loop
    struct rt_kv_op *group;               // taken by the writer, oldest first
    struct rt_work writer;
};
void rt_kv_head_init(struct rt_kv_head *head, struct rt_machine *machine,
                     const struct rt_kv_backend *backend);

struct rt_kv_backend {
    rt_err (*open)(struct rt_machine *machine, const char *path,
                   const struct rt_kv_options *options, struct rt_kv **kv, struct rt_why *why);
    void (*close)(struct rt_kv *kv);
    struct rt_kv_batch *(*batch_new)(struct rt_kv *kv);
    void (*batch_free)(struct rt_kv_batch *batch);
    void (*batch_clear)(struct rt_kv_batch *batch);
    void (*put)(struct rt_kv_batch *batch, unsigned column, struct rt_bytes key,
                struct rt_bytes value);
    void (*remove)(struct rt_kv_batch *batch, unsigned column, struct rt_bytes key);
    void (*remove_range)(struct rt_kv_batch *batch, unsigned column, struct rt_bytes first,
                         struct rt_bytes end);
    size_t (*batch_count)(const struct rt_kv_batch *batch);
    size_t (*batch_bytes)(const struct rt_kv_batch *batch);
    rt_err (*write)(struct rt_kv *kv, struct rt_kv_batch *batch, enum rt_kv_durability durability);
    rt_err (*get)(struct rt_kv *kv, const struct rt_kv_snapshot *snapshot, unsigned column,
                  struct rt_bytes key, struct rt_buf *value, bool memory_only);
    rt_err (*flush)(struct rt_kv *kv);
    rt_err (*checkpoint)(struct rt_kv *kv, const char *path);
    struct rt_kv_snapshot *(*snapshot_take)(struct rt_kv *kv);
    void (*snapshot_drop)(struct rt_kv *kv, struct rt_kv_snapshot *snapshot);
    struct rt_kv_iter *(*iter_new)(struct rt_kv *kv, const struct rt_kv_snapshot *snapshot,
                                   unsigned column);
    void (*iter_free)(struct rt_kv_iter *iter);
    void (*iter_first)(struct rt_kv_iter *iter);
    void (*iter_seek)(struct rt_kv_iter *iter, struct rt_bytes key);
    void (*iter_seek_for_prev)(struct rt_kv_iter *iter, struct rt_bytes key);
    void (*iter_next)(struct rt_kv_iter *iter);
    void (*iter_prev)(struct rt_kv_iter *iter);
    bool (*iter_valid)(const struct rt_kv_iter *iter);
    rt_err (*iter_err)(const struct rt_kv_iter *iter);
    struct rt_bytes (*iter_key)(const struct rt_kv_iter *iter);
    struct rt_bytes (*iter_value)(const struct rt_kv_iter *iter);
    struct rt_kv_stats (*stats)(struct rt_kv *kv);
};

// Heaps of simulated nodes (mem.c): while a thread has entered a heap, rt_alloc allocates from it.
struct rt_heap;
struct rt_heap *rt_heap_new(void);
// Frees all its allocations, then the heap itself.
void rt_heap_free_all(struct rt_heap *heap);
struct rt_heap *rt_heap_enter(struct rt_heap *heap);  // returns the previous one
size_t rt_heap_bytes(const struct rt_heap *heap);

#endif
