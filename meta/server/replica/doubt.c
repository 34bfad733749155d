// A member that may have lost acknowledged entries or votes is in doubt, until it has caught up.
//
// It needs a bound for what it has forgotten: the highest term in which it may have voted, and the
// last entry that it may have acknowledged. Often its own files give one. Otherwise it takes no
// part in Raft until one of these has happened:
// - It has heard all other voters. One of them has each committed entry.
// - A leader has stayed in office without it. That needs a majority of the others.
// - It cannot have been asked for anything: a peer knows that it is a newcomer, or an operator says
//   so by the file `initialize`.
// With the bound it follows a leader, but votes only for logs that reach the bound (raft_found).
//
// The file RECOVERING in the data directory keeps the doubt over restarts.
//
//   FILE (big-endian)  OFFSET  SIZE  FIELD
//                           0     1  version, 1
//                           1     1  flags: 1 bounded, 2 the next start discards the data
//                           2     8  term
//                          10    16  index and term of the last entry
//                          26     4  CRC32C of bytes 0 to 25
#include <inttypes.h>

#include "meta/server/log/manifest.h"
#include "meta/server/replica/replica_internal.h"
#include "runtime/digest/crc32c.h"

enum { VERSION = 1, FLAG_BOUNDED = 1, FLAG_DISCARDS = 2, CONTENT_SIZE = 26, FILE_SIZE = 30 };

// THE FILE

static bool doubt_decode(struct rt_bytes bytes, struct replica_doubt *doubt) {
    struct rt_reader r = rt_reader_over(bytes);
    if (bytes.size != FILE_SIZE || rt_read_u8(&r) != VERSION) return false;
    unsigned flags = rt_read_u8(&r);
    doubt->is_raised = true;
    doubt->is_bounded = flags & FLAG_BOUNDED;
    doubt->discards = flags & FLAG_DISCARDS;
    doubt->term = rt_read_be64(&r);
    doubt->last.index = rt_read_be64(&r);
    doubt->last.term = rt_read_be64(&r);
    return rt_read_be32(&r) == rt_crc32c(0, RT_BYTES(bytes.data, CONTENT_SIZE));
}

rt_err replica_doubt_read_now(struct meta_replica *replica, struct rt_why *why) {
    struct rt_buf bytes = {0};
    char *path = meta_path(replica->data_dir, META_DOUBT_NAME);
    rt_err err = meta_file_read_now(replica->machine, path, FILE_SIZE, &bytes);
    if (err == RT_ECORRUPT || (!err && !doubt_decode(rt_buf_bytes(&bytes), &replica->doubt)))
        replica->doubt = (struct replica_doubt){
            .is_raised = true, .term = RAFT_FIRST_TERM, .last = REPLICA_FIRST_ENTRY};
    if (err == RT_ECORRUPT || err == RT_ENOTFOUND) err = RT_OK;
    if (err) rt_why_write(why, "%s: %s", path, rt_err_text(err));
    rt_free(path);
    rt_buf_fini(&bytes);
    return err;
}

rt_err replica_doubt_write_now(struct meta_replica *replica, const struct replica_doubt *doubt,
                               struct rt_why *why) {
    uint8_t bytes[FILE_SIZE];
    struct rt_writer w = rt_writer_over(bytes, sizeof(bytes));
    rt_write_u8(&w, VERSION);
    rt_write_u8(&w, (uint8_t)((doubt->is_bounded ? FLAG_BOUNDED : 0) |
                              (doubt->discards ? FLAG_DISCARDS : 0)));
    rt_write_be64(&w, doubt->term);
    rt_write_be64(&w, doubt->last.index);
    rt_write_be64(&w, doubt->last.term);
    rt_write_be32(&w, rt_crc32c(0, RT_BYTES(bytes, CONTENT_SIZE)));
    return meta_file_replace_now(replica->machine, replica->data_dir, META_DOUBT_NAME,
                                 RT_BYTES(bytes, sizeof(bytes)), why);
}

