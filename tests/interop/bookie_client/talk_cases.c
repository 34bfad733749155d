#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "tests/interop/bookie_client/talk.h"
#include "tests/lib/entry_lists.h"

enum { ENTRIES = 20, PAYLOAD = 5000, BATCH_BYTES = 1 << 20, POLL_MS = 10000 };

static uint8_t payload[PAYLOAD];

// REQUESTS AND CHECKS

static enum bookies_result add(struct talk *talk, int64_t entry, unsigned flags) {
    uint8_t head[PROTO_ENTRY_HEAD + PROTO_ENTRY_DIGEST_MAX];
    const struct rt_bytes bytes = RT_BYTES(payload, PAYLOAD);
    const struct proto_entry fields = {
        .ledger = talk->ledger, .entry = entry, .lac = entry - 1, .length = PAYLOAD * (entry + 1)};
    size_t size = proto_entry_head_encode(&talk->keys, &fields, &bytes, 1, head);
    const struct rt_slice part = rt_slice_static(bytes);
    return talk_ask(talk, &(struct bookies_request){.kind = PROTO_BK_ADD,
                                                    .flags = flags,
                                                    .ledger = talk->ledger,
                                                    .entry = entry,
                                                    .key = talk->keys.master,
                                                    .head = RT_BYTES(head, size),
                                                    .parts = &part,
                                                    .part_count = 1});
}

static enum bookies_result get(struct talk *talk, int64_t entry, unsigned flags) {
    return talk_ask(
        talk, &(struct bookies_request){.kind = PROTO_BK_READ,
                                        .flags = flags,
                                        .ledger = talk->ledger,
                                        .entry = entry,
                                        .key = flags & PROTO_BK_FENCE ? talk->keys.master : NULL});
}

static enum bookies_result ask_of_ledger(struct talk *talk, enum proto_bk_kind kind) {
    return talk_ask(talk, &(struct bookies_request){.kind = kind, .ledger = talk->ledger});
}

static bool is_entry(const struct talk *talk, struct rt_bytes body, int64_t entry) {
    struct proto_entry found;
    return !proto_entry_open(&talk->keys, body, talk->ledger, entry, &found) &&
           found.entry == entry && rt_bytes_equal(found.payload, RT_BYTES(payload, PAYLOAD));
}

// CASES. All use the same ledger, so each depends on the ones before it.

static bool case_adds(struct talk *talk) {
    for (int64_t entry = 0; entry < ENTRIES; entry++)
        if (add(talk, entry, 0) != BOOKIES_OK) return false;
    return add(talk, 3, 0) == BOOKIES_OK;  // the same entry again
}

static bool case_reads(struct talk *talk) {
    for (int64_t entry = 0; entry < ENTRIES; entry++) {
        if (get(talk, entry, 0) != BOOKIES_OK) return false;
        if (!is_entry(talk, rt_buf_bytes(&talk->body), entry)) return false;
    }
    return true;
}

static bool case_last_entry(struct talk *talk) {
    return get(talk, -1, 0) == BOOKIES_OK && is_entry(talk, rt_buf_bytes(&talk->body), ENTRIES - 1);
}

static bool case_no_entry(struct talk *talk) {
    return get(talk, ENTRIES, 0) == BOOKIES_NO_ENTRY;
}

static bool case_no_ledger(struct talk *talk) {
    const struct bookies_request request = {.kind = PROTO_BK_READ, .ledger = talk->ledger + 1000};
    return talk_ask(talk, &request) == BOOKIES_NO_LEDGER;
}

static bool case_batch(struct talk *talk) {
    const struct bookies_request request = {.kind = PROTO_BK_BATCH_READ,
                                            .ledger = talk->ledger,
                                            .entry = 2,
                                            .count_max = 5,
                                            .size_max = BATCH_BYTES};
    enum bookies_result result = talk_ask(talk, &request);
    if (talk->v3_only) return result == BOOKIES_UNSUPPORTED;
    struct bookies_batch rest = {.rest = rt_slice_static(rt_buf_bytes(&talk->body))};
    struct rt_slice entry;
    int64_t next = 2;
    for (; bookies_batch_next(&rest, &entry); next++)
        if (!is_entry(talk, rt_slice_bytes(entry), next)) return false;
    return result == BOOKIES_OK && next == 7;
}

