// A producer with this property is treated like a Kafka producer: its topic gets offsets, and its
// receipts carry the offset in place of the message index. It creates no topic except a missing
// partition.
#ifndef GEMINGA_BROKER_TYPES_OFFSET_RECEIPTS_H
#define GEMINGA_BROKER_TYPES_OFFSET_RECEIPTS_H

#define BROKER_OFFSET_RECEIPTS "geminga.receiptOffset"

#endif
