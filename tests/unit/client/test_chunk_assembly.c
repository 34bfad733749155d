#include <criterion/criterion.h>
#include <string.h>

#include "client/chunk_assembly.h"

struct fixture {
    struct client_chunk_assembly assembly;
    bool is_spare;
};

static struct client_chunked_message *add(struct fixture *f, const char *uuid, int32_t chunk,
                                          int32_t count, int64_t entry) {
    struct proto_pulsar_metadata metadata = {
        .uuid = rt_bytes_of(uuid), .chunk_id = chunk, .num_chunks_from_msg = count};
    struct client_id id = {.ledger = 1, .entry = entry, .batch_index = -1};
    char text[2] = {(char)('a' + chunk), '\0'};
    return client_chunk_assembly_add(&f->assembly, &metadata, rt_bytes_of(text), &id, &f->is_spare);
}

Test(client_chunk_assembly, messages_with_interleaved_chunks_are_assembled) {
    struct fixture f = {.is_spare = false};
    client_chunk_assembly_init(&f.assembly);
    cr_assert(!add(&f, "x", 0, 3, 0));
    cr_assert(!add(&f, "y", 0, 2, 1));
    cr_assert(!add(&f, "x", 1, 3, 2));
    struct client_chunked_message *whole = add(&f, "x", 2, 3, 3);
    cr_assert(whole && whole->body.size == 3);
    cr_assert_eq(memcmp(whole->body.data, "abc", 3), 0);
    cr_assert_eq(whole->chunks[1].entry, 2);
    cr_assert_eq(client_chunk_assembly_find(&f.assembly, &whole->chunks[2]), whole);
    client_chunk_assembly_forget(whole);
    cr_assert(add(&f, "y", 1, 2, 4));
    client_chunk_assembly_clear(&f.assembly);
}

Test(client_chunk_assembly, a_message_with_a_missing_chunk_is_dropped) {
    struct fixture f = {.is_spare = false};
    client_chunk_assembly_init(&f.assembly);
    cr_assert(!add(&f, "x", 1, 3, 0), "the first chunk is missing");
    cr_assert(!add(&f, "x", 0, 3, 1));
    cr_assert(!add(&f, "x", 2, 3, 2), "the second chunk is missing");
    cr_assert_eq(f.assembly.incomplete_count, 0);
    client_chunk_assembly_clear(&f.assembly);
}

Test(client_chunk_assembly, a_chunk_that_is_stored_twice_is_reported_as_spare) {
    struct fixture f = {.is_spare = false};
    client_chunk_assembly_init(&f.assembly);
    cr_assert(!add(&f, "x", 0, 2, 0) && !f.is_spare);
    cr_assert(!add(&f, "x", 0, 2, 1) && f.is_spare);
    cr_assert(add(&f, "x", 1, 2, 2) && !f.is_spare);
    client_chunk_assembly_clear(&f.assembly);
}

// The broker redelivers unacknowledged chunks. If the client acknowledged one as a duplicate, the
// message would lose it.
Test(client_chunk_assembly, a_redelivered_chunk_is_not_reported_as_spare) {
    struct fixture f = {.is_spare = false};
    client_chunk_assembly_init(&f.assembly);
    cr_assert(!add(&f, "x", 0, 2, 0) && !f.is_spare);
    cr_assert(!add(&f, "x", 0, 2, 0) && !f.is_spare);
    cr_assert(add(&f, "x", 1, 2, 1) && !f.is_spare);
    client_chunk_assembly_clear(&f.assembly);
}

Test(client_chunk_assembly, the_oldest_incomplete_message_is_dropped_at_the_limit) {
    struct fixture f = {.is_spare = false};
    char uuid[] = "a";
    client_chunk_assembly_init(&f.assembly);
    for (int i = 0; i <= CLIENT_INCOMPLETE_MAX; i++, uuid[0]++) cr_assert(!add(&f, uuid, 0, 2, i));
    cr_assert_eq(f.assembly.incomplete_count, CLIENT_INCOMPLETE_MAX);
    cr_assert(!add(&f, "a", 1, 2, 50), "the oldest was dropped");
    cr_assert(add(&f, "b", 1, 2, 51));
    client_chunk_assembly_clear(&f.assembly);
}

Test(client_chunk_assembly, a_new_message_with_the_uuid_of_an_incomplete_one_is_not_joined_to_it) {
    struct fixture f = {.is_spare = false};
    const struct proto_pulsar_metadata earlier = {
        .uuid = rt_bytes_of("x"), .num_chunks_from_msg = 2, .publish_time = 1};
    client_chunk_assembly_init(&f.assembly);
    client_chunk_assembly_add(&f.assembly, &earlier, rt_bytes_of("?"), &(struct client_id){0},
                              &f.is_spare);
    cr_assert(!add(&f, "x", 0, 2, 1) && !f.is_spare);
    const struct client_chunked_message *whole = add(&f, "x", 1, 2, 2);
    cr_assert(whole && rt_bytes_equal(rt_buf_bytes(&whole->body), rt_bytes_of("ab")));
    client_chunk_assembly_clear(&f.assembly);
}
