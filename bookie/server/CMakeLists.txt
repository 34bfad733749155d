gem_folders(journal store core protocol upkeep integrity node)
