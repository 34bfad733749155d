#include "broker/catalog/policies/standby.h"

#include <stdio.h>
#include <string.h>

#include "broker/partitions.h"
#include "runtime/text/suffix.h"

static bool epoch_take(const json_t *value, uint64_t *epoch) {
    *epoch = (uint64_t)json_integer_value(value);
    return json_is_integer(value) && *epoch <= BROKER_STANDBY_EPOCH_MAX;
}

static bool beat_take(const json_t *value, uint64_t *beat) {
    *beat = (uint64_t)json_integer_value(value);
    return *beat <= BROKER_STANDBY_BEAT_MAX;
}

static bool origin_take(const json_t *value, int64_t *origin_ms) {
    *origin_ms = json_integer_value(value);
    return *origin_ms >= -BROKER_STANDBY_TIME_MAX && *origin_ms <= BROKER_STANDBY_TIME_MAX;
}

rt_err broker_standby_from_json(const json_t *record, struct broker_standby *standby) {
    const json_t *active = json_object_get(record, "active");
    struct broker_standby read = {
        .is_draining = json_is_true(json_object_get(record, "isDraining")),
        .is_peer_away = json_is_true(json_object_get(record, "isPeerAway")),
        .is_restored = json_is_true(json_object_get(record, "isRestored"))};
    *standby = (struct broker_standby){0};
    if (!json_is_string(active) || json_string_length(active) > BROKER_STANDBY_NAME_MAX ||
        !epoch_take(json_object_get(record, "epoch"), &read.epoch) ||
        !epoch_take(json_object_get(record, "forcedEpoch"), &read.forced_epoch) ||
        !epoch_take(json_object_get(record, "deposedEpoch"), &read.deposed_epoch) ||
        !beat_take(json_object_get(record, "beat"), &read.beat) ||
        !beat_take(json_object_get(record, "resumedBeat"), &read.resumed_beat) ||
        !beat_take(json_object_get(record, "refilledBeat"), &read.refilled_beat) ||
        !beat_take(json_object_get(record, "copyBeat"), &read.copy_beat) ||
        !beat_take(json_object_get(record, "formerEpoch"), &read.former_epoch) ||
        !beat_take(json_object_get(record, "formerBeat"), &read.former_beat) ||
        !epoch_take(json_object_get(record, "leapEpoch"), &read.leap_epoch) ||
        !origin_take(json_object_get(record, "originMs"), &read.origin_ms) ||
        !beat_take(json_object_get(record, "pastBeats"), &read.past_beats) ||
        !beat_take(json_object_get(record, "staleEpoch"), &read.stale_epoch) ||
        !beat_take(json_object_get(record, "aborts"), &read.aborts) ||
        read.forced_epoch > read.epoch || (json_string_length(active) && !read.epoch))
        return RT_ECORRUPT;
    memcpy(read.active, json_string_value(active), json_string_length(active));
    *standby = read;
    return RT_OK;
}

rt_err broker_standby_decode(struct rt_bytes data, struct broker_standby *standby) {
    json_t *record = NULL;
    *standby = (struct broker_standby){0};
    if (!data.size) return RT_OK;
    if (broker_json_parse(data, &record, NULL)) return RT_ECORRUPT;
    rt_err err = broker_standby_from_json(record, standby);
    json_decref(record);
    return err;
}

json_t *broker_standby_to_json(const struct broker_standby *standby) {
    return json_pack(
        "{s:o, s:I, s:I, s:I, s:b, s:b, s:b, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I,"
        " s:I}",
        "active", broker_json_text(rt_bytes_of(standby->active)), "epoch",
        (json_int_t)standby->epoch, "forcedEpoch", (json_int_t)standby->forced_epoch,
        "deposedEpoch", (json_int_t)standby->deposed_epoch, "isDraining", standby->is_draining,
        "isPeerAway", standby->is_peer_away, "isRestored", standby->is_restored, "beat",
        (json_int_t)standby->beat, "resumedBeat", (json_int_t)standby->resumed_beat, "refilledBeat",
        (json_int_t)standby->refilled_beat, "copyBeat", (json_int_t)standby->copy_beat,
        "formerEpoch", (json_int_t)standby->former_epoch, "formerBeat",
        (json_int_t)standby->former_beat, "leapEpoch", (json_int_t)standby->leap_epoch, "originMs",
        (json_int_t)standby->origin_ms, "pastBeats", (json_int_t)standby->past_beats, "staleEpoch",
        (json_int_t)standby->stale_epoch, "aborts", (json_int_t)standby->aborts);
}

bool broker_standby_is_later(const struct broker_standby *a, const struct broker_standby *b) {
    if (a->epoch != b->epoch) return a->epoch > b->epoch;
    // A promotion wins against turning the mode off, so that its unsent tail is still set aside.
    if (!a->active[0] || !b->active[0]) return a->active[0] && !b->active[0];
    int order = strcmp(a->active, b->active);
    return order ? order < 0 : a->forced_epoch > b->forced_epoch;
}

bool broker_standby_is_ahead(const struct broker_standby *a, const struct broker_standby *b) {
    return broker_standby_is_later(a, b) || (!broker_standby_is_later(b, a) && a->beat > b->beat);
}

static bool follows(const struct broker_standby *standby, const char *local) {
    return standby->active[0] && strcmp(standby->active, local) != 0;
}

bool broker_standby_end_refill(struct broker_standby *own, const struct broker_standby *active) {
    if (own->refilled_beat == own->resumed_beat || active->resumed_beat != own->resumed_beat ||
        broker_standby_is_later(own, active) || broker_standby_is_later(active, own))
        return false;
    own->refilled_beat = own->resumed_beat;
    return true;
}

