// A kubun node: the runtime and the kubelet as separate processes, and an API server in this one.

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type * as core from "../../src/api/gen/core/v1.ts";
import { isNotFound } from "../../src/api/status.ts";
import { Informer } from "../../src/client/informer.ts";
import { configMaps, nodes, pods, serviceAccounts } from "../../src/client/resources.ts";
import type { ApiTransport } from "../../src/client/transport.ts";
import { removeAllPods } from "../../src/kubelet/remove-all.ts";
import { busyboxArchive } from "../../src/kubelet/testing/images.ts";
import { IMAGE } from "../../src/kubelet/testing/node.ts";
import { writeCniConfig } from "../../src/network/cni.ts";
import { removeCgroup } from "../../src/platform/linux/cgroup.ts";
import { run } from "../../src/platform/process.ts";
import { connect, createClient } from "../../src/rpc/client.ts";
import { RuntimeService } from "../../src/rpc/gen/cri/runtime_pb.ts";
import { Images } from "../../src/rpc/gen/kubun/runtime/images_pb.ts";
import { startApiServer, type TestApiServer } from "../../src/testing/api-server.ts";
import { executable } from "../../src/testing/executable.ts";
import { freePorts } from "../../src/testing/ports.ts";
import { ok } from "../cluster.ts";
import { until } from "../processes.ts";
import { Account } from "./account.ts";
import { sleepUntilTerm } from "./cri.ts";

const program = [executable];
const NAMESPACE = "default";
const isReady = (object: core.Pod | core.Node) =>
  object.status?.conditions?.some((c) => c.type === "Ready" && c.status === "True");

export class KubunNode implements AsyncDisposable {
  readonly dir = mkdtempSync(join(tmpdir(), "kubun-bench-"));
  readonly socket = join(this.dir, "cri.sock");
  readonly account = new Account();
  readonly #id = crypto.getRandomValues(new Uint8Array(4)).toHex();
  readonly cgroupRoot = `/kubun-bench-pods-${this.#id}`;
  readonly #server: TestApiServer;
  readonly #api: ApiTransport;
  readonly #pods: Informer<core.Pod>;
  readonly #waiting = new Map<string, { test(pod: core.Pod | undefined): unknown; done(): void }>();
  readonly #processes: Bun.Subprocess[] = [];

