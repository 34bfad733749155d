#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "cli/status/bundle.h"

enum { BLOCK_SIZE = 512, END_SIZE = 2 * BLOCK_SIZE };

// Numbers are octal texts.
struct header {
    char name[100], mode[8], user[8], group[8], size[12], time[12], checksum[8], type, link[100];
    char magic[6], version[2], rest[247];
};
static_assert(sizeof(struct header) == BLOCK_SIZE);

static const char zeroes[END_SIZE] = {0};

static void octal_put(char *field, size_t size, uint64_t value) {
    for (size_t i = size - 1; i-- > 0; value /= 8) field[i] = (char)('0' + value % 8);
    field[size - 1] = '\0';
}

void bundle_tar_add(struct rt_buf *tar, const char *name, struct rt_bytes content,
                    uint64_t time_s) {
    struct header header = {.mode = "0000600",
                            .user = "0000000",
                            .group = "0000000",
                            .type = '0',
                            .magic = "ustar",
                            .version = {'0', '0'}};
    unsigned sum = 0;
    assert(strlen(name) < sizeof(header.name));
    snprintf(header.name, sizeof(header.name), "%s", name);
    octal_put(header.size, sizeof(header.size), content.size);
    octal_put(header.time, sizeof(header.time), time_s);
    memset(header.checksum, ' ', sizeof(header.checksum));
    for (size_t i = 0; i < sizeof(header); i++) sum += ((const unsigned char *)&header)[i];
    octal_put(header.checksum, sizeof(header.checksum) - 1, sum);
    rt_buf_append(tar, RT_BYTES(&header, sizeof(header)));
    rt_buf_append(tar, content);
    rt_buf_append(tar, RT_BYTES(zeroes, (BLOCK_SIZE - content.size % BLOCK_SIZE) % BLOCK_SIZE));
}

void bundle_tar_end(struct rt_buf *tar) {
    rt_buf_append(tar, RT_BYTES(zeroes, sizeof(zeroes)));
}
