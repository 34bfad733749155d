#include "runtime/http/fetch_signature.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "runtime/digest/sha256.h"

#define ALGORITHM "AWS4-HMAC-SHA256"

enum { DAY_SIZE = 8 };  // "20261224", the beginning of a time stamp

struct target {
    struct rt_bytes host, path, query;
};

struct header {
    const char *name, *value;  // as they are signed
};

static struct target target_parse(const char *url) {
    const char *scheme_end = strstr(url, "://"), *host = scheme_end ? scheme_end + 3 : url;
    const char *path = host + strcspn(host, "/?"), *query = path + strcspn(path, "?");
    struct target target = {.host = RT_BYTES(host, (size_t)(path - host)),
                            .path = RT_BYTES(path, (size_t)(query - path)),
                            .query = rt_bytes_skip(rt_bytes_of(query), 1)};
    // Proxies drop the default port from the header, which would void the signature.
    const char *port = strncmp(url, "https:", 6) == 0 ? ":443" : ":80";
    size_t size = strlen(port);
    if (target.host.size > size && memcmp(path - size, port, size) == 0) target.host.size -= size;
    if (target.path.size == 0) target.path = RT_BYTES_LITERAL("/");
    return target;
}

static const char *digest_to_hex(struct rt_arena *arena, const uint8_t digest[RT_SHA256_SIZE]) {
    char *text = rt_arena_alloc(arena, 2 * RT_SHA256_SIZE + 1);
    for (size_t i = 0; i < RT_SHA256_SIZE; i++) snprintf(text + 2 * i, 3, "%02x", digest[i]);
    return text;
}

static const char *sha256_print(struct rt_arena *arena, struct rt_bytes bytes) {
    uint8_t digest[RT_SHA256_SIZE];
    rt_sha256_of(bytes, digest);
    return digest_to_hex(arena, digest);
}

static const char *stamp_print(struct rt_arena *arena, uint64_t wall_ns) {
    time_t seconds = (time_t)(wall_ns / RT_NS_PER_S);
    struct tm parts = {0};
    gmtime_r(&seconds, &parts);
    return rt_arena_print(arena, "%04d%02d%02dT%02d%02d%02dZ", parts.tm_year + 1900,
                          parts.tm_mon + 1, parts.tm_mday, parts.tm_hour, parts.tm_min,
                          parts.tm_sec);
}

// The name in lower case; the value without blanks at its ends, and with one for each run inside.
static struct header header_normalize(struct rt_arena *arena, const char *line) {
    char *name = rt_arena_text(arena, rt_bytes_of(line)), *at = name;
    for (; *at && *at != ':'; at++) *at = *at >= 'A' && *at <= 'Z' ? (char)(*at | 32) : *at;
    if (*at) *at++ = '\0';
    char *value = at, *out = at;
    for (at += strspn(at, " \t"); *at;) {
        size_t blanks = strspn(at, " \t");
        at += blanks;
        if (blanks > 0 && *at) *out++ = ' ';
        if (*at) *out++ = *at++;
    }
    *out = '\0';
    return (struct header){name, value};
}

static int header_compare(const void *a, const void *b) {
    return strcmp(((const struct header *)a)->name, ((const struct header *)b)->name);
}

// Appends the part of the canonical request that has the headers. Returns the list of their names.
static const char *headers_print(const struct rt_fetch *fetch, const char *const *own,
                                 struct rt_arena *arena, struct rt_buf *out) {
    size_t given = fetch->header_count, count = given + FETCH_SIGNATURE_HEADERS - 1;
    struct header *headers = rt_arena_zero(arena, count, sizeof(headers[0]));
    for (size_t i = 0; i < count; i++)
        headers[i] = header_normalize(arena, i < given ? fetch->headers[i] : own[i - given]);
    qsort(headers, count, sizeof(headers[0]), header_compare);
    for (size_t i = 0; i < count; i++)
        rt_buf_print(out, "%s:%s\n", headers[i].name, headers[i].value);
    rt_buf_print(out, "\n");
    size_t begin = out->size;
    for (size_t i = 0; i < count; i++) rt_buf_print(out, "%s%s", i ? ";" : "", headers[i].name);
    return rt_arena_text(arena, rt_bytes_skip(rt_buf_bytes(out), begin));
}

// A chain of HMACs: each result is the key for the next text. The first key is the secret.
static const char *signature_print(const struct rt_fetch_signature *signature, const char *day,
                                   const char *text, struct rt_arena *arena) {
    const char *const chain[] = {day, signature->region, signature->service, "aws4_request", text};
    struct rt_bytes key = rt_bytes_of(rt_arena_print(arena, "AWS4%s", signature->secret));
    for (size_t i = 0; i < sizeof(chain) / sizeof(chain[0]); i++) {
        uint8_t *digest = rt_arena_alloc(arena, RT_SHA256_SIZE);
        rt_hmac_sha256_of(key, rt_bytes_of(chain[i]), digest);
        key = RT_BYTES(digest, RT_SHA256_SIZE);
    }
    return digest_to_hex(arena, key.data);
}

void fetch_sign(const struct rt_fetch *fetch, uint64_t wall_ns, struct rt_arena *arena,
                const char *lines[FETCH_SIGNATURE_HEADERS]) {
    const struct rt_fetch_signature *signature = &fetch->signature;
    struct target target = target_parse(fetch->url);
    const char *stamp = stamp_print(arena, wall_ns), *digest = sha256_print(arena, fetch->body);
    const char *day = rt_arena_text(arena, RT_BYTES(stamp, DAY_SIZE));
    const char *scope =
        rt_arena_print(arena, "%s/%s/%s/aws4_request", day, signature->region, signature->service);
    lines[0] = rt_arena_print(arena, "Host: %s", rt_arena_text(arena, target.host));
    lines[1] = rt_arena_print(arena, "x-amz-content-sha256: %s", digest);
    lines[2] = rt_arena_print(arena, "x-amz-date: %s", stamp);
    struct rt_buf request = {0};
    rt_buf_print(&request, "%s\n%s\n%s\n", fetch->method, rt_arena_text(arena, target.path),
                 rt_arena_text(arena, target.query));
    const char *names = headers_print(fetch, lines, arena, &request);
    rt_buf_print(&request, "\n%s", digest);
    const char *text = rt_arena_print(arena, ALGORITHM "\n%s\n%s\n%s", stamp, scope,
                                      sha256_print(arena, rt_buf_bytes(&request)));
    rt_buf_fini(&request);
    lines[3] = rt_arena_print(
        arena, "Authorization: " ALGORITHM " Credential=%s/%s, SignedHeaders=%s, Signature=%s",
        signature->key_id, scope, names, signature_print(signature, day, text, arena));
}
