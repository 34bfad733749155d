// The routes about the loss of a region or a cluster. Private to broker/http.
#ifndef GEMINGA_BROKER_HTTP_REGION_REGION_H
#define GEMINGA_BROKER_HTTP_REGION_REGION_H

#include "broker/http/call/call.h"

extern const struct admin_table admin_custody, admin_salvage, admin_salvaged_topics,
    admin_region_status;

// For /metrics, on the first loop.
void admin_region_metrics_print(struct admin_call *call, struct rt_buf *out);
// Closes the server's `region` state. If that takes time, admin_call_ended follows.
void admin_region_close(struct broker_admin *admin);

// Returns the settings of the store that the parameter `from` names, or without it those of
// broker.conf. NULL: the call was refused.
const struct offload_settings *admin_salvage_settings(struct admin_call *call);
// Fills the record of a ledger that exists only as the objects with this key. `ledger->ledger` is
// the id in the key. Returns false if it is not the key of an offloaded ledger.
bool admin_salvage_ledger(struct admin_call *call, const struct offload_settings *settings,
                          const char *key, const char *instance, struct proto_ml_ledger *ledger);

// FOR THE RESTORE OF TOPICS FROM A BACKUP
extern const struct admin_table admin_restored_topics, admin_restored_ledgers;
// The first function reads the topic's name and the body; the second decodes a Base64 member of the
// body. Both return false after refusing the call.
bool admin_restored_begin(struct admin_call *call, struct broker_name *name);
bool admin_restored_bytes(struct admin_call *call, const char *key, struct rt_bytes *bytes);
int64_t admin_restored_number(const struct admin_call *call, const char *key);  // 0: none

#endif
