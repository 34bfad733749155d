// Where a broker finds its metadata, the records that clusters share, and the ledgers' metadata.
#ifndef GEMINGA_CLI_SERVERS_BROKER_STORES_H
#define GEMINGA_CLI_SERVERS_BROKER_STORES_H

#include "broker/config/config.h"

// Checks the three addresses, strips their schemes, and sets config->locations.
rt_err cli_broker_stores_resolve(struct broker_config *config, struct rt_why *why);
void cli_broker_stores_free(struct broker_config *config);

#endif
