// `geminga doctor --url`: checks a running node by its /metrics.
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/admin/admin_session.h"
#include "cli/status/doctor.h"

enum { LOOPS_MAX = 256 };

static bool unlabeled_metric_value(const char *text, const char *name, double *value) {
    char start[128];
    int size = snprintf(start, sizeof(start), "\n%s ", name);
    const char *line = strstr(text, start);
    if (!line) return false;
    *value = strtod(line + size, NULL);
    return true;
}

static bool loop_metric_value(const char *text, const char *name, unsigned loop, double *value) {
    char series[120];
    snprintf(series, sizeof(series), "%s{loop=\"%u\"}", name, loop);
    return unlabeled_metric_value(text, series, value);
}

static bool show_loop(struct doctor *doctor, const char *text, unsigned loop) {
    double turns = 0, tasks = 0, busy_s = 0, slow = 0, longest_s = 0;
    bool there = loop_metric_value(text, "geminga_loop_turns_total", loop, &turns) &&
                 loop_metric_value(text, "geminga_loop_tasks_total", loop, &tasks) &&
                 loop_metric_value(text, "geminga_loop_busy_seconds_total", loop, &busy_s) &&
                 loop_metric_value(text, "geminga_loop_slow_callbacks_total", loop, &slow) &&
                 loop_metric_value(text, "geminga_loop_longest_callback_seconds", loop, &longest_s);
    if (!there) return false;
    char name[32];
    snprintf(name, sizeof(name), "loop %u", loop);
    doctor_fact_print(name, "turns %.0f, tasks %.0f, busy %.3f s, longest callback %.3f ms", turns,
                      tasks, busy_s, longest_s * 1e3);
    if (slow > 0) {
        doctor_warn(doctor, "loop %u had %.0f callbacks over 10 ms; the log names them", loop,
                    slow);
    }
    return true;
}

static int show_metrics(struct doctor *doctor, const char *text) {
    double resident = 0, used = 0, limit = 0;
    if (unlabeled_metric_value(text, "process_resident_memory_bytes", &resident)) {
        doctor_fact_print("resident", "%.1f MiB", resident / (1 << 20));
    }
    if (unlabeled_metric_value(text, "geminga_memory_budget_used_bytes", &used) &&
        unlabeled_metric_value(text, "geminga_memory_budget_limit_bytes", &limit)) {
        doctor_fact_print("payload memory", "%.1f of %.1f MiB", used / (1 << 20),
                          limit / (1 << 20));
        if (used > limit * 0.9) doctor_warn(doctor, "the node's payload memory is nearly used up");
    }
    unsigned loops = 0;
    while (loops < LOOPS_MAX && show_loop(doctor, text, loops)) loops++;
    if (loops) return CLI_OK;
    doctor_warn(doctor, "the metrics contain no event loops: check that this is a Geminga node");
    return CLI_FAILED;
}

int doctor_server(struct doctor *doctor, const struct admin_access *access) {
    struct admin_session session;
    printf("node %s\n", access->url);
    fflush(stdout);  // errors follow on stderr
    int status = admin_session_open(&session, "doctor", access);
    if (status) return status;
    if (!admin_ask(&session, "GET", "/metrics", RT_BYTES("", 0)))
        status = CLI_FAILED;
    else if (session.status >= 300)
        status = admin_answer_show(&session, "GET");
    else
        status = show_metrics(doctor, session.body);
    admin_session_close(&session);
    return status;
}
