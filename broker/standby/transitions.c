// The changes of the role that no operator asks for: those by the partner's greeting, and by time.
#include <inttypes.h>

#include "broker/standby/pair_internal.h"
#include "runtime/log.h"

enum { AWAY_MS = 15000 };

void standby_promotion_begin(struct standby_pair *pair, int64_t epoch, bool is_forced) {
    pair->role.state = STANDBY_PROMOTING;
    pair->role.epoch = epoch;
    pair->role.is_forced = pair->role.is_partner_away = is_forced;
    pair->role.is_prepared = false;
}

// If the partner follows with a higher epoch, it has handed over at the last cut that this cluster
// acknowledged.
static bool higher_epoch_apply(struct standby_pair *pair, const struct standby_role *partner) {
    struct standby_role *role = &pair->role;
    if (role->state == STANDBY_FENCED) return false;
    if (role->state == STANDBY_PRIMARY && standby_has_bug(pair, STANDBY_BUG_IGNORES_EPOCH))
        return false;
    if (role->state != STANDBY_FOLLOWING) {
        rt_log_warn("standby",
                    "the partner was promoted, so this cluster stops serving epoch=%" PRId64,
                    partner->epoch);
        role->state = STANDBY_FENCED;
    } else if (partner->state != STANDBY_FOLLOWING) {
        role->epoch = partner->epoch;
    } else if (role->complete.number && role->complete.number == partner->complete.number) {
        standby_promotion_begin(pair, partner->epoch, false);
    } else {
        return false;
    }
    return true;
}

static bool partner_mark_returned(struct standby_pair *pair, const struct standby_role *partner) {
    if (!pair->role.is_partner_away || partner->state != STANDBY_FOLLOWING) return false;
    pair->role.is_partner_away = false;
    return true;
}

static bool is_shipping_cuts(const struct standby_role *role) {
    return role->state == STANDBY_PRIMARY || role->state == STANDBY_STOPPING;
}

// Two primaries of a pair never have the same epoch, so a greeting from a primary with this
// primary's epoch came from this cluster itself.
bool standby_is_partner(const struct standby_pair *pair, const struct standby_role *other) {
    const struct standby_role *own = &pair->stored;
    return own->state != STANDBY_UNPAIRED && other->pair == own->pair &&
           !(is_shipping_cuts(own) && is_shipping_cuts(other) && other->epoch == own->epoch);
}

void standby_greeting_apply(struct standby_pair *pair, const struct standby_greeting *greeting) {
    const struct standby_role *partner = &greeting->role;
    if (!standby_is_partner(pair, partner)) return;
    pair->partner = *greeting;
    pair->has_partner = true;
    pair->heard_ns = rt_loop_now(pair->loop);
    pair->link_problem.text[0] = '\0';
    if (partner->epoch <= pair->stored.epoch || standby_has_bug(pair, STANDBY_BUG_IGNORES_EPOCH))
        pair->is_cleared = true;
    standby_review_soon(pair);
    if (!pair->leads || pair->role.state == STANDBY_UNPAIRED) return;
    if (partner->epoch > pair->role.epoch ? higher_epoch_apply(pair, partner)
                                          : partner_mark_returned(pair, partner))
        standby_role_store(pair, NULL);
}

void standby_silence_check(struct standby_pair *pair) {
    struct standby_role *role = &pair->role;
    const bool is_silent = rt_loop_now(pair->loop) - pair->heard_ns >= AWAY_MS * RT_NS_PER_MS;
    if (role->state == STANDBY_STOPPING && standby_wall_ms(pair) >= role->deadline_ms) {
        rt_log_warn("standby", "the switch took too long, so this cluster serves again");
        role->state = STANDBY_PRIMARY;
        standby_role_store(pair, NULL);
    }
    if (role->state == STANDBY_PRIMARY && pair->activity == STANDBY_SERVING && is_silent &&
        !role->is_partner_away) {
        role->is_partner_away = true;
        standby_role_store(pair, NULL);
    }
}
