// In the standby cluster: keeps a shard's sessions equal to the sessions in the journal.
//
// Loop: the shard's. No callback runs within a call.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_STANDBY_FOLLOWER_H
#define GEMINGA_BROKER_LISTENERS_MQTT_STANDBY_FOLLOWER_H

#include "broker/listeners/mqtt/standby/standing.h"

struct mqtt_follower;

struct mqtt_follower_options {
    struct mqtt_sessions *sessions;
    struct mqtt_space *space;
    struct mqtt_standing *standing;
    // The standing has changed. The caller stores it at once, with the records of the copies.
    void (*moved)(void *context);
    void (*created)(struct mqtt_session *session);  // initialises its timer
    void *context;
    struct rt_flush *finished;
};
struct mqtt_follower *mqtt_follower_new(const struct mqtt_follower_options *options);
// Whether each source has sent an entry since this follower has first asked. Until then later
// entries may be missing without a gap, as after a restore.
bool mqtt_follower_has_answers(const struct mqtt_follower *follower);
// A switch waits for the copies, so a request for a new series is not put off for long.
void mqtt_follower_urge(struct mqtt_follower *follower);
// This cluster has become the active one without a planned switch. Reads the journal to its end,
// and then requests `finished`. Only the first call acts.
void mqtt_follower_finish(struct mqtt_follower *follower);
bool mqtt_follower_is_finishing(const struct mqtt_follower *follower);
bool mqtt_follower_has_finished(const struct mqtt_follower *follower);
void mqtt_follower_free(struct mqtt_follower *follower);  // NULL is permitted

#endif
