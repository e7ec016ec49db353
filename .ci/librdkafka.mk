# librdkafka ignores Cargo's profile, and always optimizes with debug information. `.ci/run` loads this file through MAKEFILES.
rd%.o: CFLAGS += -O0 -g0
