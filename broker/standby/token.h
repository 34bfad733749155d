// The proof of the key in geminga.standbyKeyFile. Each request below STANDBY_ROUTES has one token
// and each answer another, so a server that only repeats what it has received proves nothing. Pure.
#ifndef GEMINGA_BROKER_STANDBY_TOKEN_H
#define GEMINGA_BROKER_STANDBY_TOKEN_H

#include "broker/storage/backup/key.h"

#define STANDBY_ROUTES "/admin/v2/standby/"
#define STANDBY_TOKEN_HEADER "X-Geminga-Standby-Token"

struct standby_tokens {
    char request[2 * RT_SEAL_KEY_SIZE + 1], answer[2 * RT_SEAL_KEY_SIZE + 1];
};
struct standby_tokens standby_tokens_of(const struct backup_key *key);

#endif
