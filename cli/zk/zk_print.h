// Output of `geminga zk`: text, or one JSON object per line.
#ifndef GEMINGA_CLI_ZK_ZK_PRINT_H
#define GEMINGA_CLI_ZK_ZK_PRINT_H

#include "proto/zookeeper/zookeeper.h"
#include "runtime/json/write.h"

void zk_json_print(json_t *json);  // prints the line and releases the object
// Sets a string if the value is UTF-8, else base64 under the name "NAMEBase64".
void zk_json_data(json_t *json, const char *name, struct rt_bytes value);
// Like zk_json_data, with a name that comes from data and has any length, such as a property of a
// message.
void zk_json_pair(json_t *json, struct rt_bytes name, struct rt_bytes value);
void zk_json_names(json_t *json, const char *name, const struct proto_zk_strings *names);
void zk_json_stat(json_t *json, const struct proto_zk_stat *stat);
void zk_json_acl(json_t *json, const struct proto_zk_acls *acl);

void zk_print_line(struct rt_bytes bytes);  // prints the bytes unchanged
void zk_print_stat(const struct proto_zk_stat *stat);
void zk_print_acl(const struct proto_zk_acls *acl);  // "world:anyone:cdrwa", one per line

// Parses "world:anyone:cdrwa,digest:user:hash:r". Returns false when it is malformed.
bool zk_acl_parse(struct rt_bytes text, struct rt_arena *arena, struct proto_zk_acls *acl);

#endif
