#include "broker/listeners/kafka/quotas/module.h"

const struct kafka_module kafka_quotas_module = {0};
