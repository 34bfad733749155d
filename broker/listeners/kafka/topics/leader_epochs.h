// Leader epochs (KIP-320). A partition has the epoch of its bundle's owner, so clients ignore
// Metadata that names a former owner. Records have no epoch: a change of the owner never truncates
// a log, so clients have no position to validate.
//
// Loop: that of the connection.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_TOPICS_LEADER_EPOCHS_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_TOPICS_LEADER_EPOCHS_H

#include "broker/listeners/kafka/core/request.h"
#include "broker/service/survey.h"

// Returns the leader epoch for the `epoch` of a broker_location, or -1 for 0. The result never
// falls as `owner_epoch` rises, but large adjacent values share one. It also rises with the time of
// the last recovery.
int32_t kafka_leader_epoch_at(int64_t owner_epoch, int64_t recovered_ms);
int32_t kafka_leader_epoch(const struct kafka_server *server, int64_t owner_epoch);

// Called for each Metadata request. Returns whether its response must omit epochs, which makes the
// client forget those it knows.
bool kafka_leader_epochs_are_withheld(struct kafka_conn *conn);

// Compares the epochs that a request names with those of this broker. Lives in the request's arena.
struct kafka_epoch_check {
    struct broker_epochs_query query;
    struct kafka_request *request;
    struct broker_name *names;
    struct kafka_epoch_claim *claims;
    void (*done)(struct kafka_epoch_check *check);
};
void kafka_epoch_check_init(struct kafka_epoch_check *check, struct kafka_request *request,
                            size_t count_max);
// `*error` is set if this broker has a different epoch for the partition. The name is borrowed
// until `done`.
void kafka_epoch_check_add(struct kafka_epoch_check *check, const struct broker_name *name,
                           int32_t epoch, int16_t *error);
// `done` runs before this call returns if no epoch has to be compared.
void kafka_epoch_check_start(struct kafka_epoch_check *check,
                             void (*done)(struct kafka_epoch_check *check));

#endif
