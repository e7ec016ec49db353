# Usage: run.sh INSTALLATION PORT
set -eu

port=$2
set -- "$1/server/bin/mysqld" --no-defaults --user="$(id -un)" --datadir="$PWD/data" \
  --skip-log-bin --performance-schema=OFF --innodb-redo-log-capacity=8M

if [ ! -d data ]; then
  cat >setup.sql <<SQL
CREATE DATABASE test;
CREATE USER test IDENTIFIED BY 'test';
GRANT ALL ON test.* TO test;
SQL
  "$@" --initialize --init-file="$PWD/setup.sql"
fi

# The socket's path is relative, because it must be short.
exec "$@" --bind-address=127.0.0.1 --port="$port" --socket=mysql.sock --mysqlx=OFF \
  --ssl-ca="$PWD/ca.pem" --ssl-cert="$PWD/localhost.pem" --ssl-key="$PWD/localhost.key"
