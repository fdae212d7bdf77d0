// Each scenario has pods and images of its own, and returns what it has seen.
import { existsSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type * as core from "../../../../src/api/gen/core/v1.ts";
import { isReady } from "../../../../src/api/rules/conditions.ts";
import { coreEvents, pods, secrets } from "../../../../src/client/resources.ts";
import type { ApiTransport } from "../../../../src/client/transport.ts";
import { Code, RpcError } from "../../../../src/rpc/model/types.ts";
import { until } from "../../../../src/testing/until.ts";
import type { Side } from "../kubelets.ts";
import { type Container, EXIT_CODES } from "../recording-runtime.ts";
import type { ScriptedImages } from "./image-service.ts";

interface PodOptions {
  /** Defaults to one with the pod's name. */
  image?: string;
  annotations?: Record<string, string>;
  spec?: Partial<core.PodSpec>;
}

/** One kubelet with its images. The node and the namespace have the same name. */
export class ResourceNode {
  readonly side: Side;
  readonly images: ScriptedImages;
  readonly #api: ApiTransport;
  readonly #port: number;

  constructor(api: ApiTransport, side: Side, images: ScriptedImages, port: number) {
    this.side = side;
    this.images = images;
    this.#api = api;
    this.#port = port;
    side.runtime.keepsSandboxes = false;
    side.runtime.onStart = ({ status: { logPath } }) => {
      mkdirSync(dirname(logPath), { recursive: true });
      for (const suffix of ["", ".20260101-000000.gz"]) writeFileSync(logPath + suffix, "line\n");
    };
    side.runtime.stats = (running) =>
      running.map(({ status: { id, metadata, labels } }) => {
        const timestamp = BigInt(Date.now()) * 1_000_000n;
        const value = { value: 4096n };
        return {
          attributes: { id, metadata, labels },
          cpu: { timestamp, usageCoreNanoSeconds: value },
          memory: { timestamp, workingSetBytes: value },
          writableLayer: { timestamp, fsId: { mountpoint: "/dev/shm" }, usedBytes: value },
        };
      });
  }

  create(name: string, { image, annotations, spec }: PodOptions = {}): Promise<core.Pod> {
    const pod = {
      metadata: { name, annotations },
      spec: {
        nodeName: this.side.name,
        automountServiceAccountToken: false,
        containers: [{ name: "c", image: image ?? `example.com/${name}:1` }],
        ...spec,
      },
    };
    return this.#api.create<core.Pod>({ ...pods, namespace: this.side.name }, pod);
  }

  /** Creates a pull Secret whose users are named after the indexes of their registries. */
  async createSecret(name: string, registries: readonly string[]): Promise<void> {
    const entries = registries.map((key, i) => [key, { username: `u${i}`, password: "p" }]);
    await this.#api.create(
      { ...secrets, namespace: this.side.name },
      {
        metadata: { name },
        type: "kubernetes.io/dockerconfigjson",
        stringData: { ".dockerconfigjson": JSON.stringify({ auths: Object.fromEntries(entries) }) },
      },
    );
  }

  pod(name: string, condition: (pod: core.Pod) => unknown): Promise<core.Pod> {
    return this.until(`pod ${name}: ${condition}`, async () => {
      const pod = await this.#api.get<core.Pod>({ ...pods, namespace: this.side.name, name });
      return Boolean(condition(pod)) && pod;
    });
  }

  /** Waits for the Events with this reason of a pod, until there are `count` different ones. */
  events(name: string, reason: string, count: number): Promise<string[]> {
    return this.until(`${reason} of ${name}`, async () => {
      const { items } = await this.#api.list<core.Event>(
        { ...coreEvents, namespace: this.side.name },
        { fieldSelector: `involvedObject.name=${name},reason=${reason}` },
      );
      return items.length >= count && items.map(({ message }) => message!).sort();
    });
  }

  containersOf({ metadata }: core.Pod): Container[] {
    return this.side.runtime.containersOf(metadata.uid!);
  }

  async get(path: string): Promise<string> {
    const response = await fetch(`http://127.0.0.1:${this.#port}${path}`);
    if (!response.ok) throw new Error(`GET ${path}: ${response.status}`);
    return response.text();
  }

  until<T>(what: string, condition: Parameters<typeof until<T>>[1]): Promise<T> {
    return until(`${this.side.name}: ${what}`, condition);
  }
}