void broker_standby_note_former(struct broker_standby *next, const struct broker_standby *own,
                                const char *local) {
    next->former_epoch = follows(own, local) ? own->epoch : own->former_epoch;
    next->former_beat = follows(own, local) ? own->beat : own->former_beat;
}

static bool is_before_former(const struct broker_standby *own, const struct broker_standby *later) {
    return own->epoch == later->former_epoch ? own->beat < later->former_beat
                                             : own->epoch < later->former_epoch;
}

static struct broker_standby epoch_enter(const struct broker_standby *own,
                                         const struct broker_standby *later, const char *local) {
    struct broker_standby next = {.epoch = later->epoch,
                                  .forced_epoch = later->forced_epoch,
                                  .past_beats = later->past_beats};
    bool is_deposed =
        strcmp(own->active, local) == 0 && later->active[0] && strcmp(later->active, local) != 0;
    // A restored cluster also meets the later epochs of planned switches.
    is_deposed &= later->forced_epoch > own->epoch || later->epoch == own->epoch;
    next.deposed_epoch = is_deposed ? own->epoch : 0;
    memcpy(next.active, later->active, sizeof(next.active));
    // The promoted cluster may be a snapshot that does not know it. It had heard all beats but the
    // last, and its first one in the new epoch stands for the last that it has.
    if (is_deposed && later->past_beats + 2 < broker_standby_age(own))
        next.stale_epoch = later->epoch;
    if (follows(own, local) && follows(&next, local)) next.stale_epoch = own->stale_epoch;
    if (strcmp(next.active, local) == 0)
        broker_standby_note_former(&next, own, local);
    else if (is_before_former(own, later) ||
             (follows(own, local) && broker_standby_awaits_refill(own)))
        next.resumed_beat = later->beat;
    return next;
}

struct broker_standby broker_standby_follow(const struct broker_standby *own,
                                            const struct broker_standby *ahead, const char *local) {
    struct broker_standby next =
        broker_standby_is_later(ahead, own) ? epoch_enter(own, ahead, local) : *own;
    const bool is_active = strcmp(next.active, local) == 0;
    if (!is_active && (own->is_restored || ahead->beat > next.beat + 1))
        next.resumed_beat = ahead->beat;
    if (!is_active) (void)broker_standby_end_refill(&next, ahead);
    next.is_restored = is_active && (own->is_restored || ahead->beat);
    next.is_draining = next.is_peer_away = false;
    if (next.leap_epoch < ahead->leap_epoch) next.leap_epoch = ahead->leap_epoch;
    next.beat = is_active && !ahead->beat ? 1 : ahead->beat;
    return next;
}

uint64_t broker_standby_latest_epoch(const struct broker_standby *standby) {
    return standby->leap_epoch > standby->epoch ? standby->leap_epoch : standby->epoch;
}

struct broker_standby broker_standby_next(const struct broker_standby *own, const char *active) {
    struct broker_standby next = {.epoch = broker_standby_latest_epoch(own) + 1,
                                  .forced_epoch = own->forced_epoch,
                                  .leap_epoch = own->leap_epoch,
                                  .past_beats = broker_standby_age(own)};
    snprintf(next.active, sizeof(next.active), "%s", active);
    return next;
}

// A clock that was put back hides how long the last epoch has lasted. One that is far ahead must
// not use the epochs up.
uint64_t broker_standby_promotion_epoch(const struct broker_standby *own, const char *local,
                                        const char *peer, int64_t now_ms, bool only_leaps) {
    enum { GUESSED_TICKS_MAX = 4096, LEAP_SLOWER = 16 };
    const int64_t known = (int64_t)broker_standby_latest_epoch(own),
                  limit = BROKER_STANDBY_EPOCH_MAX / 2;
    const int64_t ticks = (now_ms - own->origin_ms) / BROKER_STANDBY_TICK_MS;
    int64_t passed = (ticks < limit ? ticks : limit) - known;
    if (passed < 0) passed = -passed < GUESSED_TICKS_MAX ? -passed : GUESSED_TICKS_MAX;
    if (only_leaps) passed /= LEAP_SLOWER;
    const uint64_t epoch = (uint64_t)(known + passed) + 1;
    return epoch + (epoch % 2 != (strcmp(local, peer) > 0));
}

int64_t broker_standby_origin_of(const struct broker_standby *own,
                                 const struct broker_standby *next, int64_t now_ms) {
    const int64_t known = own->origin_ms ? own->origin_ms : next->origin_ms;
    const int64_t latest =
        now_ms - (int64_t)broker_standby_latest_epoch(next) * BROKER_STANDBY_TICK_MS;
    const bool is_new = broker_standby_latest_epoch(next) > broker_standby_latest_epoch(own);
    return !known || (is_new && latest < known) ? latest : known;
}

enum broker_standby_role broker_standby_role_of(const struct broker_standby *standby,
                                                const char *local, bool is_doubted) {
    if (standby->is_draining) return BROKER_STANDBY_DRAINS;
    if (!standby->active[0]) return BROKER_STANDBY_OFF;
    if (strcmp(standby->active, local) != 0) return BROKER_STANDBY_FOLLOWS;
    return is_doubted || standby->is_restored ? BROKER_STANDBY_ASKS : BROKER_STANDBY_ACTIVE;
}

static bool is_unsent(struct rt_bytes local) {
    return local.size > strlen(BROKER_UNSENT_SUFFIX) &&
           rt_bytes_ends_with(local, BROKER_UNSENT_SUFFIX);
}

bool broker_standby_exempts(const struct broker_name *topic) {
    return broker_name_is_system(topic) || is_unsent(broker_partitions_local(topic));
}

bool broker_standby_creates(enum broker_standby_role role, const struct broker_name *topic) {
    return role != BROKER_STANDBY_OFF && topic->is_persistent && is_unsent(topic->local);
}
