// User namespaces and ID-mapped mounts (user_namespaces(7), mount_setattr(2)).
import { closeSync, mkdirSync, openSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { checkSyscall, closeDescriptor, cstring, libc, ptr } from "../ffi.ts";
import { spawnPiped } from "../runtime/spawn.ts";
import { bindMount, cloneMount } from "./mount.ts";
import { type NamespaceKind, removeNamespace } from "./netns.ts";
import { checkSysctls, sysctlFile } from "./sysctl.ts";

/** The range of host UIDs and GIDs that appear as 0 to `length - 1` inside a user namespace. */
export interface IdRange {
  hostId: number;
  length: number;
}

type Pins = Partial<Record<NamespaceKind, string>> & { user: string };

/**
 * A child holds the namespaces until they are pinned, because a multithreaded process cannot create
 * a user namespace.
 */
const HOLDER_SCRIPT = "echo $$; read _";

/**
 * Creates a user namespace and the other namespaces in `pins`, which it owns. Pins each namespace
 * to a new file.
 */
export async function createUserNamespace({ hostId, length }: IdRange, pins: Pins): Promise<void> {
  const kinds = Object.keys(pins) as (keyof Pins)[];
  const child = spawnPiped(
    ["unshare", ...kinds.map((kind) => `--${kind}`), "sh", "-c", HOLDER_SCRIPT],
    { stdin: true },
  );
  const created: string[] = [];
  try {
    const pid = await firstLine(child.stdout);
    if (!/^\d+$/.test(pid))
      throw new Error(`no user namespace: ${(await new Response(child.stderr).text()).trim()}`);
    for (const ids of ["uid_map", "gid_map"])
      writeFileSync(`/proc/${pid}/${ids}`, `0 ${hostId} ${length}\n`);
    for (const kind of kinds) {
      const pin = pins[kind]!;
      mkdirSync(dirname(pin), { recursive: true });
      writeFileSync(pin, "");
      created.push(pin);
      bindMount(`/proc/${pid}/ns/${kind}`, pin);
    }
  } catch (error) {
    for (const pin of created) removeNamespace(pin);
    throw error;
  } finally {
    child.kill("SIGKILL");
    await child.exited;
  }
}

/**
 * Sets a `user.*` sysctl in a pinned namespace. A child writes it, because a multithreaded process
 * cannot enter a user namespace.
 */
export async function setUserSysctl(
  userNamespace: string,
  name: string,
  value: string,
): Promise<void> {
  checkSysctls([name], new Set(["user"]));
  const child = spawnPiped([
    "nsenter",
    `--user=${userNamespace}`,
    "sh",
    "-c",
    'printf %s "$1" > "$2"',
    "sh",
    value,
    sysctlFile(name),
  ]);
  const reason = (await new Response(child.stderr).text()).trim();
  if ((await child.exited) !== 0)
    throw new Error(
      `can't set sysctl ${JSON.stringify(name)} to ${JSON.stringify(value)}: ${reason}`,
    );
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

/** These numbers are the same on all architectures (asm-generic/unistd.h). */
const SYS_MOVE_MOUNT = 429;
const SYS_MOUNT_SETATTR = 442;
const AT_FDCWD = -100;
const AT_EMPTY_PATH = 0x1000;
const MOVE_MOUNT_F_EMPTY_PATH = 4;
const MOUNT_ATTR_IDMAP = 0x0010_0000n;

/**
 * Creates an ID-mapped bind mount, in which files of the host's UID 0 belong to the namespace's UID
 * 0, and so on. Submounts are included but not mapped. Throws SystemError EINVAL if the file system
 * lacks support.
 */
export function mountIdMapped(source: string, target: string, userNamespace: string): void {
  const to = cstring(target);
  const emptyPath = cstring("");
  const { syscall } = libc();
  const tree = cloneMount(source, { recursive: true });
  const userNsFd = openSync(userNamespace, "r");
  try {
    // struct mount_attr: attr_set, attr_clr, propagation and userns_fd, of 8 bytes each.
    const attributes = Buffer.alloc(32);
    attributes.writeBigUInt64LE(MOUNT_ATTR_IDMAP, 0);
    attributes.writeBigUInt64LE(BigInt(userNsFd), 24);
    const set = syscall(
      SYS_MOUNT_SETATTR,
      tree,
      ptr(emptyPath),
      AT_EMPTY_PATH,
      ptr(attributes),
      attributes.length,
    );
    checkSyscall(Number(set), `map the users of ${source}`);
    checkSyscall(
      Number(
        syscall(SYS_MOVE_MOUNT, tree, ptr(emptyPath), AT_FDCWD, ptr(to), MOVE_MOUNT_F_EMPTY_PATH),
      ),
      `move_mount to ${target}`,
    );
  } finally {
    closeSync(userNsFd);
    closeDescriptor(tree);
  }
}
