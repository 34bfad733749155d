// Handles frames from peers: hellos, messages of the Raft core, forwarded commands, active
// sessions.
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "meta/server/replica/replica_internal.h"
#include "meta/server/replica/wire.h"
#include "runtime/address.h"
#include "runtime/tls/tls_trust.h"

// HELLOS

static const char *own_address(const struct meta_replica *replica) {
    for (unsigned i = 0; i < replica->options.member_count; i++) {
        if (replica->members[i].id == replica->options.node_id) return replica->members[i].address;
    }
    return "";
}

// Returns the position up to which entries may have been acknowledged. It carries the current term,
// since this node may lack entries of that term. A log with only an import's snapshot reports the
// first term: otherwise, after a failed election, empty members would wait for a log that nobody
// has.
static struct raft_position last_possibly_acked_position(const struct meta_replica *replica) {
    struct raft_status status = {.claimed_last = replica->doubt.last, .term = replica->doubt.term};
    if (replica->raft) {
        raft_status(replica->raft, &status);
    } else if (replica->log) {
        status.last = meta_log_claim(replica->log).index;
        if (status.term < replica->found_log.hard_state.term)
            status.term = replica->found_log.hard_state.term;
    }
    bool is_claimed =
        (!replica->raft || status.repairing) && status.claimed_last.index > status.last;
    if (is_claimed) return (struct raft_position){status.claimed_last.index, status.term};
    return (struct raft_position){status.last, replica_is_just_imported(&status) ? RAFT_FIRST_TERM
                                                                                 : status.term};
}

// A vote does not count as history, even one that this member may have forgotten.
bool replica_has_no_history(const struct meta_replica *replica) {
    const struct replica_doubt *doubt = &replica->doubt;
    bool may_lack_entries = doubt->term && (!doubt->is_bounded || doubt->last.index);
    return replica->has_no_history && last_possibly_acked_position(replica).index <= 1 &&
           !may_lack_entries;
}

static void hello_fill(struct meta_peers_events *events, struct meta_peer_hello *hello) {
    struct meta_replica *replica = rt_container_of(events, struct meta_replica, peer_events);
    hello->cluster = replica->identity.cluster;
    hello->last = last_possibly_acked_position(replica);
    hello->has_no_history = replica_has_no_history(replica);
    hello->has_data = replica_has_data(replica);
    hello->is_newcomer = replica_is_newcomer(replica, hello->to);
    hello->is_invited = replica_invites(replica, hello->to);
    hello->takes_puts = true;
    snprintf(hello->address, sizeof(hello->address), "%s", own_address(replica));
}

static bool has_member(const struct meta_replica *replica, uint64_t id) {
    for (unsigned i = 0; i < replica->options.member_count; i++) {
        if (replica->members[i].id == id) return true;
    }
    return replica->raft && raft_config_find(raft_config(replica->raft), id);
}

static bool certificate_matches_address(const struct rt_conn *conn, const char *member_address) {
    char url[RAFT_ADDRESS_SIZE + 24];
    struct rt_address address;
    return meta_peer_url(member_address, "tcp", false, url, sizeof(url)) &&
           !rt_address_parse(url, &address, NULL) && rt_conn_certifies_host(conn, address.host);
}

// Checks a peer's certificate against the configured server addresses, since the address in a hello
// is only the peer's claim. A peer that was added while this member was away has no known address,
// so its certificate must be valid for some other member.
static bool is_peer_certificate_valid(struct meta_peers_events *events, uint64_t peer,
                                      const struct rt_conn *conn) {
    const struct meta_replica *replica = rt_container_of(events, struct meta_replica, peer_events);
    const struct raft_config *config = replica->raft ? raft_config(replica->raft) : NULL;
    bool is_known = has_member(replica, peer);
    for (unsigned i = 0; i < replica->options.member_count; i++) {
        const struct meta_member *member = &replica->members[i];
        if ((!is_known || member->id == peer) && certificate_matches_address(conn, member->address))
            return true;
    }
    for (unsigned i = 0; config && i < config->count; i++) {
        const struct raft_member *member = &config->members[i];
        if ((!is_known || member->id == peer) && certificate_matches_address(conn, member->address))
            return true;
    }
    return false;
}

// A joining node adopts the cluster of the first member that connects to it.
static bool adopt_cluster(struct meta_replica *replica, const struct meta_peer_hello *hello) {
    struct rt_why why = {{0}};
    if (!hello->cluster) return false;
    rt_err err = replica_settle(replica, hello->cluster, &why);
    if (err) {
        replica_fail(replica, err, why.text);
        return false;
    }
    replica_peer_report(replica, hello);
    rt_log_info("meta", "joined a cluster cluster=%016" PRIx64 " through=%" PRIu64, hello->cluster,
                hello->from);
    return meta_peers_update(replica->peers, hello->from, hello->address);  // to answer the hello
}

