#include "broker/coordinators/transactions/participants.h"

#include <stdio.h>
#include <string.h>

#include "runtime/log.h"
#include "runtime/backoff.h"

// A participant is logged once, when it has failed REPORT_FAILURES times.
enum { REPORT_FAILURES = 5 };

// A topic or a subscription.
struct txn_target {
    UT_hash_handle hh;
    struct txn_participants *participants;
    struct rt_list waiting;  // notices that are not being sent
    struct rt_list ready;    // link in participants->ready
    unsigned sent, failures;
    struct rt_timer retry;
    char trouble[160];
    size_t size;
    char key[];  // topic, NUL, subscription if any
};

struct txn_participants {
    struct rt_loop *loop;
    struct txn_transport *transport;
    struct txn_target *targets;  // uthash by key
    struct rt_list ready;        // targets with notices that may be sent now
    unsigned sent, sent_max;
    struct txn_participant_counts counts;
};

// SENDING. Targets take turns.

static bool may_send(const struct txn_target *target) {
    if (rt_list_is_empty(&target->waiting) || rt_timer_is_armed(&target->retry)) return false;
    return !target->failures || !target->sent;
}

static void target_wake(struct txn_target *target) {
    if (may_send(target) && !rt_list_is_linked(&target->ready))
        rt_list_push_back(&target->participants->ready, &target->ready);
}

static void notices_send(struct txn_participants *self) {
    struct rt_list *node;
    while (self->sent < self->sent_max && (node = rt_list_pop_front(&self->ready))) {
        struct txn_target *target = rt_container_of(node, struct txn_target, ready);
        if (!may_send(target)) continue;
        struct txn_notice *notice =
            rt_container_of(rt_list_pop_front(&target->waiting), struct txn_notice, link);
        target->sent++;
        self->sent++;
        notice->sending = self->transport->send(self->transport, notice);
        target_wake(target);
    }
}

static void retry_fire(struct rt_timer *timer) {
    struct txn_target *target = rt_container_of(timer, struct txn_target, retry);
    target_wake(target);
    notices_send(target->participants);
}

// TARGETS

static struct txn_target *target_ensure(struct txn_participants *self,
                                        const struct txn_notice *notice) {
    struct rt_buf key = {0};
    struct txn_target *target = NULL;
    rt_buf_append(&key, RT_BYTES(notice->topic, strlen(notice->topic) + 1));
    if (notice->subscription) rt_buf_append(&key, rt_bytes_of(notice->subscription));
    // This byte distinguishes the key of a subscription with an empty name from that of its topic.
    if (notice->subscription) rt_buf_append(&key, RT_BYTES_LITERAL("\0"));
    HASH_FIND(hh, self->targets, key.data, key.size, target);
    if (!target) {
        target = rt_alloc_zero(1, sizeof(*target) + key.size);
        memcpy(target->key, key.data, key.size);
        target->participants = self;
        rt_list_init(&target->waiting);
        rt_list_init(&target->ready);
        rt_timer_init(&target->retry, self->loop, retry_fire, "broker.txn_participant");
        HASH_ADD_KEYPTR(hh, self->targets, target->key, key.size, target);
    }
    rt_buf_fini(&key);
    return target;
}

static void notice_detach_from_target(struct txn_notice *notice) {
    struct txn_target *target = notice->target;
    notice->target = NULL;
    if (target->sent || !rt_list_is_empty(&target->waiting)) return;
    rt_timer_cancel(&target->retry);
    rt_list_remove(&target->ready);
    HASH_DEL(target->participants->targets, target);
    rt_free(target);
}

// ANSWERS

// Several requests that were under way may fail at once. They count as one failure.
static void target_record_failure(struct txn_target *target, const struct txn_notice *notice,
                                  const char *failure) {
    snprintf(target->trouble, sizeof(target->trouble), "%s", failure);
    if (rt_timer_is_armed(&target->retry)) return;
    if (++target->failures == REPORT_FAILURES)
        rt_log_warn("broker",
                    "a transaction cannot end on a topic and is tried again topic=%s "
                    "subscription=%s transaction=(%llu,%llu) why=\"%s\"",
                    notice->topic, notice->subscription ? notice->subscription : "",
                    (unsigned long long)notice->most, (unsigned long long)notice->sequence,
                    failure);
    rt_timer_backoff(&target->retry, RT_RETRY_SHORT, target->failures);
}

void txn_sending_done(struct txn_notice *notice, const char *failure) {
    struct txn_target *target = notice->target;
    struct txn_participants *self = target->participants;
    notice->sending = NULL;
    target->sent--;
    self->sent--;
    if (failure) {
        *(notice->commits ? &self->counts.commit_failures : &self->counts.abort_failures) += 1;
        rt_list_push_front(&target->waiting, &notice->link);
        target_record_failure(target, notice, failure);
    } else {
        *(notice->commits ? &self->counts.committed : &self->counts.aborted) += 1;
        self->counts.pending--;
        target->failures = 0;
        target->trouble[0] = '\0';
        rt_timer_cancel(&target->retry);
        target_wake(target);
        notice_detach_from_target(notice);
        notice->done(notice);
    }
    notices_send(self);
}

// NOTICES

void txn_participants_notify(struct txn_participants *self, struct txn_notice *notice) {
    notice->target = target_ensure(self, notice);
    notice->sending = NULL;
    self->counts.pending++;
    rt_list_push_back(&notice->target->waiting, &notice->link);
    target_wake(notice->target);
    notices_send(self);
}

void txn_notice_cancel(struct txn_notice *notice) {
    struct txn_target *target = notice->target;
    if (!target) return;
    struct txn_participants *self = target->participants;
    self->counts.pending--;
    if (notice->sending) {
        self->transport->cancel(self->transport, notice->sending);
        notice->sending = NULL;
        target->sent--;
        self->sent--;
        target_wake(target);
    } else {
        rt_list_remove(&notice->link);
    }
    notice_detach_from_target(notice);
    notices_send(self);
}

const char *txn_notice_last_error(const struct txn_notice *notice) {
    return notice->target && notice->target->trouble[0] ? notice->target->trouble : NULL;
}

struct txn_participant_counts txn_participants_counts(const struct txn_participants *self) {
    return self->counts;
}

// CREATION AND END

struct txn_participants *txn_participants_new(struct rt_loop *loop, struct txn_transport *transport,
                                              unsigned requests_max) {
    struct txn_participants *self = RT_NEW(struct txn_participants);
    self->loop = loop;
    self->transport = transport;
    self->sent_max = requests_max;
    rt_list_init(&self->ready);
    return self;
}

void txn_participants_free(struct txn_participants *self) {
    rt_free(self);
}
