// The table of the listener's modules, and their life on one loop.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_MODULES_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_MODULES_H

#include "broker/listeners/kafka/core/server.h"

void kafka_modules_open(struct kafka_server *server);
// These two do nothing if the modules were not opened.
void kafka_modules_close(struct kafka_server *server);
void kafka_modules_destroy(struct kafka_server *server);

#endif
