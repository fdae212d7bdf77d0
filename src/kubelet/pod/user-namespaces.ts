// Allocates a separate range of host IDs to each pod with `hostUsers: false` (KEP-127).
import { randomInt } from "node:crypto";
import { existsSync, mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import type { MessageInitShape } from "@bufbuild/protobuf";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { readJson, writeAtomic } from "../../platform/files.ts";
import { NamespaceMode, type UserNamespaceSchema } from "../../rpc/gen/cri/runtime_pb.ts";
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

/**
 * IDs per pod, and the bounds of the range index. Ranges are random, because other kubelets may
 * share the machine.
 */
const IDS_PER_POD = 65_536;
const MIN_RANGE_INDEX = 16;
const MAX_RANGE_INDEX = 32_768;

export class UserNamespaceManager {
  readonly #rootDir: string;

  constructor(rootDir: string) {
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
    const taken = new Set(
      others.flatMap((other) => this.#readRecord(other)?.uidMappings.map((m) => m.hostId) ?? []),
    );
    let hostId: number;
    do hostId = randomInt(MIN_RANGE_INDEX, MAX_RANGE_INDEX) * IDS_PER_POD;
    while (taken.has(hostId));
    const mappings = [{ hostId, containerId: 0, length: IDS_PER_POD }];
    const record = { uidMappings: mappings, gidMappings: mappings };
    mkdirSync(podDir(this.#rootDir, uid), { recursive: true, mode: 0o750 });
    writeAtomic(this.#file(uid), JSON.stringify(record));
    return record;
  }
}
