#!/bin/sh
# Starts the program that npm has installed for this platform. `exec` replaces this shell, so that no wrapper has to
# forward signals, and the program gets each one exactly once.
program=$(node -e '
  const platform = `${process.platform}-${process.arch}`;
  const paths = [path.dirname(fs.realpathSync(process.argv[1]))];
  try {
    console.log(require.resolve(`pumphouse-${platform}/bin/pumphouse`, { paths }));
  } catch {
    console.error(`error: the program for ${platform} is missing; allow optional dependencies, or install the file pumphouse-*-${platform}.tgz`);
    process.exit(1);
  }
' "$0") || exit
exec "$program" "$@"
