// Expands a gzip stream of any size piece by piece. Pure.
#ifndef GEMINGA_RUNTIME_COMPRESSION_GUNZIP_H
#define GEMINGA_RUNTIME_COMPRESSION_GUNZIP_H

#include "runtime/bytes.h"

struct rt_gunzip;

struct rt_gunzip *rt_gunzip_new(void);
void rt_gunzip_free(struct rt_gunzip *gunzip);  // NULL is allowed
// Appends at most `size_max` bytes to `output`, and removes what it has read from `input`. Returns
// RT_EAGAIN if it needs more input or the stream has ended, and RT_ECORRUPT if the input is not
// gzip.
rt_err rt_gunzip_expand(struct rt_gunzip *gunzip, struct rt_bytes *input, struct rt_buf *output,
                        size_t size_max);

#endif
