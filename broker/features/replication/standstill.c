#include "broker/features/replication/standstill.h"

#include <stdio.h>

#include "runtime/log.h"
#include "runtime/loop.h"

enum { REPORTED_AFTER = 3 };

// Stores the reason as printable ASCII. The text may come from the other cluster, and may have been
// cut within a character.
static void reason_set(struct replication_standstill *self, const char *why) {
    if (why == self->why) return;
    snprintf(self->why, sizeof(self->why), "%s", why);
    for (char *at = self->why; *at; at++) {
        if ((unsigned char)*at < ' ' || (unsigned char)*at > '~') *at = '?';
    }
}

void replication_standstill_begin(struct replication_standstill *self, enum replication_side side,
                                  const char *why) {
    reason_set(self, why);
    if (self->was_reported) return;
    self->was_reported = true;
    self->reported_ns = rt_loop_now(self->loop);
    rt_log_warn("broker", "replication is held up topic=%s side=%s cluster=%s why=%s", self->topic,
                side == REPLICATION_LOCAL ? "local" : "remote", self->cluster, self->why);
}

void replication_standstill_fail(struct replication_standstill *self, const char *why) {
    if (++self->failures >= REPORTED_AFTER)
        replication_standstill_begin(self, REPLICATION_REMOTE, why);
    else
        reason_set(self, why);
}

bool replication_standstill_end(struct replication_standstill *self) {
    bool has_stood = self->why[0] || self->failures || self->was_reported;
    if (self->was_reported)
        rt_log_info("broker", "replication goes on topic=%s cluster=%s", self->topic,
                    self->cluster);
    self->was_reported = false;
    self->failures = 0;
    self->why[0] = '\0';
    return has_stood;
}
