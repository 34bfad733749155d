// Ids of the digest scheme.
#include <assert.h>

#include "meta/server/tree/acl.h"
#include "runtime/digest/sha256.h"
#include "runtime/text/base64.h"

struct rt_bytes meta_digest_id(const char *algorithm, struct rt_bytes user_and_password,
                               struct rt_arena *arena) {
    uint8_t digest[RT_DIGEST_SIZE_MAX];
    size_t user = 0;
    while (user < user_and_password.size && user_and_password.data[user] != ':') user++;
    size_t digest_size = rt_digest_of(algorithm, user_and_password, digest);
    assert(digest_size);
    struct rt_buf text = {0};
    rt_buf_append(&text, RT_BYTES(user_and_password.data, user));
    rt_buf_append(&text, RT_BYTES_LITERAL(":"));
    rt_base64_encode(RT_BYTES(digest, digest_size), false, &text);
    const struct rt_bytes id = rt_arena_copy(arena, rt_buf_bytes(&text));
    rt_buf_fini(&text);
    return id;
}
