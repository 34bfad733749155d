// Writes ZooKeeper's transaction log, which the product only reads, and reads whole replies.
#ifndef GEMINGA_TESTS_LIB_ZOOKEEPER_FORMATS_H
#define GEMINGA_TESTS_LIB_ZOOKEEPER_FORMATS_H

#include "proto/zookeeper/zookeeper.h"
#include "proto/zookeeper/zookeeper_txn.h"

void test_zk_log_header_encode(struct rt_writer *w);
void test_zk_record_encode(struct rt_bytes body, struct rt_writer *w);
void test_zk_txn_encode(const struct proto_zk_txn *txn, struct rt_writer *w);
// Decodes a whole reply: the header, and the body unless the header has an error.
rt_err test_zk_reply_decode(struct rt_bytes payload, int32_t opcode, struct rt_arena *arena,
                            struct proto_zk_reply *reply);

#endif
