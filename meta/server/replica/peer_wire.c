#include "meta/server/replica/peer_wire.h"

#include <stdio.h>
#include <string.h>

enum {
    FLAG_VIRGIN = 1,
    FLAG_ANSWER = 2,
    FLAG_INVITED = 4,
    FLAG_NEWCOMER = 16,
    FLAGS_ALWAYS = 8 | 32 | 64,
    FLAG_DATA = 128
};

#define MAGIC RT_BYTES_LITERAL("GMP1")

void meta_peer_hello_encode(const struct meta_peer_hello *hello, struct rt_writer *w) {
    size_t size = strlen(hello->address);
    rt_write_u8(w, META_PEER_HELLO);
    rt_write_bytes(w, MAGIC);
    rt_write_u8(
        w,
        (uint8_t)((hello->has_no_history ? FLAG_VIRGIN : 0) | (hello->is_answer ? FLAG_ANSWER : 0) |
                  (hello->is_invited ? FLAG_INVITED : 0) | FLAGS_ALWAYS |
                  (hello->is_newcomer ? FLAG_NEWCOMER : 0) | (hello->has_data ? FLAG_DATA : 0)));
    rt_write_be64(w, hello->cluster);
    rt_write_be64(w, hello->from);
    rt_write_be64(w, hello->to);
    rt_write_be64(w, hello->last.index);
    rt_write_be64(w, hello->last.term);
    rt_write_u8(w, (uint8_t)size);
    rt_write_bytes(w, RT_BYTES(hello->address, size));
}

rt_err meta_peer_hello_decode(struct rt_bytes frame, struct meta_peer_hello *hello) {
    struct rt_reader r = rt_reader_over(frame);
    *hello = (struct meta_peer_hello){0};
    if (rt_read_u8(&r) != META_PEER_HELLO) return RT_EPROTO;
    if (!rt_bytes_equal(rt_read_bytes(&r, MAGIC.size), MAGIC)) return RT_EPROTO;
    unsigned flags = rt_read_u8(&r);
    hello->has_no_history = (flags & FLAG_VIRGIN) != 0;
    hello->is_answer = (flags & FLAG_ANSWER) != 0;
    hello->is_invited = (flags & FLAG_INVITED) != 0;
    hello->is_newcomer = (flags & FLAG_NEWCOMER) != 0;
    hello->has_data = (flags & FLAG_DATA) != 0;
    hello->cluster = rt_read_be64(&r);
    hello->from = rt_read_be64(&r);
    hello->to = rt_read_be64(&r);
    hello->last.index = rt_read_be64(&r);
    hello->last.term = rt_read_be64(&r);
    struct rt_bytes address = rt_read_bytes(&r, rt_read_u8(&r));
    if (!rt_reader_done(&r) || address.size >= sizeof(hello->address)) return RT_EPROTO;
    if (memchr(address.data, '\0', address.size)) return RT_EPROTO;
    memcpy(hello->address, address.data, address.size);
    return hello->from ? RT_OK : RT_EPROTO;
}

void meta_peer_touch_encode(const int64_t *sessions, size_t count, struct rt_writer *w) {
    rt_write_u8(w, META_PEER_TOUCH);
    rt_write_be16(w, (uint16_t)count);
    for (size_t i = 0; i < count; i++) rt_write_be64(w, (uint64_t)sessions[i]);
}

rt_err meta_peer_touch_decode(struct rt_bytes frame, int64_t *sessions, size_t *count) {
    struct rt_reader r = rt_reader_over(frame);
    if (rt_read_u8(&r) != META_PEER_TOUCH) return RT_EPROTO;
    *count = rt_read_be16(&r);
    if (rt_reader_failed(&r)) return RT_EPROTO;
    if (*count > META_PEER_TOUCHES_MAX || rt_reader_left(&r) != *count * sizeof(uint64_t))
        return RT_EPROTO;
    for (size_t i = 0; i < *count; i++) sessions[i] = (int64_t)rt_read_be64(&r);
    return RT_OK;
}

void meta_peer_forward_encode(uint64_t term, struct rt_bytes command, struct rt_writer *w) {
    rt_write_u8(w, META_PEER_FORWARD);
    rt_write_be64(w, term);
    rt_write_bytes(w, command);
}