static bool case_lac(struct talk *talk) {
    struct rt_buf record = {0};
    int64_t lac = -1;
    proto_explicit_lac_make(&talk->keys, talk->ledger, ENTRIES - 1, &record);
    enum bookies_result result =
        talk_ask(talk, &(struct bookies_request){.kind = PROTO_BK_WRITE_LAC,
                                                 .ledger = talk->ledger,
                                                 .lac = ENTRIES - 1,
                                                 .key = talk->keys.master,
                                                 .head = rt_buf_bytes(&record)});
    rt_buf_fini(&record);
    if (result != BOOKIES_OK || ask_of_ledger(talk, PROTO_BK_READ_LAC) != BOOKIES_OK) return false;
    if (!talk->answer.has_lac_body || !talk->answer.has_last_entry) return false;
    return !proto_explicit_lac_open(&talk->keys, rt_buf_bytes(&talk->lac_body), talk->ledger,
                                    &lac) &&
           lac == ENTRIES - 1 && is_entry(talk, rt_buf_bytes(&talk->last_entry), ENTRIES - 1);
}

static bool case_poll(struct talk *talk) {
    const struct bookies_request request = {.kind = PROTO_BK_READ,
                                            .flags = PROTO_BK_HAS_PREVIOUS_LAC | PROTO_BK_PIGGYBACK,
                                            .ledger = talk->ledger,
                                            .entry = -1,
                                            .previous_lac = 4,
                                            .timeout_ms = POLL_MS};
    return talk_ask(talk, &request) == BOOKIES_OK && talk->answer.has_max_lac &&
           talk->answer.max_lac > 4 && talk->answer.entry == 5 &&
           is_entry(talk, rt_buf_bytes(&talk->body), 5);
}

static bool case_deferred_sync(struct talk *talk) {
    return add(talk, ENTRIES, PROTO_BK_DEFERRED_SYNC) == BOOKIES_OK &&
           ask_of_ledger(talk, PROTO_BK_FORCE_LEDGER) == BOOKIES_OK;
}

static bool case_info(struct talk *talk) {
    return talk_ask(talk, &(struct bookies_request){.kind = PROTO_BK_BOOKIE_INFO}) == BOOKIES_OK &&
           talk->answer.total_bytes > 0 && talk->answer.free_bytes > 0;
}

static bool case_entries(struct talk *talk) {
    struct rt_buf ids = {0};
    bool is_whole = ask_of_ledger(talk, PROTO_BK_LIST_ENTRIES) == BOOKIES_OK &&
                    !test_entry_list_decode(rt_buf_bytes(&talk->entries), &ids) &&
                    ids.size == (ENTRIES + 1) * sizeof(int64_t);
    rt_buf_fini(&ids);
    return is_whole;
}

static bool case_password(struct talk *talk) {
    const struct proto_ledger_keys own = talk->keys;
    proto_ledger_keys_make(&talk->keys, own.digest, RT_BYTES_LITERAL("another"));
    enum bookies_result result = get(talk, -1, PROTO_BK_FENCE);
    talk->keys = own;
    return result == BOOKIES_UNAUTHORIZED;
}

static bool case_fence(struct talk *talk) {
    return get(talk, -1, PROTO_BK_FENCE | PROTO_BK_HIGH_PRIORITY) == BOOKIES_OK &&
           is_entry(talk, rt_buf_bytes(&talk->body), ENTRIES) &&
           add(talk, ENTRIES + 1, 0) == BOOKIES_FENCED &&
           add(talk, ENTRIES + 1, PROTO_BK_RECOVERY | PROTO_BK_HIGH_PRIORITY) == BOOKIES_OK &&
           get(talk, ENTRIES + 1, PROTO_BK_FENCE) == BOOKIES_OK;
}

static const struct {
    const char *name;
    bool (*run)(struct talk *talk);
} cases[] = {{"adds", case_adds},
             {"reads", case_reads},
             {"last entry", case_last_entry},
             {"no entry", case_no_entry},
             {"no ledger", case_no_ledger},
             {"batch read", case_batch},
             {"explicit LAC", case_lac},
             {"long poll", case_poll},
             {"deferred sync and force", case_deferred_sync},
             {"bookie info", case_info},
             {"list of entries", case_entries},
             {"wrong password", case_password},
             {"fence", case_fence}};

void talk_cases(struct talk *talk) {
    memset(payload, 'p', sizeof(payload));
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        const char *form = talk->v3_only ? "v3" : "v2";
        const char *digest = proto_digest_name(talk->keys.digest);
        if (cases[i].run(talk)) {
            printf("ok %s %s %s\n", form, digest, cases[i].name);
        } else {
            printf("not ok %s %s %s: %s of ledger %" PRId64 " at %s\n", form, digest, cases[i].name,
                   bookies_result_name(talk->result), talk->ledger, talk->bookie);
        }
    }
}
