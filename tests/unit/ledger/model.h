// A model of one ledger from its creation until it is closed. The writer and the recoveries are the
// state machines of production code. Bookies, metadata and a network that reorders messages are
// simulated. The model checks that no acknowledged entry is lost.
#ifndef GEMINGA_TESTS_UNIT_LEDGER_MODEL_H
#define GEMINGA_TESTS_UNIT_LEDGER_MODEL_H

#include "bookie/client/recovery.h"
#include "bookie/client/writer.h"
#include "runtime/arena.h"
#include "runtime/random.h"

enum { BOOKIES = 9, ENTRIES = 48, SEGMENTS = 64, RECOVERERS = 2, MESSAGES = 4096, SLOTS = 5 };

struct model_bookie {
    bool is_dead, is_fenced;
    bool has[ENTRIES];
    int64_t lac[ENTRIES], length[ENTRIES];
    uint64_t payload[ENTRIES];
};

struct model_segment {
    int64_t first;
    unsigned bookies[SLOTS];
};

enum model_state { OPEN, IN_RECOVERY, CLOSED };

struct model_metadata {
    enum model_state state;
    struct model_segment segments[SEGMENTS];
    unsigned segment_count;
    struct ledger_end end;
};

// Steps of an ensemble change: WANTED: the writer has asked for it. MADE: the metadata is written,
// but the writer does not know the result yet.
enum change_step { CHANGE_NONE, CHANGE_WANTED, CHANGE_MADE };

struct model_writer {
    struct ledger_writer writer;
    struct ledger_slot slots[SLOTS];
    unsigned ensemble[SLOTS], next_ensemble[SLOTS];
    unsigned life;  // number of restarts; answers to older requests are dropped
    enum change_step step;
    struct ledger_change change;
    uint64_t replaced;
    rt_err change_err;
};

struct model_recoverer {
    struct model_writer again;  // writes the found entries to the bookies again
    struct ledger_recovery recovery;
    struct model_segment read_from, changes[SEGMENTS];
    unsigned change_count;
    bool is_begun, has_writer, is_finished;
    uint64_t payload[ENTRIES];
    int64_t length[ENTRIES];
    struct ledger_end end;
};

enum message_kind { MESSAGE_ADD, MESSAGE_FENCE, MESSAGE_READ };

struct model_message {
    enum message_kind kind;
    bool is_answer, is_given_up, fences, recovers;
    struct model_writer *writer;        // of an add; otherwise NULL
    struct model_recoverer *recoverer;  // of a read; otherwise NULL
    unsigned life, bookie, slot;
    uint32_t generation;
    struct ledger_write *write;
    int64_t entry, lac, length;
    uint64_t payload;
    rt_err err;
};

struct model_options {
    struct ledger_shape shape;
    unsigned writer_bugs, recovery_bugs;
    bool closes_blindly;  // planted bug: a recovery overwrites the last entry that another has set
    bool loses_reads;     // a third of the fencing requests and reads of recoveries time out
    bool delays_changes;
    bool writer_closes;  // sometimes the writer closes the ledger instead of crashing
};

struct model {
    struct model_options options;
    struct rt_random random;
    struct rt_arena arena;
    struct model_bookie bookies[BOOKIES];
    struct model_metadata metadata;
    struct model_writer writer;
    struct model_recoverer recoverers[RECOVERERS];
    struct model_message messages[MESSAGES];
    unsigned message_count, dead_count, loss_percent;
    uint64_t payload[ENTRIES];  // payload of each entry that the writer has added
    int64_t length[ENTRIES];
    bool is_acked[ENTRIES];
    unsigned acked_count, change_count, recovered_count;
    bool is_writer_gone, is_writer_closing;
    unsigned writer_closes;  // how often the writer closed the ledger
    char failure[200];       // empty: no invariant was violated
};

// Runs the model once with this seed. The caller reads `failure` and the counts, then calls
// model_free.
struct model *model_run(uint64_t seed, const struct model_options *options);
void model_free(struct model *model);

// Functions that the source files of the model share.
void model_fail(struct model *model, const char *format, ...) RT_PRINTF(2, 3);
void model_send(struct model *model, const struct model_message *message);
bool model_network_step(struct model *model);  // returns false if no message is in flight
void model_closed(struct model *model, struct ledger_end end);
void model_check_end(struct model *model);

void writer_begin(struct model *model, struct model_writer *writer, struct ledger_end from,
                  const unsigned *ensemble);
void writer_pump(struct model *model, struct model_writer *writer);
void writer_change_step(struct model *model, struct model_writer *writer);
void writer_add(struct model *model);
void writer_close(struct model *model);

void recoverer_step(struct model *model, struct model_recoverer *recoverer);
void recoverer_pump(struct model *model, struct model_recoverer *recoverer);
bool recoverer_owns(const struct model *model, const struct model_writer *writer);

#endif
