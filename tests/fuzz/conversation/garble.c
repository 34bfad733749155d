#include "tests/fuzz/conversation/garble.h"

#include <stdlib.h>

#include "broker/listeners/mqtt/log/entries.h"
#include "broker/service/machines/own_log.h"
#include "broker/service/rpc/remote.h"
#include "runtime/mem.h"
#include "runtime/random.h"
#include "tests/fuzz/conversation/speaker.h"

// HITS_MAX ends a chain of garbled calls that cause further calls.
enum { HITS_MAX = 600, COPIES_MAX = 64, VARINT_BYTES_MAX = 10 };

static struct {
    const char *place;
    struct rt_random random;
    uint64_t one_in, copies, hits_left;
    int64_t key_size;
    bool may_have_spoiled_messages;
    struct rt_bytes key, bytes;
    uint8_t *result;  // from malloc(), since it outlives the heap of a killed broker
} garble;

void garble_stop(void) {
    free(garble.result);
    memset(&garble, 0, sizeof(garble));
}

void garble_start(struct line *line, uint32_t seed) {
    seed = (uint32_t)line_number(line, "seed", seed);
    conversation_log("garble seed=%u\n", seed);
    rt_random_seed(&garble.random, seed);
    garble.place = line->verb;
    garble.hits_left = HITS_MAX;
    garble.one_in = (uint64_t)line_number(line, "one_in", 1);
    garble.copies = (uint64_t)line_number(line, "copies", 1) % COPIES_MAX;
    garble.key_size = line_number(line, "key_size", -1);
    garble.key = line_bytes(line, "key");
    garble.bytes = line_bytes(line, "bytes");
}

bool garble_may_have_spoiled_messages(void) {
    return garble.may_have_spoiled_messages;
}

// CHANGES

static uint64_t below(uint64_t bound) {
    return bound ? rt_random_below(&garble.random, bound) : 0;
}

static bool is_hit(const char *place) {
    if (!garble.hits_left || strstr(place, garble.place) != place || below(garble.one_in))
        return false;
    garble.hits_left--;
    return true;
}

// Writes `rest`, which is not empty, with a change at its beginning. Most changes keep the size,
// so that the record around them stays valid.
static void change_write(struct rt_writer *w, struct rt_bytes rest) {
    enum { ZERO, SMALL, MORE, LESS, FLIP, ONES, VARINT, DROP, CUT, KINDS };
    static const uint64_t limits[] = {INT32_MAX, UINT32_MAX - 1, UINT32_MAX,
                                      INT64_MAX, UINT64_MAX - 1, UINT64_MAX};
    struct rt_reader r = rt_reader_over(rest);
    uint8_t byte = rt_read_u8(&r);
    switch (below(KINDS)) {
    case ZERO: rt_write_u8(w, 0); break;
    case SMALL: rt_write_u8(w, (uint8_t)below(16)); break;
    case MORE: rt_write_u8(w, (uint8_t)(byte + 1)); break;
    case LESS: rt_write_u8(w, (uint8_t)(byte - 1)); break;
    case FLIP: rt_write_u8(w, (uint8_t)(byte ^ 1U << below(8))); break;
    case ONES: rt_write_u8(w, below(2) ? INT8_MAX : UINT8_MAX); break;
    case VARINT:
        while (byte > INT8_MAX) byte = rt_read_u8(&r);
        rt_write_varint(w, limits[below(COUNT_OF(limits))]);
        break;
    case DROP: break;
    default: return;
    }
    rt_write_bytes(w, rt_read_rest(&r));
}

// The result is valid until the next call, and ends where its allocation does.
static struct rt_bytes bytes_garble(const char *place, struct rt_bytes bytes) {
    if (!bytes.size) return bytes;
    size_t at = below(bytes.size), room = bytes.size + VARINT_BYTES_MAX;
    if (bytes.data[at] >= ' ') at = below(bytes.size);  // numbers matter more than text
    free(garble.result);
    garble.result = malloc(room);
    struct rt_writer w = rt_writer_over(garble.result, room);
    rt_write_bytes(&w, RT_BYTES(bytes.data, at));
    change_write(&w, rt_bytes_skip(bytes, at));
    const uint8_t *data = memmove(garble.result + room - w.written, garble.result, w.written);
    conversation_log("garbled %s at %zu of %zu\n", place, at, bytes.size);
    return RT_BYTES(data, w.written);
}

static struct rt_bytes trusted_bytes_garble(const char *place, struct rt_bytes bytes) {
    if (!is_hit(place)) return bytes;
    garble.may_have_spoiled_messages = true;
    return bytes_garble(place, bytes);
}

// THE PLACES. The linker sends the broker's calls here.

__typeof__(broker_remote_call_start) __real_broker_remote_call_start,
    __wrap_broker_remote_call_start;
__typeof__(broker_remote_answer) __real_broker_remote_answer, __wrap_broker_remote_answer;
__typeof__(broker_own_log_append) __real_broker_own_log_append, __wrap_broker_own_log_append;
__typeof__(mqtt_entry_decode) __real_mqtt_entry_decode, __wrap_mqtt_entry_decode;

static void on_copy_answered(struct broker_remote_call *copy, const struct broker_refusal *refusal,
                             struct rt_bytes answer) {
    (void)refusal;
    (void)answer;
    rt_free(copy);
}

// The true call follows its copies, so that the conversation goes on.
void __wrap_broker_remote_call_start(struct broker_service *service,
                                     struct broker_remote_call *call) {
    for (uint64_t i = 0; i < garble.copies; i++) {
        if (!is_hit(call->handler)) continue;
        struct broker_remote_call *copy = RT_NEW(struct broker_remote_call);
        *copy = *call;
        copy->done = on_copy_answered;
        if (garble.key.size) copy->key = garble.key;
        copy->bytes = bytes_garble(call->handler, garble.bytes.size ? garble.bytes : call->bytes);
        __real_broker_remote_call_start(service, copy);
    }
    __real_broker_remote_call_start(service, call);
}

void __wrap_broker_remote_answer(struct broker_remote_request *request,
                                 const struct broker_refusal *refusal, struct rt_bytes answer) {
    bool is_chosen = garble.key_size < 0 || (size_t)garble.key_size == request->key.size;
    if (is_chosen) answer = trusted_bytes_garble("answer", answer);
    __real_broker_remote_answer(request, refusal, answer);
}

void __wrap_broker_own_log_append(struct broker_machine *machine, struct rt_bytes entry) {
    __real_broker_own_log_append(machine, trusted_bytes_garble("append", entry));
}

rt_err __wrap_mqtt_entry_decode(struct rt_bytes bytes, struct mqtt_entry *entry) {
    return __real_mqtt_entry_decode(trusted_bytes_garble("replay", bytes), entry);
}