rt_err replica_doubt_raise_now(struct meta_replica *replica, struct replica_doubt more,
                               struct rt_why *why) {
    struct replica_doubt *doubt = &replica->doubt;
    doubt->is_bounded = more.is_bounded && (doubt->is_bounded || !doubt->is_raised);
    doubt->is_raised = true;
    doubt->discards |= more.discards;
    doubt->last = replica_later_of(doubt->last, more.last);
    if (more.term > doubt->term) doubt->term = more.term;
    if (doubt->last.term > doubt->term) doubt->term = doubt->last.term;
    return replica_doubt_write_now(replica, &replica->doubt, why);
}

rt_err replica_doubt_end_now(struct meta_replica *replica, struct rt_why *why) {
    replica->doubt = (struct replica_doubt){0};
    replica->has_doubt_for_restart = false;
    return replica_file_remove_now(replica, META_DOUBT_NAME, why);
}

// Moves the data aside. The flag `discards` stays stored until that is complete, so it may be
// interrupted anywhere.
rt_err replica_data_discard_now(struct meta_replica *replica, struct rt_why *why) {
    assert(replica->doubt.discards && !replica->log && !replica->snapshots);
    if (replica->store) meta_store_close_files_now(replica->store);
    rt_err err = replica_data_put_aside_now(replica, why);
    if (err) return err;
    replica->doubt.discards = false;
    replica->has_reported_damage = true;
    return replica_doubt_write_now(replica, &replica->doubt, why);
}

bool replica_is_apart(const struct meta_replica *replica) {
    return !replica->raft || (replica->doubt.is_raised && !replica->doubt.is_bounded);
}

// WHAT THE PEERS SAY

// Raises the doubt because a peer knows of the lost entry `seen`. The bound comes from the peers'
// logs instead: after a restore of all members from different moments, no log may have `seen`.
void replica_doubt_raise_for_old_data(struct meta_replica *replica, uint64_t witness,
                                      struct raft_position seen) {
    struct rt_why why = {{0}};
    if (replica->doubt.is_raised && !replica->doubt.is_bounded) return;
    rt_why_write(&why,
                 "the data is an older copy: server %" PRIu64 " knows that it had entry %" PRIu64,
                 witness, seen.index);
    replica_damage_report(replica, RT_DAMAGE_FOUND, why.text);
    const struct replica_doubt more = {.term = seen.term ? seen.term : RAFT_FIRST_TERM};
    rt_err err = replica_doubt_raise_now(replica, more, &why);
    if (err) return replica_fail(replica, err, why.text);
    replica_held_messages_drop(replica);
    if (replica->raft) replica_core_report_data_loss(replica);
}

void replica_doubt_on_peer_report(struct meta_replica *replica,
                                  const struct replica_peer_report *report) {
    if (!report->cluster || report->cluster != replica->identity.cluster) return;
    struct replica_hearing *hearing = &replica->hearing;
    hearing->is_newcomer |= report->is_newcomer;
    if (report->last.term > hearing->term) hearing->term = report->last.term;
    if (report->has_no_history) return;
    hearing->has_history = true;
    if (!report->last.index) return;
    hearing->last = replica_later_of(hearing->last, report->last);
}

void replica_doubt_on_peer_progress(struct meta_replica *replica, uint64_t from,
                                    struct raft_position last) {
    replica->hearing.stored = replica_later_of(replica->hearing.stored, last);
    for (unsigned i = 0; i < replica->options.member_count; i++)
        replica->heard[i].has_told_progress |= replica->members[i].id == from;
}