static bool on_hello(struct meta_peers_events *events, const struct meta_peer_hello *hello) {
    struct meta_replica *replica = rt_container_of(events, struct meta_replica, peer_events);
    if (replica->closing || replica->failing) return false;
    if (!replica->identity.cluster && replica->is_joining) return adopt_cluster(replica, hello);
    replica_peer_report(replica, hello);
    bool is_other = hello->cluster && hello->cluster != replica->identity.cluster;
    if (is_other && replica->identity.cluster) {
        rt_log_error("meta",
                     "a peer belongs to another cluster peer=%" PRIu64 " cluster=%016" PRIx64
                     " own=%016" PRIx64
                     " advice=\"compare the server lines, or empty the data "
                     "directory of the one that is wrong\"",
                     hello->from, hello->cluster, replica->identity.cluster);
        return false;
    }
    if (!hello->cluster && !has_member(replica, hello->from)) return false;
    return meta_peers_update(replica->peers, hello->from, hello->address);
}

void replica_hello_repeat(struct meta_replica *replica) {
    for (unsigned i = 0; i < replica->options.member_count; i++) {
        struct meta_peer_hello hello = {.from = replica->options.node_id,
                                        .to = replica->members[i].id};
        if (hello.to == hello.from) continue;
        hello_fill(&replica->peer_events, &hello);
        rt_buf_clear(&replica->frame);
        struct rt_writer w = rt_writer_into(&replica->frame);
        meta_peer_hello_encode(&hello, &w);
        meta_peers_send(replica->peers, hello.to, rt_buf_bytes(&replica->frame));
    }
}

static rt_err receive_hello(struct meta_replica *replica, uint64_t from, struct rt_bytes frame) {
    struct meta_peer_hello hello;
    if (meta_peer_hello_decode(frame, &hello) || hello.from != from) return RT_EPROTO;
    return on_hello(&replica->peer_events, &hello) ? RT_OK : RT_EPROTO;
}

// FRAMES

struct heard {  // owns the bytes of a message's entries
    struct raft_payload payload;
    struct rt_buf bytes;
};

static void received_payload_release(struct raft_payload *payload) {
    struct heard *heard = rt_container_of(payload, struct heard, payload);
    rt_buf_fini(&heard->bytes);
    rt_free(heard);
}

static rt_err receive_progress(struct meta_replica *replica, uint64_t from, struct rt_bytes frame) {
    struct meta_peer_progress told;
    if (meta_peer_progress_decode(frame, &told)) return RT_EPROTO;
    if (!replica->log) return RT_OK;
    replica_doubt_on_peer_progress(replica, from, told.last);
    replica_progress_record(replica, from, told.applied);
    if (!raft_position_covers(replica_last_stored(replica), told.seen))
        replica_doubt_raise_for_old_data(replica, from, told.seen);
    return RT_OK;
}

// Detects that this node's data is an older copy: a heartbeat's commit index never exceeds what
// this node has acknowledged. That works with a leader of any version, even for a copy too recent
// for progress.c to notice.
static void heartbeat_check(struct meta_replica *replica, const struct raft_message *message) {
    uint64_t commit = message->heartbeat.commit;
    if (!replica->raft || replica->doubt.is_raised) return;
    if (commit > replica_last_stored(replica).index)
        replica_doubt_raise_for_old_data(replica, message->from, (struct raft_position){commit, 0});
}

static rt_err receive_raft(struct meta_replica *replica, uint64_t from, struct rt_bytes body) {
    struct heard *heard = RT_NEW(struct heard);
    struct rt_arena arena = {0};
    struct raft_message message;
    raft_payload_init(&heard->payload, received_payload_release);
    rt_buf_append(&heard->bytes, body);
    rt_err err = meta_wire_decode(replica->identity.cluster, rt_buf_bytes(&heard->bytes),
                                  &heard->payload, &arena, &message);
    if (!err && (message.from != from || message.to != replica->options.node_id)) err = RT_EPROTO;
    if (!err && message.kind == RAFT_HEARTBEAT) heartbeat_check(replica, &message);
    if (!err && !replica_is_apart(replica) && !replica_progress_vetoes(replica, &message)) {
        struct raft_event event = {.kind = RAFT_RECEIVED, .message = &message};
        err = replica_step(replica, &event);
        if (err == RT_ECORRUPT)
            replica_discard(
                replica, RT_DAMAGE_LOST,
                "the cluster has gone on without entries that this server has committed");
    } else if (!err && message.kind == RAFT_HEARTBEAT) {
        replica_doubt_on_heartbeat(replica, &message);
    }
    rt_arena_fini(&arena);
    raft_payload_drop(&heard->payload);
    return err == RT_EPROTO ? err : RT_OK;
}

