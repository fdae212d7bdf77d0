// The control plane of a kind cluster: it runs what /etc/kubernetes/manifests says, and restarts a
// component when its manifest changes. It reads the files itself, so that it neither waits for the
// kubelet nor ends with it. The kubelet runs a placeholder container for each built-in component.

import { hash } from "node:crypto";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { gatesOf } from "../../api/features/gates.ts";
import type * as core from "../../api/gen/core/v1.ts";
import { UsageError } from "../../api/options/usage-error.ts";
import type { StoreClient } from "../../client/etcd/store-client.ts";
import type { PlaneInstance, StartedInstance } from "../../cluster/control-plane/start.ts";
import { transportWithCertificate } from "../../cluster/credentials/client.ts";
import { componentStatuses } from "../../cluster/processes/status-socket.ts";
import { clusterFeatures } from "../../components/model/features.ts";
import { StaticPods } from "../../kubelet/config/static-pods.ts";
import { backgroundComponent, type Component } from "../../platform/component.ts";
import type { ComponentGroup } from "../../platform/component-group.ts";
import { readJson } from "../../platform/files.ts";
import { logger } from "../../platform/log.ts";
import { isProcessAlive } from "../../platform/process.ts";
import { addHostAliases } from "../../platform/runtime/lookup.ts";
import { realClock, type Timer } from "../../platform/time/clock.ts";
import { type DirectoryWatcher, watchDirectory } from "../../platform/watch-directory.ts";
import { type ContainerRecord, recordsDir } from "../built-in/container.ts";
import { etcdTlsOf } from "../kubeadm/etcd-tls.ts";
import {
  builtInComponentOf,
  type ControlPlaneComponent,
  controlPlaneComponents,
  SYSTEM_NAMESPACE,
} from "../kubeadm/images.ts";
import {
  type ControlPlaneHost,
  controlPlaneHost,
  isLoadBalancer,
  MANIFESTS_DIR,
  manifestFile,
} from "../kubeadm/node.ts";
import { EtcdData } from "./etcd-data.ts";
import { type Manifest, ManifestArguments } from "./manifest-arguments.ts";
import {
  type ManifestContext,
  type StartedComponent,
  startApiServer,
  startControllerManager,
  startScheduler,
} from "./manifest-components.ts";
import { type EtcdPortsOptions, serveEtcdPorts, takeDataDir } from "./manifest-etcd.ts";
import { type Desired, ManifestUnit } from "./manifest-unit.ts";
import { EditRecorder } from "./record-edits.ts";

const log = logger("kubun");

/** Milliseconds between the starts of a failed component. No watch covers the files that it names. */
const RETRY_PERIOD = 3000;

/** A component restarts with the one that it calls in the process. */
const dependencies: Readonly<Partial<Record<ControlPlaneComponent, ControlPlaneComponent>>> = {
  "kube-apiserver": "etcd",
  "kube-controller-manager": "kube-apiserver",
  "kube-scheduler": "kube-apiserver",
};

/**
 * It is the same at every start, so that a control plane that was killed does not wait until its
 * own Leases expire.
 */
function electionIdentity({ cluster, name }: ControlPlaneHost, replica: number): string {
  const digits = hash("sha256", `${cluster.id} ${name} ${replica}`);
  return `${name}_${digits.replace(/^(.{8})(.{4})(.{4})(.{4})(.{12}).*/, "$1-$2-$3-$4-$5")}`;
}

