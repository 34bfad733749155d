// Parses the Java properties format, one logical line at a time. Pure.
#ifndef GEMINGA_RUNTIME_CONFIG_PROPERTIES_H
#define GEMINGA_RUNTIME_CONFIG_PROPERTIES_H

#include "runtime/bytes.h"

struct rt_properties {
    struct rt_bytes left;
    unsigned line;        // line number of the first byte of left
    unsigned entry_line;  // line where the entry (or the error) began
    struct rt_buf logical, key, value;
    size_t comment_at;  // where " #" begins in the value; its size if there is none
    bool has_quote;     // the value begins with a quote that is not escaped
    const char *error;
};

void rt_properties_init(struct rt_properties *properties, struct rt_bytes text);
void rt_properties_fini(struct rt_properties *properties);
// Reads the next key and value, NUL-terminated. Returns RT_ENOTFOUND at the end of the text. After
// RT_EPROTO, `error` says what is wrong with the entry, and the next call continues after it.
rt_err rt_properties_next(struct rt_properties *properties);
// Appends a value with the escapes of the properties format.
void rt_properties_escape(struct rt_bytes value, struct rt_buf *out);

#endif
