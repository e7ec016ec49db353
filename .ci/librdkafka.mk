# librdkafka ignores Cargo's profile, and always optimizes with debug information. `.ci/run` loads this file through MAKEFILES.
rd%.o: CFLAGS += -O0 -g0
# Its Makefile would compile the LZ4 files with -O3.
lz%.o: lz%.c
	$(CC) $(CPPFLAGS) $(CFLAGS) -O0 -g0 -c $< -o $@
