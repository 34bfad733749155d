# What ledger handles stand on: connections to bookies, and the metadata of ledgers.
gem_library(gem_bookie_client
    SOURCES bookies.c calls.c channel.c ledger_store.c packets.c peers.c registry.c slow.c start_tls.c zones.c store_change.c
        store_ids.c store_list.c store_paths.c
    DEPENDS gem_meta_client gem_proto gem_runtime)

# The rules of ledgers, without I/O: quorums, writing, searching, recovering.
gem_library(gem_ledger_core
    SOURCES placement.c quorum.c racks_record.c recovery.c search.c writer.c
    DEPENDS gem_runtime)
gem_planted_bugs(gem_ledger_core recovery.c writer.c)

# Ledger handles: the rules, carried out with real bookies and metadata.
gem_library(gem_ledger
    SOURCES access.c archive.c ledger_copy.c ledger_fill.c
        ledger_change.c ledger_client.c ledger_close.c ledger_cut.c ledger_explicit_lac.c ledger_handle.c
        ledger_lac.c ledger_metadata.c ledger_open.c ledger_place.c ledger_read.c ledger_recover.c ledger_space.c
        ledger_write.c racks.c
    DEPENDS gem_ledger_core gem_bookie_client gem_proto gem_runtime)
gem_planted_bugs(gem_ledger ledger_recover.c)

gem_folders(autorecovery)
