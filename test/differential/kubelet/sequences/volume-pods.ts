// Pods that only hold their volumes, for the sequences of volumes.
import { setTimeout as sleep } from "node:timers/promises";
import type * as core from "../../../../src/api/gen/core/v1.ts";
import { isReady } from "../../../../src/api/rules/conditions.ts";
import { coreEvents, pods } from "../../../../src/client/resources.ts";
import type { ApiTransport } from "../../../../src/client/transport.ts";
import { IMAGE } from "../../../../src/kubelet/testing/node.ts";
import { until } from "../../../../src/testing/until.ts";

export interface Mounts {
  volumes: core.Volume[];
  fsGroup?: number | undefined;
  subPath?: string;
}

/** The pods of one kubelet. Its node and their namespace have the same name. */
export class VolumePods {
  readonly #api: ApiTransport;
  readonly namespace: string;

  constructor(api: ApiTransport, namespace: string) {
    this.#api = api;
    this.namespace = namespace;
  }

  target(name: string): typeof pods & { namespace: string; name: string } {
    return { ...pods, namespace: this.namespace, name };
  }

  async create(name: string, { volumes, fsGroup, subPath }: Mounts): Promise<void> {
    const volumeMounts: core.VolumeMount[] = volumes.map((v) => ({
      name: v.name,
      mountPath: `/v/${v.name}`,
    }));
    if (subPath) volumeMounts.push({ name: volumes[0]!.name, mountPath: "/part", subPath });
    const script = "trap exit TERM; sleep 86400 & wait";
    const spec: core.PodSpec = {
      nodeName: this.namespace,
      automountServiceAccountToken: false,
      securityContext: { fsGroup },
      containers: [{ name: "c", image: IMAGE, command: ["sh", "-c", script], volumeMounts }],
      volumes,
    };
    const metadata = { name, labels: { created: "yes" } };
    await this.#api.create({ ...pods, namespace: this.namespace }, { metadata, spec });
  }

  async start(name: string, mounts: Mounts): Promise<core.Pod> {
    await this.create(name, mounts);
    const get = (): Promise<core.Pod> => this.#api.get<core.Pod>(this.target(name));
    await until(`${this.namespace}/${name} is ready`, async () => isReady(await get()), {
      details: () => this.warnings(name),
    });
    return await get();
  }

  async stop(name: string): Promise<void> {
    await this.#api.delete(this.target(name));
    const selection = { fieldSelector: `metadata.name=${name}` };
    await until(`${this.namespace}/${name} is gone`, async () => {
      const { items } = await this.#api.list({ ...pods, namespace: this.namespace }, selection);
      return items.length === 0;
    });
  }

  /** The Warning events about the volumes of the pods whose names begin with `prefix`. */
  async warnings(prefix: string): Promise<string[]> {
    const { items } = await this.#api.list<core.Event>({
      ...coreEvents,
      namespace: this.namespace,
    });
    const texts = items
      .filter((event) => event.type === "Warning" && event.involvedObject.name?.startsWith(prefix))
      .map((event) => `${event.involvedObject.name} ${event.reason}: ${event.message}`);
    return [...new Set(texts)].map((text) => text.replaceAll(this.namespace, "NODE")).sort();
  }
}

/** Time is counted in polls, so a process that gets no CPU loses none. */
const POLL_INTERVAL = 250;
/** Polls without a change after which views that agree are final. It exceeds a quiet period. */
const EQUAL_AFTER = 14;
const DIFFERENT_AFTER = 120;

/** Returns both kubelets' views once they have stopped changing. */
export async function settled<T>(views: () => Promise<T[]>): Promise<T[]> {
  for (let quiet = 0, last = ""; ; quiet++) {
    await sleep(POLL_INTERVAL);
    const found = await views();
    if (JSON.stringify(found) !== last) quiet = 0;
    last = JSON.stringify(found);
    if (quiet >= (Bun.deepEquals(found[0], found[1]) ? EQUAL_AFTER : DIFFERENT_AFTER)) return found;
  }
}
