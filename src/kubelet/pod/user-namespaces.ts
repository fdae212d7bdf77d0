// Allocates a separate range of host IDs to each pod with `hostUsers: false` (KEP-127).
import { randomInt } from "node:crypto";
import { existsSync, mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import type { MessageInitShape } from "@bufbuild/protobuf";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { readJson, writeAtomic } from "../../platform/files.ts";
import { NamespaceMode, type UserNamespaceSchema } from "../../rpc/gen/cri/runtime_pb.ts";
import { ID_BLOCK } from "../model/defaults.ts";
import { podDir } from "../volumes/manager.ts";

export type UserNamespace = MessageInitShape<typeof UserNamespaceSchema>;

interface Mapping {
  hostId: number;
  containerId: number;
  length: number;
}

/** The format of the `userns` file in a pod's directory, the same as upstream's. */
interface UsernsRecord {
  uidMappings: Mapping[];
  gidMappings: Mapping[];
}

/** The host IDs that pods get. Ranges are random, because other kubelets may share the machine. */
const FIRST_ID = 16 * ID_BLOCK;
const END_ID = 32_768 * ID_BLOCK;

/** Returns the first ID of a random range that no pod has. Throws if there is none. */
function freeRange(taken: readonly Mapping[], length: number): number {
  const count = Math.floor((END_ID - FIRST_ID) / length);
  const offset = count > 0 ? randomInt(count) : 0;
  for (let i = 0; i < count; i++) {
    const first = FIRST_ID + ((offset + i) % count) * length;
    const overlaps = (other: Mapping): boolean =>
      first < other.hostId + other.length && other.hostId < first + length;
    if (!taken.some(overlaps)) return first;
  }
  throw new Error(
    `no range of ${length} IDs is left for a user namespace: lower userNamespaces.idsPerPod`,
  );
}

export class UserNamespaceManager {
  readonly #rootDir: string;

  readonly #idsPerPod: number;

  constructor(rootDir: string, idsPerPod = ID_BLOCK) {
    this.#idsPerPod = idsPerPod;
    this.#rootDir = rootDir;
  }

  /**
   * Returns the pod's ID mappings, which last as long as its directory; undefined if it uses host
   * users.
   */
  getOrCreateMappings(pod: coreV1.Pod): UserNamespace | undefined {
    if (pod.spec.hostUsers !== false) return undefined;
    const uid = pod.metadata.uid!;
    const { uidMappings: uids, gidMappings: gids } = this.#readRecord(uid) ?? this.#allocate(uid);
    return { mode: NamespaceMode.POD, uids, gids };
  }

  #file(uid: string): string {
    return join(podDir(this.#rootDir, uid), "userns");
  }

  #readRecord(uid: string): UsernsRecord | undefined {
    return readJson<UsernsRecord>(this.#file(uid));
  }

  #allocate(uid: string): UsernsRecord {
    const pods = join(this.#rootDir, "pods");
    const others = existsSync(pods) ? readdirSync(pods) : [];
    const taken = others.flatMap((other) => this.#readRecord(other)?.uidMappings ?? []);
    const length = this.#idsPerPod;
    const mappings = [{ hostId: freeRange(taken, length), containerId: 0, length }];
    const record = { uidMappings: mappings, gidMappings: mappings };
    mkdirSync(podDir(this.#rootDir, uid), { recursive: true, mode: 0o750 });
    writeAtomic(this.#file(uid), JSON.stringify(record));
    return record;
  }
}
