// Carries out the jobs of a plan: reads the entries that the place lacks, and writes them in packs.
// A few ledgers are read at a time, and a few packs are in memory, at any size of the cluster.
// A ledger that cannot be read is cut short, so that it does not keep the others from being saved.
//
// Loop: the context's.
#ifndef GEMINGA_BROKER_BACKUP_UPLOAD_H
#define GEMINGA_BROKER_BACKUP_UPLOAD_H

#include "broker/backup/checkpoint.h"
#include "broker/backup/reader.h"

// A pack is closed once its pieces reach BACKUP_PACK_BYTES. Packs are larger in a backup of many
// terabytes.
enum { BACKUP_WORKERS = 8, BACKUP_PACK_BYTES = 8 << 20 };

// Works on one ledger after the other.
struct backup_worker {
    struct backup_upload *upload;
    struct backup_job *job;  // NULL: none
    size_t taken;            // of the pieces that the job's ledger had
    struct rt_buf pieces;    // struct backup_piece: the ledger's new list
    int64_t next, length;    // the entry behind these pieces and `writer`; the bytes before it
    int64_t pieces_length;   // the bytes of these pieces alone
    struct backup_piece_writer writer;
    struct backup_reader reader;
    struct ledger_read read;
    struct object_get get;
    struct rt_arena key;  // of the get
    unsigned failures;
    uint64_t due_ns;  // of the next attempt
    bool is_open, is_busy;
    bool has_doubt;  // a copy of the ledger has failed in a way that may pass
};

struct backup_upload {
    // Set by the caller, who zeroes all others.
    const struct managed_context *context;
    struct topic_policies *policies;  // may be NULL
    const struct backup_place *place;
    struct backup_plan *plan;  // its ledgers get their pieces
    uint64_t bytes_per_s;      // 0: no limit
    uint64_t last_whole, verified_pack;  // for checkpoints
    // After an error there may be packs that no manifest names.
    void (*done)(struct backup_upload *upload, rt_err err);
    // ----
    uint64_t read_bytes, uploaded_bytes;  // payload so far; packs that are stored
    struct rt_why why;
    struct rt_why gap;  // why the first ledger was cut short; "": none was

    struct backup_worker workers[BACKUP_WORKERS];  // private from here
    size_t next_job;
    struct rt_buf pack;  // being filled
    struct rt_buf piece;  // while it is sealed or checked
    size_t pack_bytes;   // at which a pack is full
    unsigned pack_number, saves;
    uint64_t due_ns;  // of the next read, by the limit of the rate
    struct backup_checkpoint checkpoint;
    bool is_at_checkpoint;
    unsigned checkpoint_packs;  // that the last checkpoint has covered
    uint64_t checkpoint_ns;
    bool is_impatient;  // the attempts for a ledger were in vain
    bool has_read_tiered;
    const struct proto_ml_offload_driver *unavailable;  // an offload store; NULL: none
    struct rt_timer timer;
    rt_err err;
};

void backup_upload_start(struct backup_upload *self);
// Call this only before `done`. The caller also ends the requests of the place's store.
void backup_upload_cancel(struct backup_upload *self);

#endif