static rt_err receive_forwarded(struct meta_replica *replica, uint64_t from,
                                struct rt_bytes frame) {
    struct rt_arena arena = {0};
    struct meta_command parsed;
    struct rt_bytes command;
    uint64_t term;
    if (meta_peer_forward_decode(frame, &term, &command)) return RT_EPROTO;
    bool sound = !meta_command_decode(command, &arena, &parsed) && parsed.origin == from;
    rt_arena_fini(&arena);
    if (sound)
        replica_forwarded(replica, from, term, command);
    else
        replica_refuse(replica, from, NULL);  // perhaps a newer version; the client waits
    return sound ? RT_OK : RT_EPROTO;
}

static rt_err receive_refusal(struct meta_replica *replica, uint64_t from, struct rt_bytes frame) {
    bool is_one;
    uint64_t ticket;
    if (meta_peer_refused_decode(frame, &is_one, &ticket)) return RT_EPROTO;
    if (from != replica->sent_to) return RT_OK;  // no longer the leader
    if (is_one)
        replica_refused(replica, ticket);
    else
        replica_interrupt(replica);
    return RT_OK;
}

static rt_err receive_touched_sessions(struct meta_replica *replica, struct rt_bytes frame) {
    int64_t *sessions = rt_alloc_zero(META_PEER_TOUCHES_MAX, sizeof(*sessions));
    size_t count = 0;
    rt_err err = meta_peer_touch_decode(frame, sessions, &count);
    if (!err) replica_touched_by(replica, sessions, count);
    rt_free(sessions);
    return err;
}

static rt_err on_frame_received(struct meta_peers_events *events, uint64_t from,
                                struct rt_bytes frame) {
    struct meta_replica *replica = rt_container_of(events, struct meta_replica, peer_events);
    struct rt_bytes body = rt_bytes_skip(frame, 1);
    rt_err err = RT_OK;
    if (replica->closing || replica->failing) return RT_OK;
    if (frame.data[0] == META_PEER_HELLO) return receive_hello(replica, from, frame);
    // The peer may have connected before this node knew its cluster.
    if (replica_is_foreign(replica, from)) return RT_EPROTO;
    if (frame.data[0] == META_PEER_RAFT && replica->log) return receive_raft(replica, from, body);
    if (frame.data[0] == META_PEER_PROGRESS) return receive_progress(replica, from, frame);
    if (!replica->raft) return RT_OK;
    switch (frame.data[0]) {
    case META_PEER_DIGEST: err = replica_receive_digest(replica, from, frame); break;
    case META_PEER_FORWARD: err = receive_forwarded(replica, from, frame); break;
    case META_PEER_REFUSED: err = receive_refusal(replica, from, frame); break;
    case META_PEER_MEMBERS_ASK: err = replica_receive_members_request(replica, from, frame); break;
    case META_PEER_MEMBERS_ANSWER:
        err = replica_receive_members_answer(replica, from, frame);
        break;
    case META_PEER_MEMBER_REQUEST:
        err = replica_receive_member_request(replica, from, frame);
        break;
    case META_PEER_STEP: err = replica_receive_step(replica, frame); break;
    case META_PEER_TOUCH: err = receive_touched_sessions(replica, frame); break;
    default: err = RT_EPROTO;
    }
    return err;
}

static void on_peer_connected(struct meta_peers_events *events, uint64_t peer) {
    struct meta_replica *replica = rt_container_of(events, struct meta_replica, peer_events);
    replica_progress_greet(replica, peer);
}

static bool is_member(struct meta_peers_events *events, uint64_t peer) {
    return has_member(rt_container_of(events, struct meta_replica, peer_events), peer);
}

static void on_peer_lost(struct meta_peers_events *events, uint64_t peer) {
    struct meta_replica *replica = rt_container_of(events, struct meta_replica, peer_events);
    struct raft_event event = {.kind = RAFT_PEER_LOST, .peer = peer};
    if (replica->closing || !replica->raft) return;
    replica_digests_forget(replica, peer);
    if (peer == replica->sent_to && replica->status.role != RAFT_LEADER) replica_interrupt(replica);
    RT_IGNORE(replica_step(replica, &event));  // never refused
}

void replica_peer_events_init(struct meta_replica *replica) {
    replica->peer_events = (struct meta_peers_events){.received = on_frame_received,
                                                      .greeted = on_hello,
                                                      .is_certified = is_peer_certificate_valid,
                                                      .hello = hello_fill,
                                                      .connected = on_peer_connected,
                                                      .lost = on_peer_lost,
                                                      .is_member = is_member};
}