rt_err meta_peer_forward_decode(struct rt_bytes frame, uint64_t *term, struct rt_bytes *command) {
    struct rt_reader r = rt_reader_over(frame);
    if (rt_read_u8(&r) != META_PEER_FORWARD) return RT_EPROTO;
    *term = rt_read_be64(&r);
    *command = rt_read_bytes(&r, rt_reader_left(&r));
    return rt_reader_failed(&r) ? RT_EPROTO : RT_OK;
}

void meta_peer_refused_encode(const uint64_t *ticket, struct rt_writer *w) {
    rt_write_u8(w, META_PEER_REFUSED);
    if (ticket) rt_write_be64(w, *ticket);
}

rt_err meta_peer_refused_decode(struct rt_bytes frame, bool *is_one, uint64_t *ticket) {
    struct rt_reader r = rt_reader_over(frame);
    if (rt_read_u8(&r) != META_PEER_REFUSED) return RT_EPROTO;
    *is_one = rt_reader_left(&r) > 0;
    *ticket = *is_one ? rt_read_be64(&r) : 0;
    return rt_reader_done(&r) ? RT_OK : RT_EPROTO;
}

void meta_peer_members_ask_encode(const struct meta_command *command, struct rt_writer *w) {
    rt_write_u8(w, META_PEER_MEMBERS_ASK);
    meta_command_encode(command, w);
}

rt_err meta_peer_members_ask_decode(struct rt_bytes frame, struct rt_arena *arena,
                                    struct meta_command *command) {
    if (!frame.size || frame.data[0] != META_PEER_MEMBERS_ASK) return RT_EPROTO;
    if (meta_command_decode(rt_bytes_skip(frame, 1), arena, command)) return RT_EPROTO;
    return command->kind == META_REQUEST ? RT_OK : RT_EPROTO;
}

void meta_peer_members_answer_encode(uint64_t ticket, const struct meta_members_answer *answer,
                                     struct rt_writer *w) {
    rt_write_u8(w, META_PEER_MEMBERS_ANSWER);
    rt_write_be64(w, ticket);
    rt_write_be32(w, (uint32_t)answer->err);
    rt_write_be64(w, answer->index);
}

rt_err meta_peer_members_answer_decode(struct rt_bytes frame, uint64_t *ticket,
                                       struct meta_members_answer *answer) {
    struct rt_reader r = rt_reader_over(frame);
    if (rt_read_u8(&r) != META_PEER_MEMBERS_ANSWER) return RT_EPROTO;
    *ticket = rt_read_be64(&r);
    answer->err = (int32_t)rt_read_be32(&r);
    answer->index = rt_read_be64(&r);
    return rt_reader_done(&r) ? RT_OK : RT_EPROTO;
}

// A text with its size in one byte. RT_EPROTO: too long, or with a NUL.
static rt_err text_read(struct rt_reader *r, char *text, size_t size) {
    struct rt_bytes bytes = rt_read_bytes(r, rt_read_u8(r));
    if (rt_reader_failed(r) || bytes.size >= size) return RT_EPROTO;
    if (bytes.size && memchr(bytes.data, '\0', bytes.size)) return RT_EPROTO;
    if (bytes.size) memcpy(text, bytes.data, bytes.size);
    text[bytes.size] = '\0';
    return RT_OK;
}

static void text_write(struct rt_writer *w, const char *text) {
    size_t size = strlen(text);
    rt_write_u8(w, (uint8_t)size);
    rt_write_bytes(w, RT_BYTES(text, size));
}

void meta_peer_member_request_encode(uint64_t ticket, const struct meta_member_change *goal,
                                     struct rt_writer *w) {
    rt_write_u8(w, META_PEER_MEMBER_REQUEST);
    rt_write_be64(w, ticket);
    rt_write_u8(w, (uint8_t)goal->kind);
    rt_write_be64(w, goal->id);
    text_write(w, goal->address);
}

rt_err meta_peer_member_request_decode(struct rt_bytes frame, uint64_t *ticket,
                                       struct meta_member_change *goal) {
    struct rt_reader r = rt_reader_over(frame);
    if (rt_read_u8(&r) != META_PEER_MEMBER_REQUEST) return RT_EPROTO;
    *ticket = rt_read_be64(&r);
    unsigned kind = rt_read_u8(&r);
    goal->id = rt_read_be64(&r);
    rt_err err = text_read(&r, goal->address, sizeof(goal->address));
    if (err || !rt_reader_done(&r)) return RT_EPROTO;
    if (kind != META_MEMBER_ADD && kind != META_MEMBER_REMOVE) return RT_EPROTO;
    goal->kind = (enum meta_member_kind)kind;
    return RT_OK;
}

