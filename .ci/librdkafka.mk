# librdkafka ignores Cargo's profile, and always optimizes with debug information. `.ci/run` lets make read this file.
rd%.o: CFLAGS += -O0 -g0
