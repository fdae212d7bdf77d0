// Shared code for volumes that project API objects as files.
import { chmod, chown, mkdir } from "node:fs/promises";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { isNotFound } from "../../api/status.ts";
import { type Payload, writeAtomically } from "./atomic-writer.ts";
import { ensureTmpfs, memorySize } from "./empty-dir.ts";
import {
  MissingSourceError,
  type MountPlugin,
  VolumeError,
  type VolumeHost,
  type VolumeSource,
  type VolumeType,
} from "./plugin.ts";

export const DEFAULT_MODE = 0o644;

export interface RenderInput {
  pod: coreV1.Pod;
  /** The volume's name. */
  name: string;
  host: VolumeHost;
  /** The default file mode. */
  mode: number;
  /** The default file owner. */
  user?: number | undefined;
}

/** How one kind of volume makes its files. */
export interface ProjectionPluginOptions<T extends VolumeType> {
  type: T;
  dirName: string;
  /** Whether the volume needs a tmpfs, so that its files never reach a disk. */
  inMemory: boolean;
  files(source: VolumeSource<T>, input: RenderInput): Promise<Payload>;
}

export function projectionPlugin<T extends "configMap" | "secret" | "downwardAPI" | "projected">(
  kind: ProjectionPluginOptions<T>,
): MountPlugin<T> {
  return {
    type: kind.type,
    dirName: kind.dirName,
    isProjected: true,
    async setUp(source, { pod, name, path, host, signal }) {
      const payload = await kind.files(source, {
        pod,
        name,
        host,
        mode: source.defaultMode ?? DEFAULT_MODE,
        user: source.defaultUser,
      });
      signal?.throwIfAborted();
      const fsGroup = pod.spec.securityContext?.fsGroup;
      // The modes are those of an emptyDir, which upstream wraps. Containers mount it read-only.
      const mode = fsGroup === undefined ? 0o777 : 0o2777;
      if (kind.inMemory)
        await ensureTmpfs(path, {
          mode: mode | 0o1000,
          group: fsGroup,
          size: memorySize(pod, {}, host.allocatable().memory),
        });
      else {
        await mkdir(path, { recursive: true });
        if (fsGroup !== undefined) await chown(path, 0, fsGroup);
        // Override the umask, because containers may run as any user.
        await chmod(path, mode);
      }
      await writeAtomically(path, payload, fsGroup === undefined ? {} : { fsGroup });
    },
  };
}

/** A reference to keys of a ConfigMap or Secret. */
export interface KeyProjection {
  name?: string;
  items?: coreV1.KeyToPath[];
  optional?: boolean;
}

/** Returns the referenced object, or undefined if it is missing and optional. */
export async function getReferenced<T>(
  ref: KeyProjection,
  what: string,
  get: (name: string) => Promise<T>,
): Promise<T | undefined> {
  try {
    if (ref.name) return await get(ref.name);
  } catch (error) {
    if (!isNotFound(error)) throw error;
  }
  if (ref.optional) return undefined;
  throw new MissingSourceError(`${what} ${JSON.stringify(ref.name)} not found`);
}

/** Returns files for all entries, or for the selected ones. */
export function makePayload(
  entries: ReadonlyMap<string, Buffer>,
  { items, optional }: KeyProjection,
  { mode, user }: RenderInput,
  what: string,
): Payload {
  if (!items?.length)
    return new Map(Array.from(entries, ([key, data]) => [key, { data, mode, uid: user }]));
  const payload: Payload = new Map();
  for (const item of items) {
    const data = entries.get(item.key);
    if (data) payload.set(item.path, { data, mode: item.mode ?? mode, uid: item.user ?? user });
    else if (!optional) throw new VolumeError(`references non-existent ${what} key: ${item.key}`);
  }
  return payload;
}
