// The steps of a CI job on a kind cluster, in any of the ways to get one.
import { shellQuote } from "../../src/platform/shell-word.ts";
import type { DockerHost } from "../../test/e2e/support/docker-host.ts";
import { IMAGE_NAME } from "../job/image.ts";
import type { Figure } from "../lines.ts";
import { until } from "../processes.ts";

export type Shell = Pick<DockerHost, "sh" | "run">;

export interface Way {
  title: string;
  /** The kind program. */
  kind: string;
  image: string;
  /** Prints smaps_rollup of each process of the cluster. */
  rollups: string;
}

/** The archive of an image box:1 with /busybox, in the host's home directory. */
export const BOX_ARCHIVE = "~/box.tar";

export const LOAD_METRIC = "load an image";

const SMALL_PODS = 50;
/** Milliseconds between a cluster's creation and the reading of its idle memory. */
const IDLE_TIME = 20_000;

const pod = (name: string, container: object, spec: object = {}): object => ({
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name, labels: { name, group: name.split("-")[0] } },
  spec: {
    terminationGracePeriodSeconds: 0,
    containers: [{ name: "main", image: "box:1", ...container }],
    ...spec,
  },
});

const CALL =
  "until /busybox timeout 1 /busybox wget -qO- http://server/hostname; do /busybox sleep 0.1; done";
const SERVICE_AND_CLIENT: readonly object[] = [
  pod("server", { command: ["/busybox", "httpd", "-f", "-h", "/etc"] }),
  {
    apiVersion: "v1",
    kind: "Service",
    metadata: { name: "server" },
    spec: { selector: { name: "server" }, ports: [{ port: 80 }] },
  },
  pod("client", { command: ["/busybox", "sh", "-c", CALL] }, { restartPolicy: "Never" }),
];

async function secondsOf(work: () => Promise<unknown>): Promise<number> {
  const started = performance.now();
  await work();
  return (performance.now() - started) / 1000;
}

const lower = (value: number, metric: string, unit = "s"): Figure => [
  value,
  metric,
  unit,
  "",
  false,
];

class Cluster implements AsyncDisposable {
  readonly #host: Shell;
  readonly #way: Way;

  constructor(host: Shell, way: Way) {
    this.#host = host;
    this.#way = way;
  }

  kind(args: string, stdin?: string): Promise<string> {
    return this.#host.sh(`${this.#way.kind} ${args}`, stdin);
  }

  create(nodes: number): Promise<string> {
    const roles = Array.from({ length: nodes }, (_, i) => ({
      role: i ? "worker" : "control-plane",
    }));
    const config = { kind: "Cluster", apiVersion: "kind.x-k8s.io/v1alpha4", nodes: roles };
    return this.kind(
      `create cluster --image ${this.#way.image} --config -`,
      JSON.stringify(config),
    );
  }

  /** Creates the objects, and waits until the pods of the group meet the condition. */
  async run(items: readonly object[], group: string, condition = "condition=Ready"): Promise<void> {
    // Pods are refused until a controller has created their ServiceAccount.
    const hasAccount = async (): Promise<true | undefined> =>
      (await this.#host.run("kubectl get serviceaccount default")).code === 0 || undefined;
    await until("no ServiceAccount", 300, hasAccount, 100);
    await this.#host.sh(
      "kubectl create -f -",
      JSON.stringify({ apiVersion: "v1", kind: "List", items }),
    );
    await this.#host.sh(`kubectl wait pods -l group=${group} --timeout 10m --for ${condition}`);
  }

