#include "broker/listeners/kafka/topics/module.h"

#include "broker/listeners/kafka/topics/cache.h"
#include "broker/listeners/kafka/topics/config_resources.h"

void kafka_group_configs_register(struct kafka_server *server,
                                  const struct kafka_config_kind *kind) {
    kafka_directory_of(server)->group_configs = kind;
}

const struct kafka_module kafka_topics_module = {
    .open = kafka_directory_open,
    .close = kafka_directory_close,
    .destroy = kafka_directory_destroy,
};
