// Encodes texts of REST requests with a schema, with the same result as Pulsar's clients. Pure.
#ifndef GEMINGA_BROKER_HTTP_TOPICS_ENCODING_H
#define GEMINGA_BROKER_HTTP_TOPICS_ENCODING_H

#include "broker/types/schema.h"
#include "runtime/json/json.h"

// Appends `text` to `out`, encoded with a schema of this type. Texts for AVRO and JSON are JSON; in
// AVRO a union is null or {"type": value}. Fails with RT_EINVAL if the text does not match the
// schema, and with RT_EUNSUPPORTED if messages of this type cannot be given as text.
rt_err admin_encode(enum proto_pulsar_schema_type type, struct rt_bytes definition,
                    struct rt_bytes text, struct rt_buf *out, struct rt_why *why);

// avro_encoding.c: encodes a value in Avro's binary format.
rt_err admin_encode_avro(struct rt_bytes definition, const json_t *value, struct rt_buf *out,
                         struct rt_why *why);

// json_check.c: checks a value of a JSON schema, whose definition is Avro's. `size` is that of its
// text. A definition in the format of Pulsar before 2.1 is not checked.
rt_err admin_check_json(struct rt_bytes definition, const json_t *value, size_t size,
                        struct rt_why *why);

#endif
