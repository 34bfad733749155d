#include "broker/listeners/registry/formats/uri.h"

#include "proto/decimal.h"

// Takes "scheme:" from the front, if it is there.
static struct rt_bytes scheme_consume(struct rt_bytes *uri) {
    size_t size = 0;
    while (size < uri->size && uri->data[size] != ':' && uri->data[size] != '/') size++;
    size = size < uri->size && uri->data[size] == ':' ? size + 1 : 0;
    const struct rt_bytes scheme = RT_BYTES(uri->data, size);
    *uri = rt_bytes_skip(*uri, size);
    return scheme;
}

// Takes the authority with its two slashes from the front, if it is there.
static struct rt_bytes authority_consume(struct rt_bytes *uri) {
    struct rt_bytes rest = *uri;
    const size_t size = rt_bytes_strip(&rest, "//") ? 2 + proto_text_take(&rest, '/').size : 0;
    const struct rt_bytes authority = RT_BYTES(uri->data, size);
    *uri = rt_bytes_skip(*uri, size);
    return authority;
}

// `*kept` is the size of the prefix that ".." cannot remove. `out` ends with a slash, or at
// `*kept`.
static void path_append(struct rt_bytes path, bool is_relative, struct rt_buf *out, size_t *kept) {
    while (path.size) {
        const struct rt_bytes before = path, segment = proto_text_take(&path, '/');
        const bool leads_up = rt_bytes_equal(segment, RT_BYTES_LITERAL(".."));
        if (leads_up && out->size > *kept) {
            out->size--;
            while (out->size > *kept && out->data[out->size - 1] != '/') out->size--;
        } else if (leads_up ? is_relative : !rt_bytes_equal(segment, RT_BYTES_LITERAL("."))) {
            rt_buf_append(out, RT_BYTES(before.data, before.size - path.size));
            if (leads_up) *kept = out->size;
        }
    }
}

void registry_uri_resolve(struct rt_bytes base, struct rt_bytes name, struct rt_buf *out) {
    const struct rt_bytes base_scheme = scheme_consume(&base),
                          base_authority = authority_consume(&base);
    const struct rt_bytes scheme = scheme_consume(&name), authority = authority_consume(&name);
    const bool has_origin = scheme.size || authority.size;
    bool is_rooted = rt_bytes_strip(&name, "/");
    if (has_origin || is_rooted)
        base.size = 0;
    else
        is_rooted = rt_bytes_strip(&base, "/") || base_authority.size;
    while (base.size && base.data[base.size - 1] != '/') base.size--;
    rt_buf_clear(out);
    rt_buf_append(out, scheme.size ? scheme : base_scheme);
    rt_buf_append(out, has_origin ? authority : base_authority);
    if (is_rooted) rt_buf_append(out, RT_BYTES_LITERAL("/"));
    size_t kept = out->size;
    const bool is_relative = !kept;
    path_append(base, is_relative, out, &kept);
    path_append(name, is_relative, out, &kept);
}
