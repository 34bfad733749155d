// What the encoder and the decoder share.
#ifndef GEMINGA_PROTO_KAFKA_CODEC_PRIVATE_H
#define GEMINGA_PROTO_KAFKA_CODEC_PRIVATE_H

#include "proto/kafka/session.h"

static inline bool proto_kafka_api_covers(const struct proto_kafka_api *api, int16_t version) {
    return version >= api->version_min && version <= api->version_max;
}

// The response to ApiVersions never has tags in its header, since a client has to read it before it
// knows the broker's versions.
static inline bool proto_kafka_response_header_has_tags(const struct proto_kafka_api *api,
                                                        int16_t version) {
    return version >= api->first_flexible && api->key != proto_kafka_api_versions_api.key;
}

#endif
