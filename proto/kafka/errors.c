#include "proto/kafka/errors.h"

#define RETURN_NAME(name, code) \
    case code: return #name;

const char *proto_kafka_error_name(int code) {
    switch (code) {
        PROTO_KAFKA_ERRORS(RETURN_NAME)
    default: return "UNKNOWN";
    }
}
