# Unpacks PostgreSQL into the current folder.
. ./apt.sh

server=$(run_apt apt-cache depends postgresql | sed -n 's/.*Depends: \(postgresql-[0-9]*\)$/\1/p')
: "${server:?apt has no package postgresql}"

unpack "$server"
rm -rf usr/lib/postgresql/*/lib/bitcode usr/lib/postgresql/*/lib/llvmjit*
expose initdb
expose postgres