export type Scenario = (node: ResourceNode) => Promise<unknown>;

const stateOf = ({ status }: core.Pod) => status?.containerStatuses?.[0]?.state;
const isBackingOff = (pod: core.Pod) => stateOf(pod)?.waiting?.reason === "ImagePullBackOff";
const exitsWith = (...codes: number[]) => ({ [EXIT_CODES]: JSON.stringify({ c: codes }) });

function outcomeOf({ status }: core.Pod): unknown[] {
  const { state, lastState } = status!.containerStatuses![0]!;
  return [status!.phase, status!.reason, state?.terminated?.reason, lastState?.terminated?.reason];
}

const failsToPull =
  (name: string, code: Code, message: string): Scenario =>
  async (node) => {
    node.images.faults.set(name, () => new RpcError(code, message));
    await node.create(name);
    const pod = await node.pod(name, isBackingOff);
    return [stateOf(pod), await node.events(name, "Failed", 3)];
  };

/** Every pull fails, so that the kubelet tries all credentials that match. */
const triesCredentials =
  (name: string, repository: string, registries: readonly string[]): Scenario =>
  async (node) => {
    node.images.faults.set(name, (user) => new RpcError(Code.Unknown, `no access for ${user}`));
    await node.createSecret(name, registries);
    const spec = { imagePullSecrets: [{ name }] };
    await node.create(name, { image: `${repository}/${name}:1`, spec });
    const pod = await node.pod(name, isBackingOff);
    const users = node.images.pullsOf(name).map(({ auth }) => auth?.username);
    return [[...new Set(users)], stateOf(pod)];
  };

interface Summary {
  node: { fs: FsStats; runtime: Record<string, FsStats> };
  pods: {
    podRef: { name: string };
    startTime: string;
    containers: { startTime: string; rootfs: FsStats }[];
  }[];
}

interface FsStats {
  capacityBytes: number;
  usedBytes: number;
}

