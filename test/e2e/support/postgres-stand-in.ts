// `bun postgres-stand-in.ts DIR` writes the build context of an image that takes the place of Docker
// Hub's postgres: Debian's server, with that image's POSTGRES_PASSWORD and volume.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { POSTGRES_USER, writePostgresRoot } from "./postgres.ts";

const START = `#!/bin/sh
set -e
export PGDATA=/var/lib/postgresql/data/cluster
if [ ! -e $PGDATA/PG_VERSION ]; then
  echo "\${POSTGRES_PASSWORD:?}" >/tmp/password
  initdb --pwfile=/tmp/password --auth=scram-sha-256 --no-locale --encoding=UTF8 --no-sync
  echo "host all all all scram-sha-256" >>$PGDATA/pg_hba.conf
fi
exec postgres -c listen_addresses='*' -c unix_socket_directories=/tmp
`;

const dir = process.argv[2]!;
const dockerfile = await writePostgresRoot(dir, START);
writeFileSync(join(dir, "Dockerfile"), `${dockerfile}USER ${POSTGRES_USER}\n`);