// Detects a leader that stays in office without this node's replies, and so has a majority of the
// others. Heartbeats may be delayed, and reads add rounds, so both time and rounds must exceed the
// election timeout.
void replica_doubt_on_heartbeat(struct meta_replica *replica, const struct raft_message *message) {
    const struct meta_replica_options *options = &replica->options;
    struct replica_hearing *hearing = &replica->hearing;
    uint64_t now = rt_loop_now(replica->loop), round = message->heartbeat.round;
    if (message->term > hearing->leader_term) {
        hearing->leader_term = message->term;
        hearing->leader_round = round;
        hearing->leader_ns = now;
    }
    uint64_t wait_ms = 2 * (uint64_t)options->election_ms;
    if (message->term < hearing->leader_term || now < hearing->leader_ns + wait_ms * RT_NS_PER_MS ||
        round < hearing->leader_round + wait_ms / options->tick_ms)
        return;
    hearing->has_lasting_leader = true;
    hearing->last = replica_later_of(hearing->last, (struct raft_position){1, message->term});
}

// Whether all other voters have been heard. A joining server must hear at least two, since its
// configuration may list only one member.
static bool has_heard_all_voters(const struct meta_replica *replica) {
    unsigned others = 0;
    for (unsigned i = 0; i < replica->options.member_count; i++) {
        const struct meta_member *member = &replica->members[i];
        if (member->is_observer || member->id == replica->options.node_id) continue;
        const struct replica_peer_report *heard = &replica->heard[i];
        bool tells = heard->cluster == replica->identity.cluster;
        if (!heard->is_heard || (tells && !heard->has_told_progress)) return false;
        others++;
    }
    return others >= (replica->is_joining ? 2u : 1u);
}

// Admits a new member, which has forgotten nothing. Until it has entries, only the file RECOVERING
// tells its next start that the cluster has a history. The bound does not use the terms in peers'
// hellos, since no entry may have those terms.
static rt_err newcomer_admit_now(struct meta_replica *replica, struct rt_why *why) {
    const struct replica_doubt next = {.is_bounded = true,
                                       .term = RAFT_FIRST_TERM,
                                       .last = {replica->hearing.last.index, RAFT_FIRST_TERM}};
    if (next.last.index <= 1) return replica_doubt_end_now(replica, why);
    replica->doubt = (struct replica_doubt){0};
    replica->has_doubt_for_restart = true;
    return replica_doubt_write_now(replica, &next, why);
}

rt_err replica_doubt_set_bound_now(struct meta_replica *replica, bool is_initialized,
                                   struct rt_why *why) {
    const struct replica_hearing *hearing = &replica->hearing;
    if (hearing->is_newcomer && !replica->doubt.last.index) return newcomer_admit_now(replica, why);
    if (is_initialized && !replica->doubt.last.index) return replica_doubt_end_now(replica, why);
    if (!hearing->has_lasting_leader && !has_heard_all_voters(replica)) return RT_OK;
    replica->doubt.is_bounded = true;
    // Without a leader the bound must be an existing entry, or no candidate could get this member's
    // vote.
    const struct replica_doubt heard = {
        .is_bounded = true,
        .term = hearing->term,
        .last = hearing->has_lasting_leader ? replica_later_of(hearing->last, hearing->stored)
                                            : hearing->stored};
    return replica_doubt_raise_now(replica, heard, why);
}

// CATCHING UP

rt_err replica_doubt_review_now(struct meta_replica *replica, struct rt_why *why) {
    if (!replica->doubt.is_raised && !replica->has_doubt_for_restart) return RT_OK;
    struct meta_position at = meta_store_totals(replica->store).applied;
    if (!replica->doubt.is_raised)
        return at.index > 1 ? replica_doubt_end_now(replica, why) : RT_OK;
    bool has_all =
        raft_position_covers((struct raft_position){at.index, at.term}, replica->doubt.last);
    bool is_term_stored =
        !replica->doubt.term || replica->done.hard_state > replica->hard_state_in_doubt;
    if (!has_all || !is_term_stored || !replica->status.leader) return RT_OK;
    rt_log_info("meta", "this server has caught up and votes again applied=%" PRIu64, at.index);
    if (replica->has_reported_damage)
        replica_damage_report(replica, RT_DAMAGE_REPAIRED, "the leader has sent the lost data");
    return replica_doubt_end_now(replica, why);
}