  /** Counts from a watch, because `kubectl wait` alone takes 0.1 s for each pod. */
  async startSmallPods(container: object): Promise<void> {
    const items = Array.from({ length: SMALL_PODS }, (_, i) => pod(`small-${i}`, container));
    await this.#host.sh(
      "kubectl create --validate=false -f -",
      JSON.stringify({ apiVersion: "v1", kind: "List", items }),
    );
    await this.#host.sh(`rm -f ~/watch; mkfifo ~/watch
      timeout 170 kubectl get pods -l group=small --watch >~/watch 2>&1 &
      seen=; count=0
      while [ $count -lt ${SMALL_PODS} ] && read name ready rest; do
        case "$ready$seen " in *" $name "*) ;; 1/1*) seen="$seen $name"; count=$((count + 1)) ;; esac
      done <~/watch
      kill $! || true; [ $count = ${SMALL_PODS} ]`);
  }

  async callService(): Promise<void> {
    await this.kind(`load image-archive ${BOX_ARCHIVE}`);
    await this.run(SERVICE_AND_CLIENT, "client", "jsonpath={.status.phase}=Succeeded");
  }

  /** The total PSS in MiB. */
  async memory(): Promise<number> {
    const rollups = await this.#host.sh(this.#way.rollups);
    return rollups
      .matchAll(/^Pss:\s+(\d+)/gm)
      .reduce((sum, [, kib]) => sum + Number(kib) / 1024, 0);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kind("delete cluster");
  }
}

/** @param archive of the large image */
export async function measureJob(host: DockerHost, way: Way, archive: string): Promise<Figure[]> {
  await using cluster = new Cluster(host, way);
  const create = await secondsOf(() => cluster.create(3));
  const answer = create + (await secondsOf(() => cluster.callService()));
  const memory = await cluster.memory();
  const load = await secondsOf(() => cluster.kind(`load image-archive ${shellQuote(archive)}`));
  const nodes = (await cluster.kind("get nodes")).split("\n");
  const large = nodes.map((nodeName) =>
    pod(`large-${nodeName}`, { image: IMAGE_NAME }, { nodeName }),
  );
  const rollOut = await secondsOf(() => cluster.run(large, "large"));
  const command = ["/busybox", "sleep", "9999"];
  const small = Array.from({ length: SMALL_PODS }, (_, i) => pod(`small-${i}`, { command }));
  const smallPods = await secondsOf(() => cluster.run(small, "small"));
  const deletion = await secondsOf(() => cluster.kind("delete cluster"));
  return [
    lower(create, "create returns"),
    lower(answer, "from create to a Service's answer"),
    lower(load, "load the large image"),
    lower(rollOut, "roll it out on each node"),
    lower(deletion, "delete"),
    lower(answer + load + rollOut + deletion, "the whole job"),
    lower(smallPods, `${SMALL_PODS} small pods Ready`),
    lower(memory, "memory after the answer", "MiB"),
  ];
}

export async function measureOneNode(host: DockerHost, way: Way): Promise<Figure[]> {
  await using cluster = new Cluster(host, way);
  const answer = await secondsOf(() => cluster.create(1).then(() => cluster.callService()));
  return [
    lower(answer, "one node: from create to a Service's answer"),
    lower(await cluster.memory(), "one node: memory after the answer", "MiB"),
  ];
}

export async function measureIdle(host: DockerHost, way: Way): Promise<Figure[]> {
  await using cluster = new Cluster(host, way);
  const create = await secondsOf(() => cluster.create(3));
  await Bun.sleep(IDLE_TIME);
  return [lower(create, "create returns"), lower(await cluster.memory(), "idle memory", "MiB")];
}

export async function measureCosts(host: Shell, way: Way, archive: string): Promise<Figure[]> {
  await using cluster = new Cluster(host, way);
  await cluster.create(3);
  await Bun.sleep(IDLE_TIME);
  const memory = await cluster.memory();
  await host.sh("sync -f ~");
  const load = await secondsOf(() => cluster.kind(`load image-archive ${shellQuote(archive)}`));
  // An earlier release leaves the image's writes for later.
  await host.sh("sync -f ~");
  const pods = await secondsOf(() => cluster.startSmallPods({ image: IMAGE_NAME }));
  return [
    lower(memory, "idle memory", "MiB"),
    lower(load, LOAD_METRIC),
    lower(pods, `${SMALL_PODS} small pods Ready`),
  ];
}

/** Unpacks and syncs the layers, without checking their digests. */
export async function measureTar(host: Shell, layers: readonly string[]): Promise<Figure> {
  await host.sh("rm -rf ~/unpacked; mkdir ~/unpacked; sync -f ~");
  const unpack = layers.map((layer) => `tar -xf ${shellQuote(layer)} -C ~/unpacked`);
  return lower(await secondsOf(() => host.sh(`${unpack.join(";")}; sync -f ~`)), LOAD_METRIC);
}