  private constructor(server: TestApiServer) {
    this.#server = server;
    this.#api = server.api.transport({ name: "admin", groups: ["system:masters"] });
    this.#pods = new Informer<core.Pod>(this.#api, pods);
    const seen = (name: string, pod?: core.Pod) => {
      const waiting = this.#waiting.get(name);
      if (waiting?.test(pod)) waiting.done();
    };
    this.#pods.on({
      add: (pod) => seen(pod.metadata.name!, pod),
      update: (_, pod) => seen(pod.metadata.name!, pod),
      delete: (pod) => seen(pod.metadata.name!),
    });
  }

  static async start(): Promise<KubunNode> {
    const node = new KubunNode(await startApiServer());
    try {
      await node.#start();
      return node;
    } catch (error) {
      await node[Symbol.asyncDispose]();
      throw error;
    }
  }

  #spawn(...args: string[]): void {
    const log = Bun.file(join(this.dir, `${args[0]}.log`));
    const child = Bun.spawn([...program, ...args], { stdout: log, stderr: log });
    this.account.add(child.pid);
    this.#processes.push(child);
  }

  get #runtimeFlags(): string[] {
    return [
      `--root=${this.dir}/root`,
      `--state=${this.dir}/state`,
      `--id=${this.#id}`,
      `--cni-conf-dir=${this.dir}/cni`,
    ];
  }

  async #start(): Promise<void> {
    const { dir } = this;
    // From the range reserved for benchmarks (RFC 2544).
    const subnet = `198.19.${Number.parseInt(this.#id.slice(0, 2), 16)}.0/24`;
    const ipam = {
      type: "host-local",
      dataDir: `${dir}/ipam`,
      ranges: [[{ subnet }]],
      routes: [{ dst: "0.0.0.0/0" }],
    };
    writeCniConfig(`${dir}/cni`, [
      { type: "bridge", bridge: `kb-${this.#id}`, isGateway: true, hairpinMode: true, ipam },
    ]);
    this.#spawn(
      "cri",
      ...this.#runtimeFlags,
      `--address=${this.socket}`,
      `--cgroup-parent=${this.cgroupRoot}`,
    );
    await this.#importImage();

    const object = (name: string) => ({ metadata: { name, namespace: NAMESPACE } });
    await this.#api.create({ ...serviceAccounts, namespace: NAMESPACE }, object("default"));
    await this.#api.create(
      { ...configMaps, namespace: NAMESPACE },
      { ...object("kube-root-ca.crt"), data: { "ca.crt": this.#server.ca } },
    );
    mkdirSync(join(dir, "kubelet"));
    const [port] = freePorts(1);
    this.#spawn(
      "kubelet",
      `--kubeconfig=${await this.#server.kubeconfigFor("system:node:n1", "system:nodes")}`,
      ...[
        "--hostname-override=n1",
        "--node-ip=127.0.0.1",
        "--address=127.0.0.1",
        `--port=${port}`,
        "--healthz-port=0",
      ],
      ...[
        `--container-runtime-endpoint=unix://${this.socket}`,
        `--root-dir=${dir}/kubelet`,
        `--pod-logs-dir=${dir}/logs`,
      ],
      ...[`--cgroup-root=${this.cgroupRoot}`, `--cert-dir=${dir}/kubelet`, "--max-pods=250"],
      // Disable eviction on disk pressure.
      "--eviction-hard=memory.available<1Mi",
    );
    this.#pods.start();
    await until("the node is Ready", 60, async () => {
      const node = await this.#api
        .get<core.Node>({ ...nodes, name: "n1" })
        .catch((error: unknown) => {
          if (!isNotFound(error)) throw error;
        });
      return (node && isReady(node)) || undefined;
    });
  }

  async #importImage(): Promise<void> {
    const archive = join(this.dir, "busybox.tar");
    writeFileSync(archive, await busyboxArchive([IMAGE]));
    const channel = connect({ unix: this.socket });
    const { version } = createClient(RuntimeService, channel);
    await until("the runtime answers", 60, () => version({}).catch(() => undefined));
    await createClient(Images, channel).import({ path: archive, names: [] });
    await channel.close();
  }

  #until(name: string, test: (pod: core.Pod | undefined) => unknown): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const timer = setTimeout(
      () => reject(new Error(`the pod ${name} does not get there in two minutes; see ${this.dir}`)),
      120_000,
    );
    this.#waiting.set(name, { test, done: resolve });
    return promise.finally(() => {
      clearTimeout(timer);
      this.#waiting.delete(name);
    });
  }

  /** Resolves when the API says that the pod is Ready. */
  async run(name: string): Promise<void> {
    const ready = this.#until(name, (pod) => pod && isReady(pod));
    const containers = [
      { name: "c", image: IMAGE, imagePullPolicy: "Never", command: sleepUntilTerm },
    ];
    await this.#api.create(
      { ...pods, namespace: NAMESPACE },
      { metadata: { name }, spec: { nodeName: "n1", containers } },
    );
    await ready;
  }

  async delete(name: string): Promise<void> {
    const gone = this.#until(name, (pod) => !pod);
    await this.#api.delete({ ...pods, namespace: NAMESPACE, name });
    await gone;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#pods.stop();
    for (const child of this.#processes.reverse()) {
      child.kill("SIGTERM");
      await child.exited;
    }
    await ok([...program, "cri", ...this.#runtimeFlags, "--cleanup"]);
    await removeAllPods({ rootDir: join(this.dir, "kubelet") });
    // The bridge exists only if a pod ran.
    await run(["ip", "link", "delete", `kb-${this.#id}`]);
    await this.#server[Symbol.asyncDispose]();
    await this.account[Symbol.asyncDispose]();
    await removeCgroup(this.cgroupRoot);
    rmSync(this.dir, { recursive: true, force: true });
  }
}
