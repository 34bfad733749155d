#include "cli/servers/meta_waits.h"

#include "cli/shared/machine.h"
#include "runtime/arena.h"
#include "runtime/stream.h"

enum { PROBE_TIMEOUT_MS = 1000 };

struct probe {
    struct rt_conn conn;
    struct probing *probing;
    const char *address;
    bool has_opened;
    rt_err *result;
};

struct probing {
    struct rt_task start;
    struct rt_latch *done;
    struct probe *probes;
    size_t count, open;
};

static void on_probe_open(struct rt_conn *conn) {
    rt_container_of(conn, struct probe, conn)->has_opened = true;
    rt_conn_close(conn, RT_OK);
}

static void on_probe_frame(struct rt_conn *conn, const struct rt_frame *frame) {
    (void)conn;  // it is closed before anything is read
    (void)frame;
}

static void on_probe_closed(struct rt_conn *conn, rt_err why) {
    struct probe *probe = rt_container_of(conn, struct probe, conn);
    *probe->result = probe->has_opened ? RT_OK : why;
    if (--probe->probing->open == 0) rt_latch_open(probe->probing->done);
}

static void probes_begin(struct rt_task *task) {
    static const struct rt_conn_events events = {.name = "probe",
                                                 .on_open = on_probe_open,
                                                 .on_frame = on_probe_frame,
                                                 .on_closed = on_probe_closed};
    const struct rt_stream_options options = {.framing = RT_FRAMES_RAW,
                                              .open_timeout_ms = PROBE_TIMEOUT_MS};
    struct probing *probing = rt_container_of(task, struct probing, start);
    for (size_t i = 0; i < probing->count; i++) {
        struct probe *probe = &probing->probes[i];
        rt_conn_dial(&probe->conn, rt_loop_current(), probe->address, &events, &options);
    }
}

void meta_ports_probe_now(struct rt_machine *machine, const char *const *addresses, size_t count,
                          rt_err *results) {
    if (!count) return;
    struct rt_arena arena = {0};
    struct probing probing = {.count = count, .open = count};
    probing.probes = rt_arena_zero(&arena, count, sizeof(*probing.probes));
    for (size_t i = 0; i < count; i++) {
        probing.probes[i].probing = &probing;
        probing.probes[i].address = rt_arena_print(&arena, "tcp://%s", addresses[i]);
        probing.probes[i].result = &results[i];
    }
    cli_run_and_wait(rt_machine_loop(machine, 0), &probing.start, probes_begin, &probing.done);
    rt_arena_fini(&arena);
}
