// Runs the commands of README.md and docs/ as a reader does: in a directory that looks like a clone, in the order of
// the page, in one shell. scripts/doc-blocks.ts describes the comment before each block.
import { expect, test } from "bun:test";
import { cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { type Block, blocksOf, pages } from "../../scripts/doc-blocks.ts";
import { run } from "./support/cluster.ts";
import { OwnMachine } from "./support/own-machine.ts";
import { helm, root } from "./support/tools.ts";

const blocks = pages.flatMap((page) => blocksOf(page));

/** A directory with the contents of a clone, which commands may change. */
class Clone implements Disposable {
  // Pages have files in /tmp, which each machine gets one of its own for.
  readonly dir = mkdtempSync("/var/tmp/kubun-docs-");
  constructor() {
    const own = [".git", ".kubun", ".cache", "dist"];
    for (const name of readdirSync(root)) if (!own.includes(name)) symlinkSync(join(root, name), join(this.dir, name));
    // Programs are built there.
    rmSync(join(this.dir, "examples"));
    cpSync(join(root, "examples"), join(this.dir, "examples"), { recursive: true });
  }
  [Symbol.dispose](): void {
    rmSync(this.dir, { recursive: true, force: true });
  }
}

/** Seconds for which a long-running command must keep running. */
const STAYS = 3;

/** What a shell does for a block. */
const scriptOf = ({ page, line, text, first = "", check = "", stays }: Block) =>
  [
    `echo "== ${page}:${line}"`,
    first,
    // With jobs of their own, so that all of it ends; one that has ended by itself can't be.
    stays ? `set -m; (set -e\n${text}) & set +m\nsleep ${STAYS}; kill -- -$!; wait $! || true` : text,
    check,
  ].join("\n");

/**
 * Makes $1 this machine's /var/lib/kubun, where named clusters are. The mount point must be the machine's own too:
 * when another test removes the shared directory, the kernel unmounts it everywhere.
 */
const OWN_STATE = `mkdir -p "$1" /run/lib/kubun
for dir in /var/lib/*/; do
  [ "$dir" = /var/lib/kubun/ ] || { mkdir "/run/\${dir#/var/}" && mount --rbind "$dir" "/run/\${dir#/var/}"; }
done
mount --bind "$1" /run/lib/kubun
mount --rbind /run/lib /var/lib`;

/** Runs blocks one after another; throws with what they printed since the last one began. */
async function follow(wanted: readonly Block[], clone: Clone, machine: OwnMachine): Promise<string> {
  const script = join(clone.dir, "script.sh");
  // What a page leaves running would hold a pipe open.
  const said = join(clone.dir, "said");
  const begin = [
    "trap 'kill $(jobs -p) 2>/dev/null || true' EXIT",
    `PATH=$PATH:"$PWD/bin":${dirname(helm())}`,
    "export HOME=$PWD/home; unset KUBUN_HOME KUBECONFIG",
    // A store that was started in the line before may not be there yet.
    `etcdctl() { for attempt in $(seq 20); do command etcdctl "$@" && return; sleep 0.2; done; return 1; }`,
    // The test is root already, and the real sudo would reset PATH and HOME.
    'sudo() { "$@"; }',
    "mkdir -p home",
    "hostname vm",
  ];
  writeFileSync(script, [...begin, ...wanted.map(scriptOf)].join("\n"));
  const shell = ["env", "-C", clone.dir, `TMPDIR=${clone.dir}`, "bash", "-e", "-o", "pipefail", "-c", `. "${script}" >"${said}" 2>&1`];
  // The checkout may lie below /tmp itself.
  const ownTmp = 'cd "$1" && mount -t tmpfs tmpfs /tmp && { [ -d "$1" ] || { mkdir -p "$1" && mount --no-canonicalize --rbind . "$1"; }; }';
  await machine.ok(["sh", "-c", ownTmp, "sh", root]);
  await machine.ok(["sh", "-ec", OWN_STATE, "sh", join(clone.dir, "state")]);
  const { code } = await run(shell, { machine, timeout: 840_000 });
  const stdout = readFileSync(said, "utf8");
  if (code !== 0) throw new Error(`exit code ${code} in ${stdout.slice(stdout.lastIndexOf("\n== ") + 1)}`);
  return stdout;
}

test("the commands of the README and the manual give the cluster that they describe", async () => {
  using clone = new Clone();
  await using machine = await OwnMachine.boot();
  const wanted = blocks.filter(({ test }) => test === "cluster");
  // The README ends with the command that stops the cluster.
  const last = wanted.findLast(({ page }) => page === "README.md")!;
  try {
    const said = await follow([...wanted.filter((block) => block !== last), last], clone, machine);
    expect(said).toContain("Hello from hello-");
    expect(said).toContain("stopped; the data stays in");
  } finally {
    // Without the mount, this would find a developer's own cluster of that name.
    if (existsSync(join(clone.dir, "state/clusters/dev")))
      await run(["env", "-C", clone.dir, "-u", "KUBUN_HOME", `HOME=${clone.dir}/home`, "bin/kubun", "down", "--name=dev", "--purge"], {
        machine,
      });
  }
}, 900_000);

for (const page of new Set(blocks.flatMap(({ test, page }) => (test === "alone" ? [page] : []))))
  test(`${page} says what works without a cluster`, async () => {
    using clone = new Clone();
    await using machine = await OwnMachine.boot();
    await follow(
      blocks.filter((block) => block.page === page && block.test === "alone"),
      clone,
      machine,
    );
  }, 600_000);
