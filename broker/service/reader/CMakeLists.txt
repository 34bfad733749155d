# The reader without a cursor.
gem_library(gem_broker_reader SOURCES reader.c DEPENDS gem_broker_features gem_broker_topic gem_runtime)
