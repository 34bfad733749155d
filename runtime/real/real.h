// The real machine: threads, sockets, files, RocksDB. For cli/ and tests/.
#ifndef GEMINGA_RUNTIME_REAL_REAL_H
#define GEMINGA_RUNTIME_REAL_REAL_H

#include "runtime/machine.h"

struct rt_real_options {
    const char *name;       // [""]
    unsigned loop_count;    // [one per core]
    unsigned worker_count;  // [4]
    size_t memory_bytes;    // [256 MiB] limit of the machine's budget
    struct rt_log *log;     // [stderr at info]; borrowed
    bool logs_only_errors;  // without `log`; for commands, which print their results themselves
    // TCP keepalive closes connections whose peer vanished without a FIN. The system decides when
    // its probes start (net.ipv4.tcp_keepalive_time). Enabled unless switched off here.
    bool no_accept_keepalive, no_dial_keepalive;
    // [the system chooses] IP addresses, of which each dialed connection takes one; borrowed.
    const char *const *sources;
    size_t source_count;
};

// Opens a machine whose loops do not run before rt_real_start, so that objects can be set up first.
rt_err rt_real_open(const struct rt_real_options *options, struct rt_machine **machine,
                    struct rt_why *why);
void rt_real_start(struct rt_machine *machine);
// Ends loops and workers and frees the machine. Called from the thread that opened it, after all
// objects on its loops were closed.
void rt_real_close(struct rt_machine *machine);

// Runs a task in a turn of a loop and waits for it. For main() and tests, never from a loop.
void rt_real_call(struct rt_loop *loop, struct rt_task *task);

// SIGNALS. SIGTERM, SIGINT and SIGHUP are delivered as tasks on a loop; SIGPIPE is ignored. One per
// process. A second SIGTERM or SIGINT ends the process at once.
struct rt_signals {
    void (*on_stop)(struct rt_signals *signals, int signal_number);
    void (*on_reload)(struct rt_signals *signals);  // may be NULL
    struct rt_signals_private {                     // cleared by rt_signals_start
        struct rt_loop *loop;
        struct rt_task stop, reload;
        struct real_thread *thread;
        int signal_fd, end_fd;
        int stop_signal;  // the first SIGTERM or SIGINT; 0: none yet
        uint64_t stop_ns;
        atomic_bool reload_posted;
    } private;
};
// First call in main, before any other thread is started (rt_real_open starts threads).
void rt_signals_block(void);
void rt_signals_start(struct rt_signals *signals, struct rt_loop *loop);  // once the loops run
// Called from the thread that called rt_signals_start, while the loops run. No callback runs after
// it has returned.
void rt_signals_stop(struct rt_signals *signals);

// Completes jemalloc's settings from `malloc_conf`. It does nothing with another allocator.
void rt_real_allocator_configure(void);

struct rt_process_stats {
    uint64_t resident_bytes, allocated_bytes, open_files, open_files_max, cpu_ns, start_ns;
};
struct rt_process_stats rt_process_stats(void);

#endif
