// The entries that share a bucket, and so are changed together by one edit.
//
// Loop: any.
#ifndef GEMINGA_BROKER_AUTH_TABLES_NEIGHBOURS_H
#define GEMINGA_BROKER_AUTH_TABLES_NEIGHBOURS_H

#include "broker/auth/tables/tables.h"

enum { BROKER_SPACE_TABLE_BUCKETS = 256 };  // of a namespace's table

// Returns the number of the bucket that `key` would be in. It is the same in all clusters.
unsigned broker_table_bucket_of(enum broker_table_kind kind, struct rt_bytes key);
// Finds the entry with this number in a bucket. Fails with RT_ENOTFOUND if the bucket has no more,
// and RT_ECORRUPT if it or the entry is damaged. `table` may be NULL.
rt_err broker_table_bucket_entry(const struct broker_table *table, unsigned bucket, size_t number,
                                 const struct broker_entry **entry);

#endif
