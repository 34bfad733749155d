// The members of a row in a listener's table of keys (listener.h). Only the file with the table
// includes this header, and that file defines SETTINGS as the type with the fields.
#ifndef GEMINGA_BROKER_SERVICE_LISTENER_KEYS_H
#define GEMINGA_BROKER_SERVICE_LISTENER_KEYS_H

#include "runtime/config/config.h"
#include "runtime/loop.h"

#define KEY(key, field, kind, standard, text)                                                   \
    .name = (key), .type = (kind), .offset = offsetof(SETTINGS, field), .fallback = (standard), \
    .help = (text)
#define TEXT(key, field, standard, text) KEY(key, field, RT_OPTION_TEXT, standard, text)
#define NUMBER(key, field, standard, least, most, text) \
    KEY(key, field, RT_OPTION_INT, standard, text), .min = (least), .max = (most)
#define BYTES(key, field, standard, least, most, text) \
    NUMBER(key, field, standard, least, most, text), .unit_bytes = 1
#define MILLISECONDS(key, field, standard, least, text) \
    NUMBER(key, field, standard, least, INT32_MAX, text), .unit_ns = RT_NS_PER_MS

#endif
