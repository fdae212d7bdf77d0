// User namespaces, and mounts that show files to their users as if those were
// the machine's (user_namespaces(7), mount_setattr(2)).
import { closeSync, mkdirSync, openSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { check, cstring, libc, ptr } from "../ffi.ts";
import { spawnPiped } from "../runtime/spawn.ts";
import { bindMount } from "./mount.ts";
import { type NamespaceKind, removeNamespace } from "./netns.ts";
import { checkSysctls, sysctlFile } from "./sysctl.ts";

/** The machine's ids that a namespace has as 0 and up. */
export interface IdRange {
  hostId: number;
  length: number;
}

type Pins = Partial<Record<NamespaceKind, string>> & { user: string };

/** Keeps the namespaces until it is told that they are pinned: a process with threads, as ours, can't make one of users. */
const KEEPER = "echo $$; read _";

/** Makes a namespace of users, and others that belong to it, and pins each to a file, which is created. */
export async function createUserNamespace({ hostId, length }: IdRange, pins: Pins): Promise<void> {
  const kinds = Object.keys(pins) as (keyof Pins)[];
  const child = spawnPiped(["unshare", ...kinds.map((kind) => `--${kind}`), "sh", "-c", KEEPER], { stdin: true });
  const made: string[] = [];
  try {
    const pid = await firstLine(child.stdout);
    if (!/^\d+$/.test(pid)) throw new Error(`no user namespace: ${(await new Response(child.stderr).text()).trim()}`);
    for (const ids of ["uid_map", "gid_map"]) writeFileSync(`/proc/${pid}/${ids}`, `0 ${hostId} ${length}\n`);
    for (const kind of kinds) {
      const pin = pins[kind]!;
      mkdirSync(dirname(pin), { recursive: true });
      writeFileSync(pin, "");
      made.push(pin);
      bindMount(`/proc/${pid}/ns/${kind}`, pin);
    }
  } catch (error) {
    for (const pin of made) removeNamespace(pin);
    throw error;
  } finally {
    child.kill("SIGKILL");
    await child.exited;
  }
}

/** Sets a `user.*` parameter of a pinned namespace. The kernel takes the writer's, which a process with threads can't change. */
export async function setUserSysctl(userNamespace: string, name: string, value: string): Promise<void> {
  checkSysctls([name], new Set(["user"]));
  const child = spawnPiped(["nsenter", `--user=${userNamespace}`, "sh", "-c", 'printf %s "$1" > "$2"', "sh", value, sysctlFile(name)]);
  const why = (await new Response(child.stderr).text()).trim();
  if ((await child.exited) !== 0) throw new Error(`can't set sysctl ${JSON.stringify(name)} to ${JSON.stringify(value)}: ${why}`);
}

async function firstLine(stream: ReadableStream<Uint8Array>): Promise<string> {
  const decoder = new TextDecoder();
  let text = "";
  for await (const chunk of stream) {
    text += decoder.decode(chunk, { stream: true });
    if (text.includes("\n")) break;
  }
  return text.split("\n")[0]!;
}

/** The same numbers on all machines (asm-generic/unistd.h). */
const SYS_OPEN_TREE = 428;
const SYS_MOVE_MOUNT = 429;
const SYS_MOUNT_SETATTR = 442;
const AT_FDCWD = -100;
const AT_EMPTY_PATH = 0x1000;
const AT_RECURSIVE = 0x8000;
const OPEN_TREE_CLONE = 1;
const OPEN_TREE_CLOEXEC = 0o2000000;
const MOVE_MOUNT_F_EMPTY_PATH = 4;
const MOUNT_ATTR_IDMAP = 0x0010_0000n;

/**
 * Binds a file or folder to another place, where files of the machine's user 0
 * are those of the namespace's user 0, and so on. What is mounted inside comes
 * along as it is. Throws SystemError EINVAL where the file system can't do that.
 */
export function mountForUsers(source: string, target: string, userNamespace: string): void {
  const [from, to, here] = [cstring(source), cstring(target), cstring("")];
  const { syscall } = libc();
  const clone = OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_RECURSIVE;
  const tree = check(Number(syscall(SYS_OPEN_TREE, AT_FDCWD, ptr(from), clone, null, 0)), `open_tree ${source}`);
  const users = openSync(userNamespace, "r");
  try {
    // struct mount_attr: what to set, what to clear, propagation, the namespace.
    const attributes = Buffer.alloc(32);
    attributes.writeBigUInt64LE(MOUNT_ATTR_IDMAP, 0);
    attributes.writeBigUInt64LE(BigInt(users), 24);
    const set = syscall(SYS_MOUNT_SETATTR, tree, ptr(here), AT_EMPTY_PATH, ptr(attributes), attributes.length);
    check(Number(set), `map the users of ${source}`);
    check(Number(syscall(SYS_MOVE_MOUNT, tree, ptr(here), AT_FDCWD, ptr(to), MOVE_MOUNT_F_EMPTY_PATH)), `move_mount to ${target}`);
  } finally {
    closeSync(users);
    closeSync(tree);
  }
}
