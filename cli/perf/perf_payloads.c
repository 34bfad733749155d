#include "cli/perf/perf_payloads.h"

#include <assert.h>
#include <inttypes.h>

#include "runtime/mem.h"

enum {
    BLOCK_WORDS = 8,
    // Events are reused, with a new id, after this many bytes. That is too far apart for the
    // compression of a batch or an extent to exploit.
    EVENTS_BYTES = 8 << 20,
    ID_OFFSET = 7,
    ID_DIGITS = 16,
};

// RANDOM PAYLOADS

static size_t block_count(const struct perf_payloads *payloads) {
    return payloads->size / (BLOCK_WORDS * sizeof(uint64_t)) + 1;
}

// Returns the last payload with all words XORed with a new random word. So no two payloads have a
// sequence of bytes in common, other than by chance.
static struct rt_bytes random_next(struct perf_payloads *payloads) {
    uint64_t key = rt_random_u64(&payloads->random), *words = payloads->words;
    for (size_t left = block_count(payloads); left; left--, words += BLOCK_WORDS) {
        for (size_t i = 0; i < BLOCK_WORDS; i++) words[i] ^= key;
    }
    return RT_BYTES((const uint8_t *)payloads->words, payloads->size);
}

// JSON EVENTS

static const char *const types[] = {"order.created", "order.paid", "order.shipped", "cart.changed"};
static const char *const countries[] = {"US", "DE", "BR", "IN", "JP", "FR", "GB", "NG"};
static const char *const nouns[] = {"cable", "lamp",  "kettle", "jacket", "novel",   "drill",
                                    "chair", "shoes", "camera", "tent",   "monitor", "coffee"};
static const char *const colours[] = {"black", "white", "red", "steel", "oak", "navy", "green"};

#define ANY(random, names) (names)[rt_random_below(random, sizeof(names) / sizeof((names)[0]))]

static void fake_order_fields_print(struct rt_buf *out, struct rt_random *random) {
    rt_buf_print(out, ",\"type\":\"%s\"", ANY(random, types));
    rt_buf_print(out, ",\"time\":%" PRIu64, 1700000000000 + rt_random_below(random, 86400000));
    rt_buf_print(out, ",\"customer\":%" PRIu64, rt_random_below(random, 10000000));
    rt_buf_print(out, ",\"country\":\"%s\"", ANY(random, countries));
    rt_buf_print(out, ",\"session\":\"%016" PRIx64 "\"", rt_random_u64(random));
}

static void fake_order_item_print(struct rt_buf *out, struct rt_random *random, bool is_first) {
    rt_buf_print(out, "%s{\"sku\":\"%010" PRIX64 "\"", is_first ? "" : ",",
                 rt_random_u64(random) >> 24);
    rt_buf_print(out, ",\"name\":\"%s", ANY(random, colours));
    rt_buf_print(out, " %s\"", ANY(random, nouns));
    rt_buf_print(out, ",\"quantity\":%" PRIu64, rt_random_between(random, 1, 5));
    rt_buf_print(out, ",\"cents\":%" PRIu64 "}", rt_random_between(random, 99, 49999));
}

// Appends an event with as many fields and items as fit. A token fills it up to the exact size.
static void event_print(struct rt_buf *out, size_t size, struct rt_random *random) {
    const struct rt_bytes items = RT_BYTES_LITERAL(",\"items\":[");
    const struct rt_bytes token = RT_BYTES_LITERAL("],\"token\":\""), end = RT_BYTES_LITERAL("\"}");
    size_t token_end = out->size + size - end.size, items_end = token_end - token.size;
    rt_buf_print(out, "{\"id\":\"%0*d\"", ID_DIGITS, 0);
    size_t fitting = out->size;
    fake_order_fields_print(out, random);
    if (out->size + items.size > items_end) out->size = fitting;
    rt_buf_append(out, items);
    for (bool is_first = true; out->size <= items_end; is_first = false) {
        fitting = out->size;
        fake_order_item_print(out, random, is_first);
    }
    out->size = fitting;
    rt_buf_append(out, token);
    while (out->size < token_end) {
        uint8_t letter = (uint8_t)('a' + rt_random_below(random, 26));
        rt_buf_append(out, RT_BYTES(&letter, 1));
    }
    rt_buf_append(out, end);
}

// Events are generated when they are first needed, so a short test starts at once.
static struct rt_bytes event_next(struct perf_payloads *payloads) {
    if (payloads->next >= EVENTS_BYTES) payloads->next = 0;
    if (payloads->next == payloads->events.size)
        event_print(&payloads->events, payloads->size, &payloads->random);
    uint8_t *event = payloads->events.data + payloads->next;
    uint64_t id = rt_random_u64(&payloads->random);
    for (int i = 0; i < ID_DIGITS; i++, id >>= 4)
        event[ID_OFFSET + i] = (uint8_t) "0123456789abcdef"[id & 15];
    payloads->next += payloads->size;
    return RT_BYTES(event, payloads->size);
}

// ALL KINDS

static void letters_print(struct rt_buf *out, size_t size) {
    struct rt_random random;
    rt_random_seed(&random, 0);
    while (out->size < size) {
        uint8_t letter = (uint8_t)('A' + rt_random_below(&random, 26));
        rt_buf_append(out, RT_BYTES(&letter, 1));
    }
}

void perf_payloads_init(struct perf_payloads *payloads, enum perf_payload_kind kind, size_t size,
                        uint64_t seed) {
    assert(kind != PERF_PAYLOAD_JSON || size >= PERF_JSON_SIZE_MIN);
    *payloads = (struct perf_payloads){.kind = kind, .size = size};
    rt_random_seed(&payloads->random, seed);
    if (kind == PERF_PAYLOAD_IDENTICAL) letters_print(&payloads->events, size);
    if (kind != PERF_PAYLOAD_RANDOM) return;
    size_t bytes = block_count(payloads) * BLOCK_WORDS * sizeof(uint64_t);
    payloads->words = rt_alloc(bytes);
    rt_random_fill(&payloads->random, payloads->words, bytes);
}

struct rt_bytes perf_payloads_next(struct perf_payloads *payloads) {
    switch (payloads->kind) {
    case PERF_PAYLOAD_RANDOM: return random_next(payloads);
    case PERF_PAYLOAD_JSON: return event_next(payloads);
    case PERF_PAYLOAD_IDENTICAL: break;
    }
    return rt_buf_bytes(&payloads->events);
}

void perf_payloads_fini(struct perf_payloads *payloads) {
    rt_free(payloads->words);
    rt_buf_fini(&payloads->events);
}
