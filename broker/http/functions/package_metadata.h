// The metadata of a package: description, contact, createTime, modificationTime, properties. Pure.
//
// Apache's brokers store it in Java's object serialization, and newer ones as JSON. Geminga reads
// both, and writes Java's form, because Pulsar 4.0 reads nothing else.
#ifndef GEMINGA_BROKER_HTTP_FUNCTIONS_PACKAGE_METADATA_H
#define GEMINGA_BROKER_HTTP_FUNCTIONS_PACKAGE_METADATA_H

#include "runtime/json/json.h"

// The limit of a client's JSON. Its stored form is less than twice as large.
enum { PACKAGE_METADATA_SIZE_MAX = 32 << 10 };

// Both return a new object with the known members that are not null, or NULL if the input is
// malformed or a member has the wrong type.
json_t *package_metadata_parse(struct rt_bytes json);
json_t *package_metadata_decode(struct rt_bytes stored);
// `metadata` is a result of package_metadata_parse.
void package_metadata_encode(json_t *metadata, struct rt_buf *out);

#endif
