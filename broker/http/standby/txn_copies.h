// The route that tells a standby which of its transactions have messages in a topic here.
#ifndef GEMINGA_BROKER_HTTP_STANDBY_TXN_COPIES_H
#define GEMINGA_BROKER_HTTP_STANDBY_TXN_COPIES_H

#include "broker/http/call/call.h"

extern const struct admin_table admin_standby_txn_copies;

#endif
