// Ledger files: a header page followed by extents.
//
//   OFFSET  SIZE  FIELD (big-endian)
//        0     4  magic "GmLf"
//        4     4  CRC32C of bytes 8 to 39
//        8     4  version, 1
//       12     4  0
//       16     8  owner: id of the store
//       24     8  id of the file
//       32     8  0
//       40     *  zeroes up to 4096
//              The first 12 bytes, and the range of the checksum, are the same in every version.
//     4096     *  extents; after the last one of each flush zeroes up to the next multiple of 4096
//
// The index knows the valid size of each file. Data behind it was left by an unfinished flush and
// is cut off when the store is opened, unless anything is damaged. Files are written in whole pages
// with direct I/O, and read with separate handles (loads.h). The path is
// DIRECTORY/current/ID.gel, with ID in 16 hex digits. Ids are unique over all directories.
#ifndef GEMINGA_BOOKIE_SERVER_STORE_LEDGER_FILE_H
#define GEMINGA_BOOKIE_SERVER_STORE_LEDGER_FILE_H

#include <assert.h>

#include "runtime/file.h"

enum {
    BOOKIE_FILE_HEADER = 4096,
    BOOKIE_FILE_NAME_SIZE = 16 + sizeof(".gel"),
    BOOKIE_CHUNK = 1 << 20  // the smallest chunk of an appender
};
static_assert(BOOKIE_FILE_HEADER % RT_FILE_ALIGN == 0 && BOOKIE_CHUNK % RT_FILE_ALIGN == 0,
              "files are written in whole pages");

void bookie_file_name(uint64_t id, char name[static BOOKIE_FILE_NAME_SIZE]);
bool bookie_file_name_parse(const char *name, uint64_t *id);
char *bookie_file_path(const char *directory, uint64_t id);  // freed by the caller

void bookie_file_header_encode(uint64_t owner, uint64_t id,
                               uint8_t page[static BOOKIE_FILE_HEADER]);
// RT_EUNSUPPORTED: the header is intact, but of another version.
rt_err bookie_file_header_decode(struct rt_bytes page, uint64_t *owner, uint64_t *id);
rt_err bookie_file_header_read_now(struct rt_machine *machine, const char *path, uint64_t *owner,
                                   uint64_t *id);
// Cuts the file or extends it with zeroes, and syncs it.
rt_err bookie_file_resize_now(struct rt_machine *machine, const char *path, uint64_t size);
// Opens the file and compares its header. RT_ECORRUPT: it belongs to another store or has another
// id. A file with a damaged or unreadable header is opened all the same, because each extent has a
// checksum and the index knows the locations.
rt_err bookie_file_open_read_now(struct rt_machine *machine, const char *path, uint64_t owner,
                                 uint64_t id, struct rt_file **file);

// An appender collects extents in a chunk of whole pages. It does no writes itself: when
// bookie_appender_take() reports a full chunk, the caller writes bookie_appender_piece() to `file`
// at offset `written + sent`, until bookie_appender_wrote() returns true.
struct bookie_appender {
    struct rt_file *file;  // NULL: no file is open
    uint64_t id;
    uint64_t written;  // size of the file so far, a multiple of the page size
    uint8_t *chunk;
    size_t capacity;
    size_t used;           // bytes in the chunk
    size_t sent;           // those of them that are written
    struct rt_buf extent;  // the extent being added; `taken` bytes of it are in the chunk
    size_t taken;
};
void bookie_appender_init(struct bookie_appender *appender, size_t chunk_bytes);
void bookie_appender_fini(struct bookie_appender *appender);  // the file must be closed already
// RT_EEXIST, RT_ENOSPACE, RT_EIO.
rt_err bookie_appender_create_now(struct bookie_appender *appender, struct rt_machine *machine,
                                  const char *directory, uint64_t owner, uint64_t id);
// Continues a file after its first `size` bytes.
rt_err bookie_appender_resume_now(struct bookie_appender *appender, struct rt_machine *machine,
                                  const char *directory, uint64_t id, uint64_t size);
uint64_t bookie_appender_offset(const struct bookie_appender *appender);  // of the next extent
// Copies as much of the extent as fits into the chunk. Returns true if the chunk is full and has to
// be written.
bool bookie_appender_take(struct bookie_appender *appender);
void bookie_appender_pad(struct bookie_appender *appender);  // fills the last page with zeroes
// The next part of the chunk; `size_max` is a multiple of the page size, or SIZE_MAX.
struct rt_bytes bookie_appender_piece(const struct bookie_appender *appender, size_t size_max);
bool bookie_appender_wrote(struct bookie_appender *appender, size_t size);
void bookie_appender_reset(struct bookie_appender *appender);  // drops the collected data
// Frees the chunk. bookie_appender_reset() has to precede the next use.
void bookie_appender_chunk_free(struct bookie_appender *appender);

#endif
