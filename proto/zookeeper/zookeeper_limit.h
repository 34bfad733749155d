// Geminga's extension of the handshake: the server announces its jute.maxbuffer, so that the client
// never sends a request for which the server would close the connection.
//
// The additional fields follow the complete record, with its readOnly byte. Apache ZooKeeper
// ignores them in the request, and its reply has none.
//   request: int PROTO_ZK_LIMIT_MAGIC
//   reply:   int PROTO_ZK_LIMIT_MAGIC, int size of the largest request
#ifndef GEMINGA_PROTO_ZOOKEEPER_ZOOKEEPER_LIMIT_H
#define GEMINGA_PROTO_ZOOKEEPER_ZOOKEEPER_LIMIT_H

#include "proto/zookeeper/zookeeper.h"

enum {
    PROTO_ZK_LIMIT_MAGIC = 0x474c4d31,  // "GLM1"
    // What a reply to getData has besides the data.
    PROTO_ZK_DATA_REPLY_OVERHEAD = PROTO_ZK_REPLY_HEADER_SIZE + 4 + PROTO_ZK_STAT_SIZE
};

void proto_zk_limit_ask(struct rt_writer *w);
bool proto_zk_limit_is_asked(struct rt_bytes connect);
void proto_zk_limit_announce(struct rt_writer *w, uint32_t request_size_max);
uint32_t proto_zk_limit_announced(struct rt_bytes connected);  // 0: none

#endif
