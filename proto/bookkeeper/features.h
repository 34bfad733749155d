// Properties in the registration of a bookie (struct proto_bookie_info) that announce what it can
// do. Their values are empty. Apache's bookies have none of them, and its clients ignore them.
#ifndef GEMINGA_PROTO_BOOKKEEPER_FEATURES_H
#define GEMINGA_PROTO_BOOKKEEPER_FEATURES_H

// The bookie answers PROTO_BK_LIST_ENTRIES. Apache's default ledger storage does not.
#define PROTO_BOOKIE_LISTS_ENTRIES "geminga.listsEntries"
// The bookie may have lost entries, and has not yet copied them from other replicas. It removes the
// property when it has.
#define PROTO_BOOKIE_IN_DOUBT "geminga.inDoubt"

#endif