class ManifestPlane {
  readonly units = Object.fromEntries(
    controlPlaneComponents.map((name) => [
      name,
      new ManifestUnit(name, () => this.#files.errorOf(manifestFile(name))),
    ]),
  ) as Readonly<Record<ControlPlaneComponent, ManifestUnit>>;
  readonly #context: ManifestContext;
  readonly #store: StoreClient;
  readonly #etcd: EtcdPortsOptions | undefined;
  readonly #etcdData: EtcdData | undefined;
  readonly #edits: EditRecorder | undefined;
  readonly #files: StaticPods;
  /** By UID. */
  readonly #pods = new Map<string, core.Pod>();
  /** What each unit was last started for: see `#keyOf`. */
  readonly #keys = new Map<ControlPlaneComponent, string>();
  #watcher: DirectoryWatcher | undefined;
  #reconciling: Promise<unknown> = Promise.resolve();
  #retryTimer: Timer | undefined;
  #isFollowing = false;
  #hasOpenedEtcd = false;
  #hasEtcdData = false;

  constructor(
    context: ManifestContext,
    store: StoreClient,
    etcd: EtcdPortsOptions | undefined,
    edits: EditRecorder | undefined,
  ) {
    this.#edits = edits;
    this.#context = context;
    this.#store = store;
    this.#etcd = etcd;
    this.#etcdData = etcd && new EtcdData(etcd.store, etcd.servesClients);
    this.#files = new StaticPods({
      path: MANIFESTS_DIR,
      nodeName: context.host.name,
      gates: gatesOf(clusterFeatures(context.host.cluster)),
      log,
      clock: realClock,
      put: (pod) => {
        this.#pods.set(pod.metadata.uid!, pod);
        this.#requestReconcile();
      },
      delete: (pod) => {
        this.#pods.delete(pod.metadata.uid!);
        this.#requestReconcile();
      },
    });
  }

  async readManifests(): Promise<void> {
    await this.#files.start();
    // The API server starts on this etcd, whose ports open later.
    this.#keys.set("etcd", this.#keyOf("etcd"));
    // After a failure, etcd's unit tries again, and reports the error.
    await this.#openEtcdData(this.#manifestOf("etcd")).catch(() => this.#keys.delete("etcd"));
  }

  async run(name: ControlPlaneComponent): Promise<void> {
    this.#keys.set(name, this.#keyOf(name));
    await this.units[name].run(this.#desiredOf(name));
    const pod = this.#podOf(name);
    if (name === "etcd" || !pod || this.units[name].failure) return;
    const { host, options } = this.#context;
    const hasOwnEtcd = this.#builtInStore !== undefined;
    this.#edits?.follow({ name, pod, host, dataDir: options.dir.path, hasOwnEtcd });
  }

  /** Opens etcd's ports, which the start does not need, and applies changes from now on. */
  follow(): void {
    const dir = recordsDir(this.#context.host.cluster.runDir);
    const readRecords = (): void => {
      for (const unit of Object.values(this.units)) {
        const record = readJson<ContainerRecord>(join(dir, unit.name));
        if (record && isProcessAlive(record.process)) unit.setContainer(record);
      }
      this.#requestReconcile();
    };
    mkdirSync(dir, { recursive: true, mode: 0o700 });
    this.#watcher = watchDirectory(dir, readRecords);
    this.#isFollowing = true;
    readRecords();
  }

  async stop(): Promise<void> {
    this.#isFollowing = false;
    this.#files.stop();
    this.#watcher?.close();
    await this.#reconciling;
    this.#retryTimer?.cancel();
    this.#edits?.stop();
  }

  #requestReconcile(): void {
    this.#enqueue(() => this.#reconcile());
  }

  #enqueue(work: () => Promise<void>): void {
    this.#reconciling = this.#reconciling
      .then(work)
      .catch((error: unknown) => log.error("Failed to apply the static pod manifests", error));
  }

  async #reconcile(): Promise<void> {
    if (!this.#isFollowing) return;
    if (!this.#hasOpenedEtcd) {
      this.#hasOpenedEtcd = true;
      await this.units.etcd.run(this.#desiredOf("etcd"));
    }
    const changed = controlPlaneComponents.filter((name) => this.#mustRestart(name));
    for (const name of changed.toReversed()) await this.units[name].halt();
    if (changed.includes("etcd")) this.#hasEtcdData = false;
    for (const name of changed) if (this.#isFollowing) await this.run(name);
    if (Object.values(this.units).some(({ failure }) => failure))
      this.#retryTimer ??= realClock.after(RETRY_PERIOD, () => this.#enqueue(() => this.#retry()));
  }

  async #retry(): Promise<void> {
    this.#retryTimer = undefined;
    for (const name of controlPlaneComponents) {
      if (!this.#isFollowing || !this.units[name].failure || this.#mustRestart(name)) continue;
      await this.run(name);
      if (this.units[name].failure) continue;
      for (const other of controlPlaneComponents)
        if (dependencies[other] === name) this.#keys.delete(other);
    }
    await this.#reconcile();
  }

  #keyOf(name: ControlPlaneComponent): string {
    return `${this.#podOf(name)?.metadata.uid} ${this.units[name].restarts}`;
  }

  #mustRestart(name: ControlPlaneComponent): boolean {
    if (this.#keyOf(name) !== this.#keys.get(name)) return true;
    const dependency = dependencies[name];
    return dependency !== undefined && this.#mustRestart(dependency);
  }

  /** Of two files with one pod, such as an editor's backup, the one that changed last counts. */
  #podOf(name: ControlPlaneComponent): core.Pod | undefined {
    const podName = `${name}-${this.#context.host.name}`;
    return [...this.#pods.values()].findLast(
      ({ metadata }) => metadata.namespace === SYSTEM_NAMESPACE && metadata.name === podName,
    );
  }

  #manifestOf(component: ControlPlaneComponent): Manifest | undefined {
    const pod = this.#podOf(component);
    const container = pod?.spec.containers.find(
      (each) => builtInComponentOf(pod, each) === component,
    );
    return pod && container && { component, pod, container };
  }

  #desiredOf(name: ControlPlaneComponent): Desired {
    const manifest = this.#manifestOf(name);
    return {
      podUid: this.#podOf(name)?.metadata.uid,
      start: manifest && ((group) => this.#start(manifest, group)),
    };
  }

  /** The cluster's own store, unless etcd's manifest is gone, means another etcd, or names no data. */
  get #builtInStore(): StoreClient | undefined {
    if (!this.#etcd) return this.#store;
    return this.#hasEtcdData ? this.#store : undefined;
  }

  /** Once for each start of etcd, before the API server uses the store. */
  async #openEtcdData(manifest: Manifest | undefined): Promise<void> {
    if (!manifest || this.#hasEtcdData) return;
    await this.#etcdData?.open(takeDataDir(new ManifestArguments(manifest, this.#context.host)));
    this.#hasEtcdData = true;
  }

  async #start(manifest: Manifest, group: ComponentGroup): Promise<StartedComponent> {
    const { component } = manifest;
    const context = this.#context;
    const args = new ManifestArguments(manifest, context.host);
    if (component === "etcd") {
      if (!this.#etcd) throw new UsageError("the cluster has an external etcd");
      await this.#openEtcdData(manifest);
      return { component: await serveEtcdPorts(args, this.#etcd, group) };
    }
    const aliases = addHostAliases(manifest.pod.spec.hostAliases ?? []);
    group.adopt(backgroundComponent("host aliases", async () => aliases[Symbol.dispose]()));
    if (component === "kube-scheduler") return startScheduler(args, context, group);
    if (component === "kube-controller-manager")
      return startControllerManager(args, context, group);
    return startApiServer(args, context, this.#builtInStore, group);
  }
}

/**
 * Like `controlPlaneFromSpec`. The node must have kubeadm's files.
 * @throws Error if a component of a new cluster cannot start
 */
export async function controlPlaneFromManifests(instance: PlaneInstance): Promise<StartedInstance> {
  const { pki, client: store, options, replica = 0, isNew } = instance;
  const host = controlPlaneHost(instance.cluster, instance.port);
  // A store that is about to get peers leaves its usual ports to the member that it becomes.
  const awaitsPeers = instance.replica === undefined && isLoadBalancer(host.endpoint);
  const servesClients = !instance.etcd?.hasPeers && !awaitsPeers;
  const ofMember = etcdTlsOf(instance.cluster.kubeadm?.cluster);
  const etcd = instance.etcd && { store: instance.etcd.store, servesClients, ofMember };
  const { group } = options;
  const context = {
    host,
    pki,
    options: { ...options, electionIdentity: electionIdentity(host, replica) },
  };
  // The replicas have the same manifests.
  const edits = replica === 0 ? new EditRecorder() : undefined;
  const plane = new ManifestPlane(context, store, etcd, edits);
  const start = (name: ControlPlaneComponent): Promise<unknown> => {
    const unit = plane.units[name];
    const step: Component = {
      name,
      get address() {
        return unit.address;
      },
      get absence() {
        return unit.absence;
      },
      get findings() {
        return unit.findings;
      },
      notReady: () => unit.notReady(),
      stop: () => unit.stop(),
      async start() {
        await plane.run(name);
        if (unit.absence === "failed") throw unit.failure ?? new Error(unit.notReady());
      },
    };
    const started = group.start(
      step,
      ({ address }) => (name === "kube-apiserver" && address) || "",
    );
    // The user repairs the file in the node, so that has to run.
    return isNew && !host.cluster.restoredFrom ? started : Promise.allSettled([started]);
  };
  const hidden = (name: string, stop: () => Promise<void>): Component => ({
    ...backgroundComponent(name, stop),
    childStatuses: async () => [],
  });
  group.adopt({
    ...backgroundComponent("etcd ports", () => plane.units.etcd.stop()),
    // The store has a row of its own, which is enough while its manifest is in order.
    async childStatuses() {
      const unit = plane.units.etcd;
      const isShown = etcd && unit.absence && unit.absence !== "missing";
      return isShown ? componentStatuses([unit], "") : [];
    },
  });
  try {
    await plane.readManifests();
    await start("kube-apiserver");
    await Promise.all([start("kube-controller-manager"), start("kube-scheduler")]);
  } finally {
    // It stops first, so that it restarts nothing while the others stop.
    group.adopt(hidden("static pod manifests", () => plane.stop()));
  }
  plane.follow();
  const server = `https://127.0.0.1:${instance.port}`;
  return {
    server,
    // The API server may be restarted or replaced, so this process reaches it as any client does.
    connect: (superAdmin) =>
      transportWithCertificate(superAdmin!, server, pki.caBundle ?? pki.ca.cert),
    // The files decide about leader election.
    enableLeaderElection: async () => {},
  };
}
