// Bytes as a JSON string in Base64.
#ifndef GEMINGA_RUNTIME_JSON_BASE64_TEXT_H
#define GEMINGA_RUNTIME_JSON_BASE64_TEXT_H

#include "runtime/json/json.h"
#include "runtime/text/base64.h"

static inline json_t *rt_json_base64(struct rt_bytes bytes) {
    struct rt_buf text = {0};
    rt_base64_encode(bytes, false, &text);
    json_t *string = json_stringn_nocheck(text.size ? (const char *)text.data : "", text.size);
    rt_buf_fini(&text);
    return string;
}

#endif
