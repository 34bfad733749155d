// The record of the custody and the claims in stores (custody.h). Both are JSON objects. Pure.
//
// A CLAIM says which cluster has used a store last:
//
//   {"epoch":0,"number":7,"proof":6,"run":"5f1c…","time":1700000000000}
//
// A run is the life of one loop of a broker. Its random id is only in that loop's memory, so a copy
// of the cluster cannot continue it. The RECORD names each claim before it is written:
//
//   lineage  name and founding time of the first cluster; it ends the key of the claim
//   lenders  instance ids of the clusters that this one was restored from, wholly or in part
//   formers  the same, after an adoption
//   epoch    raised by each adoption; a claim of a lower epoch is taken over
//   finished when `geminga restore finish` has run since the last adoption
//   home     where the metadata was last: words with commas between them
//   number   of the last claim
//   proof    number of the last claim of a proven run, or of an adoption; each claim repeats it
//   prover   the home at the last claim of a proven run
//   runs     the number of the last claim of each recent run
//   floor    claims up to this number belong to runs that are no longer listed
//   copy     only in a copy: {"reason":R,"since":MS,"epoch":that of a rival}. R is "restored",
//            "claimed", or "tied" if neither this cluster nor its rival was proven
//
// So a claim that the record does not name was written by a rival: a cluster that has gone on from
// the same metadata.
#ifndef GEMINGA_BROKER_STORAGE_OFFLOAD_CUSTODY_RECORD_H
#define GEMINGA_BROKER_STORAGE_OFFLOAD_CUSTODY_RECORD_H

#include "broker/storage/offload/custody.h"

enum { OFFLOAD_RUN_SIZE = 17, OFFLOAD_CLAIM_SIZE_MAX = 1024 };

struct offload_claim {
    int64_t epoch, number, proof, time_ms;
    char run[OFFLOAD_RUN_SIZE];
};
// Fails with RT_ECORRUPT if the bytes are not a claim.
rt_err offload_claim_decode(struct rt_bytes bytes, struct offload_claim *claim);
void offload_claim_encode(const struct offload_claim *claim, struct rt_buf *out);

// Returns the record, or NULL if the bytes are not one. In all functions, a NULL record is that of
// a cluster that has never claimed a store.
json_t *offload_custody_decode(struct rt_bytes bytes);
enum offload_custody_state offload_custody_judge(const json_t *record, const char *home);
const char *offload_custody_explain(const json_t *record, const char *home);  // "": it is held
bool offload_claim_is_of_rival(const json_t *record, const struct offload_claim *claim);
// False if the rival that wrote `claim` was adopted or proven later than this cluster.
bool offload_claim_is_unproven(const json_t *record, const struct offload_claim *claim);
int64_t offload_custody_proof(const json_t *record);
// Whether a cluster that starts with this record may be a snapshot of one that is running.
bool offload_custody_needs_proof(const json_t *record, const char *home);
bool offload_custody_is_tied(const json_t *record);

// These functions change the record. offload_custody_record_claim also fills in the numbers of
// `claim`, whose run and time the caller has set.
void offload_custody_record_claim(json_t *record, const char *lineage, const char *home,
                                  bool is_proven, struct offload_claim *claim);
void offload_custody_record_rival(json_t *record, const char *lineage,
                                  const struct offload_claim *claim, bool is_tied, int64_t now_ms);
// Records that the metadata have moved to `home`, from the cluster with this instance id.
void offload_custody_record_move(json_t *record, const char *home, const char *instance);
void offload_custody_record_adoption(json_t *record, const char *home, int64_t now_ms);

#endif
