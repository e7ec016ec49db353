#!/usr/bin/env bash
# Makes the images PREFIXbuild, PREFIXruntime and PREFIXpostgres from the files of this machine,
# which must run Debian or Ubuntu.
#
#   stand-ins.sh PROGRAM PREFIX NEW_FOLDER
set -euo pipefail
umask 022
program=$1 prefix=$2 root=$3

servers=(/usr/lib/postgresql/*/bin/postgres)
if [ ! -x "${servers[0]}" ]; then
    echo "error: no PostgreSQL server for the stand-in; install the package postgresql" >&2
    exit 1
fi
postgres=${servers[0]%/bin/postgres}

begin_image() {
    mkdir "$root" "$root/bin" "$root/etc"
    mkdir --mode=1777 "$root/tmp"
}

add_files() {
    cp --recursive --dereference --parents "$@" "$root"
}

add_libraries_of() {
    for library in $(ldd "$1" | grep --only-matching '/[^ ]*'); do
        add_files "$library"
    done
}

add_programs() {
    for path in "$@"; do
        add_files "$path"
        add_libraries_of "$path"
    done
}

# Takes the end of the image's name, and options for `docker import`.
finish_image() {
    tar --create --owner=0 --group=0 --directory="$root" . | docker import "${@:2}" - "$prefix$1"
    rm -rf "$root"
}

begin_image
# The image for building has a fake cargo, which copies PROGRAM instead of compiling.
add_programs /bin/{sh,cp,mkdir}
install "$program" "$root/finished-program"
install /dev/stdin "$root/bin/cargo" <<'END'
#!/bin/sh -e
if [ "$1" = run ]; then
    test -f xtask/Cargo.toml
    echo "stand-in for the notices"
    exit
fi
echo "stand-in for cargo: copying a finished program"
test "$1" = build
test -f Cargo.lock
test -f host/cli/Cargo.toml
case "$*" in
    *"--profile fast"*) folder=target/fast ;;
    *) folder=target/debug ;;
esac
mkdir -p $folder
cp /finished-program $folder/pumphouse
END
finish_image build

begin_image
add_libraries_of "$program"
add_files /etc/ssl/certs/ca-certificates.crt
finish_image runtime

# The test also uses this image's shell, to fill volumes and to look at processes.
begin_image
add_programs /bin/{sh,chgrp,chmod,cp,grep} "$postgres"/bin/{initdb,pg_isready,postgres,psql}
add_files "$postgres"/lib/{dict_snowball,plpgsql}.so "${postgres/lib/share}" /usr/share/zoneinfo/UTC
echo 'postgres:x:999:999::/tmp:/bin/sh' > "$root/etc/passwd"
install -d --mode=1777 "$root/var/run/postgresql"
install /dev/stdin "$root/bin/start" <<'END'
#!/bin/sh -e
export PGDATA=/tmp/data
echo "$POSTGRES_PASSWORD" > /tmp/password
initdb --no-sync --encoding=UTF8 --auth=trust --username="$POSTGRES_USER" --pwfile=/tmp/password
echo 'host all all all scram-sha-256' >> $PGDATA/pg_hba.conf
echo "CREATE DATABASE $POSTGRES_DB" | postgres --single postgres
exec postgres -c 'listen_addresses=*' -c jit=off
END
finish_image postgres --change 'USER 999' --change "ENV PATH=/bin:$postgres/bin" --change 'CMD ["start"]'
