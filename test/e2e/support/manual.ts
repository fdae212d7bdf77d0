// Runs the commands of README.md and docs/ as a reader does: as a user with sudo, in a directory
// that looks like a clone, in the order of the page, in one shell. scripts/docs/doc-blocks.ts describes
// the comment before each block.
import { expect } from "bun:test";
import {
  chmodSync,
  cpSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { type Block, firstLineNotPrinted, installBlock } from "../../../scripts/docs/doc-blocks.ts";
import { condaDirectory } from "./conda-forge.ts";
import { addUser, UID, userCommand } from "./ordinary-user.ts";
import { OwnMachine } from "./own-machine.ts";
import { ADD_USER, asUser } from "./sudo-user.ts";
import { helm, root } from "./tools.ts";
import { SUDO_KEEPS_TUNING, tuningAssignments } from "./tuning.ts";

/** Where the machine has the checkout, whose own path may be closed to other users. */
export const CHECKOUT = "/run/checkout";

/** A directory with the contents of a clone, which commands may change. */
class Clone implements Disposable {
  // Pages have files in /tmp, which each machine gets one of its own for.
  readonly dir = mkdtempSync("/var/tmp/kubun-docs-");
  constructor() {
    chmodSync(this.dir, 0o755);
    // Programs are built in examples/.
    const own = [".git", ".kubun", ".kubun-local", "default.etcd", ".cache", "dist", "examples"];
    for (const name of readdirSync(root))
      if (!own.includes(name)) symlinkSync(join(CHECKOUT, name), join(this.dir, name));
    cpSync(join(root, "examples"), join(this.dir, "examples"), { recursive: true });
  }
  [Symbol.dispose](): void {
    rmSync(this.dir, { recursive: true, force: true });
  }
}

/**
 * Makes $1 this machine's /var/lib/kubun, where named clusters are. The mount point must be the
 * machine's own too: when another test removes the shared directory, the kernel unmounts it
 * everywhere.
 */
const OWN_STATE = `mkdir -p "$1" /run/lib/kubun
for dir in /var/lib/*/; do
  [ "$dir" = /var/lib/kubun/ ] || { mkdir "/run/\${dir#/var/}" && mount --rbind "$dir" "/run/\${dir#/var/}"; }
done
mount --bind "$1" /run/lib/kubun
mount --rbind /run/lib /var/lib`;

/** The checkout, $1, may lie below /tmp itself. $2 is Helm. */
const OWN_TMP = `mkdir ${CHECKOUT} /run/tools
mount --rbind "$1" ${CHECKOUT}
touch /run/tools/helm
mount --bind "$2" /run/tools/helm
mount -t tmpfs tmpfs /tmp
[ -d "$1" ] || { mkdir -p "$1" && mount --rbind ${CHECKOUT} "$1"; }`;

/** The README links kubun into this directory. The link, and hiding a developer's, stay in /run. */
const OWN_LOCAL_BIN = `mkdir /run/local-bin /run/local-bin-work
mount -t overlay overlay -o lowerdir=/usr/local/bin,upperdir=/run/local-bin,workdir=/run/local-bin-work /usr/local/bin
rm -f /usr/local/bin/kubun`;

/** For the machine's own /etc. Tests that follow the README at the same time share dpkg's lock. */
const APT_WAITS = `[ ! -d /etc/apt ] || echo 'DPkg::Lock::Timeout "120";' >/etc/apt/apt.conf.d/wait`;

async function furnish(machine: OwnMachine, clone: Clone): Promise<void> {
  await machine.ok(["sh", "-ec", OWN_TMP, "sh", root, helm()]);
  await machine.ok(["sh", "-ec", OWN_STATE, "sh", join(clone.dir, "state")]);
  await machine.ok(["sh", "-ec", OWN_LOCAL_BIN]);
  await machine.ok([
    "sh",
    "-ec",
    `hostname vm\n${ADD_USER}\n${SUDO_KEEPS_TUNING}\n${APT_WAITS}\nchown -R jo: "$1/examples"; chown jo: "$1"`,
    "sh",
    clone.dir,
  ]);
}

/** Prepares the machine for a reader, and returns the command that runs a shell as that reader. */
type LogIn = (machine: OwnMachine, clone: Clone, shell: string[]) => Promise<string[]>;

const path = `${process.env.PATH}:/run/tools:${condaDirectory("tilt")}/bin`;

const withSudo: LogIn = async (machine, clone, shell) => {
  await furnish(machine, clone);
  return asUser(path, shell);
};

const asRoot: LogIn = async (machine, clone, shell) => {
  await furnish(machine, clone);
  return ["env", "-i", `HOME=${clone.dir}`, `PATH=${path}`, ...shell];
};

const rootless: LogIn = async (machine, clone, shell) => {
  const dir = join(clone.dir, "machine");
  const sh = (script: string) => machine.ok(["sh", "-ec", `mkdir -p ${dir}; cd ${dir}; ${script}`]);
  const home = await addUser({ dir, sh });
  // A rootless cluster has a /run of its own, so the program cannot be there.
  await sh(`mount --rbind "${root}" /mnt; ln -s /mnt ${CHECKOUT}`);
  await sh(`hostname vm; chown -R ${UID} ../examples; chown ${UID} ..`);
  return [...userCommand(home, 'unset KUBECONFIG TMPDIR; exec "$@"'), "sh", ...shell];
};

/** Seconds for which a long-running command must keep running. */
const STAYS = 3;

const headingOf = ({ page, line }: Block): string => `== ${page}:${line}`;

/** What a shell does for a block. */
function scriptOf(block: Block): string {
  const { text, first = "", check = "", stays } = block;
  // With jobs of their own, so that all of it ends; one that has ended by itself can't be.
  const staying = `set -m; (set -e\n${text}) & set +m\nsleep ${STAYS}; sudo sh -c "kill -TERM -$!"; wait $! || true
    while sudo sh -c "kill -0 -$!" 2>/dev/null; do sleep 0.1; done`;
  return [`echo; echo "${headingOf(block)}"`, first, stays ? staying : text, check].join("\n");
}

/**
 * Runs blocks one after another, and compares their output. Throws with what they printed since the
 * last one began.
 */
async function follow(
  wanted: readonly Block[],
  clone: Clone,
  machine: OwnMachine,
  logIn: LogIn = wanted.some((block) => block.asRoot) ? asRoot : withSudo,
): Promise<void> {
  const script = join(clone.dir, "script.sh");
  // What a page leaves running would hold a pipe open.
  const said = join(clone.dir, "said");
  const begin = [
    `cd "${clone.dir}"`,
    // The README's alternative for a reader without sudo. It also supplies the command bun.
    "PATH=$PATH:$PWD/bin",
    ...(logIn === rootless ? [] : [scriptOf(installBlock)]),
    ...tuningAssignments.map((assignment) => `export ${assignment}`),
    // A store that was started in the line before may not be there yet.
    `etcdctl() { for attempt in $(seq 20); do command etcdctl "$@" && return; sleep 0.2; done; return 1; }`,
  ];
  writeFileSync(script, [...begin, ...wanted.map(scriptOf)].join("\n"));
  const shell = ["bash", "-e", "-o", "pipefail", "-c", `. "${script}" >"${said}" 2>&1`];
  const command = await logIn(machine, clone, shell);
  const { code } = await machine.run(command, { timeout: 840_000 });
  const output = readFileSync(said, "utf8");
  if (code !== 0)
    throw new Error(`exit code ${code} in ${output.slice(output.lastIndexOf("\n== ") + 1)}`);

  const notPrinted = wanted.flatMap((block) => {
    const printed = output.split(`\n${headingOf(block)}\n`)[1]!.split("\n== ")[0]!;
    const line = firstLineNotPrinted(block.shown ?? "", printed);
    return line ? [`${headingOf(block)} shows "${line}", but printed:\n${printed}`] : [];
  });
  expect(notPrinted).toEqual([]);
}

/** Runs the blocks for the cluster that the README starts. */
export async function followOnCluster(
  blocks: readonly Block[],
  prepared?: OwnMachine,
): Promise<void> {
  using clone = new Clone();
  await using booted = prepared ? undefined : await OwnMachine.boot();
  const machine = prepared ?? booted!;
  const wanted = blocks.filter(({ test }) => test === "cluster");
  // The README ends with the command that stops the cluster.
  const last = wanted.findLast(({ page }) => page === "README.md")!;
  try {
    await follow([...wanted.filter((block) => block !== last), last], clone, machine);
    const said = readFileSync(join(clone.dir, "said"), "utf8");
    expect(said).toContain("Hello from hello-");
    expect(said).toContain("stopped; the data stays in");
  } finally {
    // Without the mount, this would find a developer's own cluster of that name.
    if (existsSync(join(clone.dir, "state/clusters/dev")))
      await machine.run(
        asUser(process.env.PATH!, [
          "sudo",
          `${CHECKOUT}/bin/kubun`,
          "down",
          "--name=dev",
          "--purge",
        ]),
      );
  }
}

/** Runs the blocks of a page that need no cluster. */
export async function followAlone(blocks: readonly Block[]): Promise<void> {
  using clone = new Clone();
  await using machine = await OwnMachine.boot();
  await follow(
    blocks.filter(({ test }) => test === "alone"),
    clone,
    machine,
  );
}

/** Runs blocks as a user without sudo, on a machine that is prepared for rootless clusters. */
export async function followRootless(blocks: readonly Block[]): Promise<void> {
  using clone = new Clone();
  await using machine = await OwnMachine.boot();
  await follow(blocks, clone, machine, rootless);
}
