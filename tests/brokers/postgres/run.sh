#!/bin/sh
# Runs the unpacked program that has this script's name, with the unpacked libraries.
here=${0%/*}
for folder in "$here"/lib/*-linux-* "$here"/usr/lib/*-linux-*; do
    export LD_LIBRARY_PATH="$folder${LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH}"
done
for program in "$here"/usr/sbin/"${0##*/}" "$here"/usr/lib/postgresql/*/bin/"${0##*/}"; do
    [ -x "$program" ] && exec "$program" "$@"
done
echo "$0: the program wasn't unpacked" >&2
exit 127