void meta_peer_step_encode(uint64_t ticket, const struct meta_member_answer *answer,
                           struct rt_writer *w) {
    rt_write_u8(w, META_PEER_STEP);
    rt_write_be64(w, ticket);
    rt_write_u8(w, (uint8_t)answer->state);
    rt_write_be64(w, answer->leader);
    text_write(w, answer->text);
}

rt_err meta_peer_step_decode(struct rt_bytes frame, uint64_t *ticket,
                             struct meta_member_answer *answer) {
    struct rt_reader r = rt_reader_over(frame);
    if (rt_read_u8(&r) != META_PEER_STEP) return RT_EPROTO;
    *ticket = rt_read_be64(&r);
    unsigned state = rt_read_u8(&r);
    answer->leader = rt_read_be64(&r);
    rt_err err = text_read(&r, answer->text, sizeof(answer->text));
    if (err || !rt_reader_done(&r) || state > META_MEMBER_REFUSED) return RT_EPROTO;
    answer->state = (enum meta_member_state)state;
    return RT_OK;
}

static void position_write(struct rt_writer *w, struct raft_position at) {
    rt_write_be64(w, at.index);
    rt_write_be64(w, at.term);
}

static struct raft_position position_read(struct rt_reader *r) {
    uint64_t index = rt_read_be64(r);
    return (struct raft_position){index, rt_read_be64(r)};
}

void meta_peer_progress_encode(const struct meta_peer_progress *progress, struct rt_writer *w) {
    rt_write_u8(w, META_PEER_PROGRESS);
    position_write(w, progress->applied);
    position_write(w, progress->last);
    position_write(w, progress->seen);
}

rt_err meta_peer_progress_decode(struct rt_bytes frame, struct meta_peer_progress *progress) {
    struct rt_reader r = rt_reader_over(frame);
    if (rt_read_u8(&r) != META_PEER_PROGRESS) return RT_EPROTO;
    progress->applied = position_read(&r);
    progress->last = position_read(&r);
    progress->seen = position_read(&r);
    uint64_t terms = progress->applied.term | progress->last.term | progress->seen.term;
    return rt_reader_done(&r) && terms <= RAFT_TERM_MAX ? RT_OK : RT_EPROTO;
}

void meta_peer_digest_encode(const struct meta_peer_digest *digest, struct rt_writer *w) {
    rt_write_u8(w, META_PEER_DIGEST);
    rt_write_be64(w, digest->index);
    rt_write_be64(w, digest->digest);
    rt_write_u8(w, digest->is_confirmed);
}

rt_err meta_peer_digest_decode(struct rt_bytes frame, struct meta_peer_digest *digest) {
    struct rt_reader r = rt_reader_over(frame);
    if (rt_read_u8(&r) != META_PEER_DIGEST) return RT_EPROTO;
    digest->index = rt_read_be64(&r);
    digest->digest = rt_read_be64(&r);
    digest->is_confirmed = rt_read_u8(&r) == 1;
    return rt_reader_done(&r) ? RT_OK : RT_EPROTO;
}

bool meta_peer_url(const char *member_address, const char *scheme, bool any_host, char *url,
                   size_t url_size) {
    const char *host = member_address;
    bool is_v6 = host[0] == '[';
    const char *end = is_v6 ? strchr(host, ']') : strchr(host, ':');
    if (!end) return false;
    if (is_v6) end++;
    if (*end != ':' || end == host) return false;
    size_t digits = strspn(end + 1, "0123456789");
    if (digits == 0 || digits > 5) return false;
    int host_size = (int)(end - host);
    const char *any = is_v6 ? "[::]" : "0.0.0.0";
    int size = any_host ? snprintf(url, url_size, "%s://%s:%.*s", scheme, any, (int)digits, end + 1)
                        : snprintf(url, url_size, "%s://%.*s:%.*s", scheme, host_size, host,
                                   (int)digits, end + 1);
    return size > 0 && (size_t)size < url_size;
}