/** These run side by side. */
export const scenarios: Record<string, Scenario> = {
  "a pull fails with NotFound": failsToPull("absent", Code.NotFound, "not found"),
  "a pull fails without a code": failsToPull("broken", Code.Unknown, "connection reset"),
  "the registry is unavailable": failsToPull("down", Code.Unknown, "RegistryUnavailable: 503"),
  "an image's signature is invalid": failsToPull(
    "forged",
    Code.Unknown,
    "SignatureValidationFailed",
  ),
  "registries with schemes, API versions and paths": triesCredentials("paths", "r.example/team", [
    "https://r.example/v2/",
    "r.example/team",
    "r.example/te",
    "r.example/v2/team/paths",
    "r.example/team/pathsx",
    "http://*.example/team/paths",
    "r.example/other",
    "r.example/team/",
  ]),
  "registries with ports and globs": triesCredentials("ports", "r.example:5000", [
    "r.example",
    "*.*.*",
    "r.example:*",
    "r.example.5000",
    "*.example:5000",
    "user@r.example:5000",
    "r.ex*e:5000",
  ]),
  "Docker Hub's registries": triesCredentials("hub", "team", ["https://index.docker.io/v1/"]),

  async "a pull has the pod's annotations"(node) {
    await node.create("noted", { annotations: { "example.com/key": "value" } });
    await node.pod("noted", isReady);
    return node.images.pullsOf("noted").map(({ image }) => image!.annotations["example.com/key"]);
  },

  async "the log files of a removed container are deleted"(node) {
    const pod = await node.create("crashing", { annotations: exitsWith(1, 1, 1, 1) });
    await node.pod("crashing", (p) => p.status?.containerStatuses?.[0]?.restartCount === 4);
    const logs = dirname(node.containersOf(pod)[0]!.status.logPath);
    await node.until("deletion", () => !readdirSync(logs).some((name) => /^[01]\./.test(name)));
    return existsSync(join(logs, "4.log"));
  },

  async "an evicted pod loses its containers"(node) {
    const volumes = [{ name: "v", emptyDir: { sizeLimit: "1Ki" } }];
    const volumeMounts = [{ name: "v", mountPath: "/v" }];
    const containers = [{ name: "c", image: "example.com/greedy:1", volumeMounts }];
    const pod = await node.create("greedy", { spec: { volumes, containers } });
    await node.pod("greedy", isReady);
    const volume = `pods/${pod.metadata.uid}/volumes/kubernetes.io~empty-dir/v`;
    writeFileSync(join(node.side.rootDir, volume, "file"), Buffer.alloc(1 << 16, 1));
    await node.until("removal", () => node.containersOf(pod).every((c) => c.isRemoved));
    const { status } = await node.pod("greedy", (p) => p.status?.phase === "Failed");
    return [status!.reason, status!.message];
  },

  async "the summary has running pods, with the disks and times of their containers"(node) {
    const annotations = exitsWith(0);
    await node.create("done", { annotations, spec: { restartPolicy: "Never" } });
    const pod = await node.create("measured");
    await node.pod("done", (p) => p.status?.phase === "Succeeded");
    await node.pod("measured", isReady);
    const summary = await node.until("statistics", async () => {
      const found = JSON.parse(await node.get("/stats/summary")) as Summary;
      return found.pods.some(({ podRef }) => podRef.name === "measured") && found;
    });
    const stats = summary.pods.find(({ podRef }) => podRef.name === "measured")!;
    const { sandbox, status } = node.containersOf(pod)[0]!;
    const isAt = (time: string, nanoseconds: bigint): boolean =>
      Math.floor(Date.parse(time) / 1000) === Number(nanoseconds / 1_000_000_000n);
    return {
      hasFinishedPod: summary.pods.some(({ podRef }) => podRef.name === "done"),
      podStart: isAt(stats.startTime, sandbox.createdAt),
      containerStart: isAt(stats.containers[0]!.startTime, status.createdAt),
      rootfsCapacity: stats.containers[0]!.rootfs.capacityBytes,
      containerFsUsed: summary.node.runtime.containerFs!.usedBytes,
    };
  },

  async "the metrics have pulls and the size of logs"(node) {
    await node.create("scraped");
    await node.pod("scraped", isReady);
    const wanted =
      /^(kubelet_container_log_filesystem_used_bytes.*pod="scraped"|kubelet_image_pull_duration_seconds_(count|bucket))/;
    const lines = (await node.get("/metrics")).split("\n").filter((line) => wanted.test(line));
    return lines
      .sort()
      .map((line) => line.replace(/ \S+$/, "").replace(/(uid|namespace)="[^"]*"/g, "$1"));
  },
};

export const beforePressure: Scenario = async (node) => {
  for (const name of ["a-busy", "b-unused"]) node.images.present.add(name);
  node.images.busy.add("a-busy");
  await node.create("job", { annotations: exitsWith(0), spec: { restartPolicy: "Never" } });
  await node.create("critical", {
    spec: {
      priorityClassName: "system-node-critical",
      volumes: [{ name: "v", image: { reference: "example.com/mounted:1" } }],
      containers: [
        { name: "c", image: "example.com/app:1", volumeMounts: [{ name: "v", mountPath: "/v" }] },
      ],
    },
  });
  await node.pod("critical", isReady);
  return outcomeOf(await node.pod("job", (p) => p.status?.phase === "Succeeded"));
};

export const afterPressure: Scenario = async (node) => {
  const { present } = node.images;
  await node.until("removal of images", () => !present.has("b-unused") && !present.has("job"));
  const metrics = (await node.get("/metrics")).split("\n");
  await node.side.restart(async () => {});
  await node.create("later", { spec: { priorityClassName: "system-node-critical" } });
  await node.pod("later", isReady);
  const job = await node.pod("job", () => true);
  return {
    images: ["a-busy", "mounted", "app"].map((name) => present.has(name)),
    job: [outcomeOf(job), node.containersOf(job).map((c) => c.isRemoved)],
    metrics: metrics
      .filter((line) => line.startsWith("kubelet_image_garbage_collected_total"))
      .map((line) => line.split(" ")[0]),
  };
};
