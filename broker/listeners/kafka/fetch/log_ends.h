// ListOffsets and DeleteRecords. Loop: that of the connection.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_FETCH_LOG_ENDS_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_FETCH_LOG_ENDS_H

#include "broker/listeners/kafka/core/request.h"

// In ListOffsets of the admin API (core/stand_in.h), this timestamp plus an offset asks for the
// number of records from that offset on. Brokers of Geminga 0.4 answer UNSUPPORTED_VERSION.
#define KAFKA_LAG_FROM INT64_MIN

void kafka_list_offsets_handle(struct kafka_request *request);
void kafka_offset_for_leader_epoch_handle(struct kafka_request *request);
void kafka_delete_records_handle(struct kafka_request *request);

#endif
