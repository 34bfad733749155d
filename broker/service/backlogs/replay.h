// A replay reads the messages of a stream (backlog.h) in the order of their offsets, whatever form
// their entries have. It has no cursor and does not prevent trimming: it skips what retention has
// removed. It waits for an entry that cannot be read now.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_SERVICE_BACKLOGS_REPLAY_H
#define GEMINGA_BROKER_SERVICE_BACKLOGS_REPLAY_H

#include "broker/service/backlogs/backlog.h"

struct broker_replay;

enum broker_replay_origin {
    BROKER_REPLAY_NEXT,
    BROKER_REPLAY_FIRST,
    BROKER_REPLAY_LAST,
    BROKER_REPLAY_TIME,    // the first message from this wall time on, in ms
    BROKER_REPLAY_OFFSET,  // one behind the end is waited for
    // An offset that the topic is known to have reached. If it now lies past the end, the topic was
    // replaced, and is read from its first message.
    BROKER_REPLAY_REACHED,
    BROKER_REPLAY_ORIGINS
};

struct broker_replay_start {
    enum broker_replay_origin origin;
    int64_t value;
};

// `topic` is a valid full name, and is copied. `changed` runs in a later turn when the result of
// one of the next two functions may have changed, and does not close the replay.
struct broker_replay *broker_replay_open(struct broker_service *service, struct rt_bytes topic,
                                         struct broker_replay_start start,
                                         void (*changed)(void *context), void *context);
// Returns false while it is searching. Otherwise `place` has an offset, from which another replay
// would go on with the same messages.
bool broker_replay_get_position(const struct broker_replay *replay,
                                struct broker_replay_start *place);
// Takes the next message, which is valid until the next call and has no `id`. Returns NULL if one
// has to be read first.
const struct broker_backlog_message *broker_replay_next(struct broker_replay *replay,
                                                        int64_t *offset);
// Goes back to the offset of a message that was taken, unless it is there or before it already.
void broker_replay_rewind(struct broker_replay *replay, int64_t offset);
void broker_replay_close(struct broker_replay *replay);  // no event follows

#endif
