// PostgreSQL of the machine's Debian package as an image: its programs, what they
// link to, and a shell.
import {
  chmodSync,
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  realpathSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import type { Need } from "../../../src/testing/needs.ts";
import { ok, type TestCluster } from "./cluster.ts";

export const POSTGRES = "kubun.test/postgres:local";
/** Of the image's user `postgres`. */
export const POSTGRES_USER = 999;

const versions = existsSync("/usr/lib/postgresql") ? readdirSync("/usr/lib/postgresql").sort() : [];
const home = `/usr/lib/postgresql/${versions.at(-1)}`;

export const postgres: readonly Need[] = [join(home, "bin/initdb"), "busybox"];

const START = `#!/bin/sh
# The first pod has the database; the others begin with a copy of it and follow.
set -e
if [ ! -e $PGDATA/ready ]; then
  rm -rf $PGDATA
  if [ "\${HOSTNAME##*-}" = 0 ]; then
    initdb --username=postgres --auth=trust --no-locale --encoding=UTF8 --no-sync >/dev/null
    echo "host all all all trust" >> $PGDATA/pg_hba.conf
    echo "host replication all all trust" >> $PGDATA/pg_hba.conf
  else
    until pg_basebackup --host=$PRIMARY --username=postgres --pgdata=$PGDATA --write-recovery-conf --checkpoint=fast --no-sync; do
      rm -rf $PGDATA
      sleep 0.2
    done
  fi
  sync
  touch $PGDATA/ready
fi
# Who is given a volume may have opened it to the group, which the server refuses.
chmod 700 $PGDATA
# Followers read on from where their copy ends: what was written since has to be kept.
exec postgres -c wal_keep_size=256MB -c listen_addresses='*' -c unix_socket_directories=/tmp -c wal_level=replica -c max_wal_senders=10
`;

/** An entrypoint for one server without followers. */
export const SINGLE_SERVER = `#!/bin/sh
set -e
if [ ! -e $PGDATA ]; then
  initdb --username=postgres --auth=trust --no-locale --no-sync --wal-segsize=1 >/dev/null
  echo "host all all all trust" >>$PGDATA/pg_hba.conf
fi
exec postgres -c listen_addresses='*' -c unix_socket_directories=/tmp
`;

/** Each of pgbench's transactions adds the same amount to all four. */
export const SUMS = `select (select sum(abalance) from pgbench_accounts), (select sum(bbalance) from pgbench_branches),
  (select sum(tbalance) from pgbench_tellers), (select sum(delta) from pgbench_history),
  (select count(*) from pgbench_history)`;

/** Writes an image's files with `start` as its entrypoint. Returns its Dockerfile's text. */
export async function writePostgresRoot(root: string, start: string): Promise<string> {
  const copy = (path: string, to = path) => {
    mkdirSync(join(root, dirname(to)), { recursive: true });
    cpSync(realpathSync(path), join(root, to), { recursive: true, dereference: true });
  };
  const programs = ["initdb", "postgres", "pg_basebackup", "pg_isready", "psql"].map((name) =>
    join(home, "bin", name),
  );
  const modules = ["plpgsql", "dict_snowball", "libpqwalreceiver"].map((name) =>
    join(home, "lib", `${name}.so`),
  );
  const linked = await ok(["ldd", ...programs, ...modules]);
  const libraries = new Set(
    Array.from(linked.matchAll(/(?:=> |^\s+)(\/\S+) \(0x/gm), ([, path]) => path!),
  );
  for (const path of [
    ...programs,
    ...modules,
    ...libraries,
    "/usr/share/zoneinfo/Etc",
    "/usr/share/zoneinfo/UTC",
  ])
    copy(path);
  copy(`/usr/share/postgresql/${versions.at(-1)}`);
  copy(Bun.which("busybox")!, "/bin/busybox");
  for (const applet of ["sh", "sleep", "rm", "touch", "sync", "tail", "cat", "echo", "chmod"])
    symlinkSync("busybox", join(root, "bin", applet));
  for (const name of ["etc", "tmp"]) mkdirSync(join(root, name), { recursive: true });
  chmodSync(join(root, "tmp"), 0o1777);
  writeFileSync(
    join(root, "etc/passwd"),
    `root:x:0:0::/:/bin/sh\npostgres:x:${POSTGRES_USER}:${POSTGRES_USER}::/tmp:/bin/sh\n`,
  );
  writeFileSync(join(root, "etc/group"), `root:x:0:\npostgres:x:${POSTGRES_USER}:\n`);
  writeFileSync(join(root, "bin/start"), start, { mode: 0o755 });
  // The machine's ld.so.conf may name directories that the loader does not search by itself.
  const libraryPath = [...new Set(libraries.values().map((path) => dirname(path)))].join(":");
  return `FROM scratch\nCOPY . /\nENV PATH=/bin:${home}/bin LD_LIBRARY_PATH=${libraryPath}\nENTRYPOINT ["start"]\n`;
}

/** Builds it into the cluster's runtime. */
export async function buildPostgres(cluster: TestCluster): Promise<void> {
  const root = join(cluster.dir, "postgres");
  const dockerfile = join(cluster.dir, "postgres.dockerfile");
  writeFileSync(dockerfile, await writePostgresRoot(root, START));
  const built = await cluster.kubun([
    "image",
    "build",
    root,
    "-f",
    dockerfile,
    "-t",
    POSTGRES,
    `--data-dir=${cluster.dataDir}`,
  ]);
  if (built.code !== 0)
    throw new Error(`image build: exit code ${built.code}\n${built.stdout}${built.stderr}`);
}
