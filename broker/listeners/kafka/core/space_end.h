// Groups and transactional ids end with their namespace. Deleting a namespace stores the time of
// the deletion, and coordinators drop the records that are older. A namespace record that is merely
// missing, as after a wrong restore, costs no offsets.
//
// Loop: that of the server.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_CORE_SPACE_END_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_CORE_SPACE_END_H

#include "broker/listeners/kafka/core/server.h"

// When a namespace of this name was last deleted, in milliseconds since 1970. 0: no deletion is
// known.
uint64_t kafka_space_end_ms(const struct kafka_server *server, const char *space);

#endif
