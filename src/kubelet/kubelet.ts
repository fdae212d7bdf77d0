// The kubelet runs its node's pods through the CRI, and reports pod and node status to the API
// server.

import { join } from "node:path";
import { enableNativeHistograms } from "../api/features/component-metrics.ts";
import { gatesOf } from "../api/features/gates.ts";
import { componentInfo } from "../api/features/z-pages.ts";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { withDefaults } from "../api/options/settings.ts";
import { toBytes } from "../api/quantity.ts";
import { declaredFeatures } from "../api/rules/declared-features.ts";
import { isMirrorPod } from "../api/rules/pods.ts";
import { EventRecorder } from "../client/events.ts";
import { Informer } from "../client/informer.ts";
import { rateLimited } from "../client/rate-limit.ts";
import { RestClientMetrics } from "../client/request-metrics.ts";
import { pods, services } from "../client/resources.ts";
import type { ApiTransport } from "../client/transport.ts";
import type { Component, ComponentFinding } from "../platform/component.ts";
import { cgroups } from "../platform/linux/cgroup.ts";
import { makePrivateDirectory } from "../platform/linux/private-directory.ts";
import { logger } from "../platform/log.ts";
import type { Histogram } from "../platform/metrics.ts";
import { realPath } from "../platform/real-path.ts";
import { type Clock, realClock } from "../platform/time/clock.ts";
import { withApiSource } from "../pod/labels.ts";
import { SysctlAllowlist } from "../pod/sysctls.ts";
import type { RpcListener } from "../rpc/server.ts";
import { checkMachine } from "./check-machine.ts";
import { MirrorPods } from "./config/mirror-pods.ts";
import { ObjectCache } from "./config/objects.ts";
import { connectToRuntime } from "./connect-runtime.ts";
import { ContainerLogLinks, logDirectories, removeDeadLinks } from "./container-log-links.ts";
import type { Cri } from "./cri/client.ts";
import { Pleg } from "./cri/pleg.ts";
import { cgroupDriverOf, runtimeSupportsSELinux } from "./cri/runtime-settings.ts";
import { type Housekeeping, startHousekeeping } from "./housekeeping.ts";
import { MirrorPodReconciler } from "./mirrors.ts";
import { swapLimit } from "./model/memory.ts";
import { histograms } from "./model/metrics.ts";
import { NodePaths } from "./model/node-paths.ts";
import { type Threshold, thresholdsOf } from "./model/thresholds.ts";
import { defaultIP, givenIPs } from "./node/addresses.ts";
import { NodeAgent } from "./node/agent.ts";
import { type Machine, readMachineInfo } from "./node/machine.ts";
import { limitReservedCgroups } from "./node/reserved-cgroups.ts";
import { nodeResources } from "./node/resources.ts";
import { NodePlugins } from "./node-plugins.ts";
import type { KubeletOptions } from "./options.ts";
import type { PodContext } from "./pod/context.ts";
import { startFindings } from "./pod/findings.ts";
import { resolvConfProblem } from "./pod/host-dns.ts";
import { PodManager } from "./pod/manager.ts";
import { networkProcessOf } from "./pod/network-process.ts";
import type { StatusManager } from "./pod/status-manager.ts";
import { podContext } from "./pod-context.ts";
import type { ProbeManager } from "./probes/manager.ts";
import { type KubeletSettings, kubeletOptions } from "./settings.ts";
import { type ShutdownGroup, shutdownGroups } from "./shutdown/groups.ts";
import { NodeShutdown } from "./shutdown/manager.ts";
import { checkNoClusterPods, noApiServer, noEventServer } from "./standalone.ts";
import type { StaticPodSource } from "./static-pod-source.ts";
import type { TopologyManager } from "./topology/manager.ts";
import { needsTopologyManager } from "./topology/settings.ts";
import { volumesInUse } from "./volumes/csi-data.ts";
import { adoptBlockVolumes } from "./volumes/upstream-devices.ts";

export class Kubelet implements Component {
  readonly name = "kubelet";
  readonly #options: KubeletOptions & KubeletSettings;
  readonly #log = logger("kubelet");
  readonly #clock: Clock;
  readonly #requests = new RestClientMetrics();
  readonly #nativeHistograms: readonly Histogram[] | undefined;
  readonly #machine: Machine;
  readonly #eventTransport: ApiTransport;
  readonly #isStandalone: boolean;
  readonly #thresholds: readonly Threshold[];
  readonly #plugins: NodePlugins;
  #cri: Cri | undefined;
  #pleg: Pleg | undefined;
  #node: NodeAgent | undefined;
  #pods: PodManager | undefined;
  #context: PodContext | undefined;
  #podInformer: Informer<coreV1.Pod> | undefined;
  #services: Informer<coreV1.Service> | undefined;
  #objects: ObjectCache | undefined;
  #probes: ProbeManager | undefined;
  #statuses: StatusManager | undefined;
  #events: EventRecorder | undefined;
  #server: { readonly port: number; readonly address: string; stop(): Promise<void> } | undefined;
  #podsApi: Promise<RpcListener | undefined> | undefined;
  #housekeeping: Housekeeping | undefined;
  readonly #shutdownGroups: readonly ShutdownGroup[];
  #shutdown: NodeShutdown | undefined;
  #runtimeError: string | undefined = "the container runtime has not responded yet";
  readonly #background: { stop(): void }[] = [];
  readonly #stop = new AbortController();

  constructor(options: KubeletOptions) {
    this.#clock = options.clock ?? realClock;
    const settings = withDefaults(kubeletOptions, options);
    const measured = this.#requests.wrap(options.transport);
    const transport = rateLimited(measured, settings, this.#clock, this.#stop.signal);
    // As upstream, Events have a limit of their own.
    const eventLimit = { kubeApiQps: settings.eventRecordQPS, kubeApiBurst: settings.eventBurst };
    this.#isStandalone = options.transport === noApiServer;
    this.#eventTransport = this.#isStandalone
      ? noEventServer
      : rateLimited(measured, eventLimit, this.#clock, this.#stop.signal);
    this.#options = { ...options, ...settings, transport, rootDir: realPath(options.rootDir) };
    this.#nativeHistograms = enableNativeHistograms(
      gatesOf(this.#options),
      { histograms },
      this.#requests,
    );
    this.#machine = readMachineInfo(options.kubernetesVersion, settings);
    checkMachine(this.#options, this.#machine, this.#log);
    this.#thresholds = thresholdsOf(this.#options);
    this.#shutdownGroups = shutdownGroups(this.#options);
    this.#plugins = new NodePlugins({
      kubelet: this.#options,
      hasApiServer: !this.#isStandalone,
      pods: () => this.#pods,
      onCapacityChanged: () => void this.#node?.update(),
      log: this.#log,
      clock: this.#clock,
    });
  }

  get address(): string | undefined {
    return this.#server?.address;
  }

  get clusterDns(): readonly string[] {
    return this.#options.clusterDNS;
  }

  get clusterDomain(): string {
    return this.#options.clusterDomain;
  }

  get findings(): ComponentFinding[] | undefined {
    const detail = this.#housekeeping?.eviction.trialFailure;
    if (detail) return [{ code: "NodeCannotStartPods", detail }];
    return (
      this.#context && startFindings(this.#context, this.#options.rootDir, this.#pods?.pods ?? [])
    );
  }

  get activePods(): coreV1.Pod[] {
    return this.#pods?.activePods ?? [];
  }

  /** Returns a process in the network namespace of one of `activePods`. */
  networkProcessOf(pod: coreV1.Pod): Promise<number | undefined> {
    return networkProcessOf(this.#context!, pod);
  }

  apiProblem(): string | undefined {
    return this.#podInformer?.trouble ?? this.#node?.leaseProblem;
  }

  notReady(): string | undefined {
    if (!this.#node) return this.#runtimeError ?? "starting";
    return this.#node.notReadyReasons[0];
  }

  /** What /healthz reports. Unlike `notReady`, it does not wait for the pod network. */
  healthProblem(): string | undefined {
    return this.#runtimeError ?? (this.#node ? this.#node.healthProblem : "starting");
  }

  async start(): Promise<void> {
    const o = this.#options;
    const gates = gatesOf(o);
    const sysctls = new SysctlAllowlist(o.allowedUnsafeSysctls, gates);
    // Keep these directories private: the kubelet's root may be world-readable, and pods control
    // the permissions of the volumes inside.
    for (const name of ["pods", "plugins"]) makePrivateDirectory(join(o.rootDir, name));
    await adoptBlockVolumes(o.rootDir);
    const events = new EventRecorder(this.#eventTransport, {
      component: "kubelet",
      host: o.nodeName,
      log: this.#log,
    });
    this.#events = events;
    const [cri, version] = await connectToRuntime(o, {
      log: this.#log,
      clock: this.#clock,
      signal: this.#stop.signal,
      onError: (text) => this.#setRuntimeError(text),
    });
    this.#cri = cri;
    const nodeIPs = givenIPs(o.nodeIP);
    const hostIPs = nodeIPs.length > 0 ? nodeIPs : [defaultIP(o.nodeIP)];

    const informer = new Informer<coreV1.Pod>(o.transport, pods, {
      fieldSelector: `spec.nodeName=${o.nodeName}`,
      log: this.#log,
    });
    const serviceInformer = new Informer<coreV1.Service>(o.transport, services, { log: this.#log });
    this.#podInformer = informer;
    this.#services = serviceInformer;

    const objects = new ObjectCache(
      o.transport,
      (uid) => this.#pods?.objectChanged(uid),
      this.#clock,
    );
    this.#objects = objects;
    const paths = o.paths ?? new NodePaths();
    const links = new ContainerLogLinks(logDirectories(o).containerLogsDir, paths, this.#log);
    await removeDeadLinks(logDirectories(o), paths);
    const pleg = new Pleg({
      cri,
      log: this.#log,
      clock: this.#clock,
      nodeIP: hostIPs[0],
      onPodChanged: (uid) => this.#pods?.runtimeChanged(uid),
      onPodObserved(pod) {
        // An external runtime may have pods of other kubelets.
        if (pod.owner !== undefined && pod.owner !== o.rootDir) return;
        links.update(pod);
        o.onPodObserved?.(pod);
      },
      onRuntimeError: (text) => this.#setRuntimeError(text),
    });
    this.#pleg = pleg;
    const hasDecimalStorage = gates.has("DecimalEphemeralStorage");
    const resources = nodeResources(o, this.#machine, this.#thresholds, hasDecimalStorage);
    const { allocatable: nodeAllocatable, maxPods } = resources;
    const cgroupDriver = await cgroupDriverOf(cri, o.cgroupDriver);
    await limitReservedCgroups(o, cgroupDriver);
    const context = podContext(o, {
      machine: this.#machine,
      log: this.#log,
      clock: this.#clock,
      csiDrivers: this.#plugins.csiDrivers,
      deviceDrivers: this.#plugins.deviceDrivers,
      devices: this.#plugins.devices,
      onProbeResultChanged: (uid) => this.#pods?.probeResultChanged(uid),
      fetchNode: () => this.#node!.fetchNode(),
      volumesChanged: async (added) => await this.#node?.reportVolumesInUse(added),
      cri,
      runtimeName: version.runtimeName,
      runtimeVersion: version.runtimeVersion,
      pleg,
      objects,
      events,
      hostIPs,
      serviceInformer,
      resources,
      cgroupDriver,
      selinux: !this.#machine.selinux
        ? "absent"
        : (await runtimeSupportsSELinux(cri, version.runtimeName))
          ? "used"
          : "unused",
      topology: needsTopologyManager(o)
        ? await this.#topology(cri, pleg, nodeAllocatable)
        : undefined,
    });
    this.#context = context;
    this.#statuses = context.statuses;
    this.#probes = context.probes;
    await context.cgroups.start();
    const node = new NodeAgent({
      transport: o.transport,
      cri,
      events,
      log: this.#log,
      clock: this.#clock,
      machine: this.#machine,
      name: o.nodeName,
      ips: hostIPs,
      findIP: nodeIPs.length > 0 ? undefined : (before) => defaultIP(o.nodeIP, before),
      settings: o,
      labels: o.nodeLabels,
      taints: o.registerWithTaints,
      providerID: o.providerID,
      unschedulable: !o.registerSchedulable,
      podCIDR: o.podCIDR,
      isPodCidrFree: o.isPodCidrFree,
      register: o.registerNode,
      isStandalone: this.#isStandalone,
      onRegistered: () => this.#plugins.csiDrivers.forgetCsiNode(),
      maxPods,
      rootDir: o.rootDir,
      port: () => this.#server?.port ?? 10250,
      declaredFeatures: declaredFeatures(gates, version.runtimeName === "kubun"),
      allocatable: nodeAllocatable,
      hasDecimalStorage,
      pressureConditions: () => this.#housekeeping?.eviction.conditions ?? [],
      devices: () => this.#plugins.devices.resources(),
      volumesInUse: () => volumesInUse(o.rootDir),
      plegError: () => this.#runtimeError,
      notReadyReasons: () => this.#shutdown?.notReadyReasons ?? [],
    });
    this.#node = node;
    const manager = new PodManager({
      context,
      rootDir: o.rootDir,
      admission: {
        allocatable: { ...nodeAllocatable, ...context.allocatable(), pods: maxPods },
        sysctls,
        hasDevicePlugin: (resource) => this.#plugins.devices.isDevicePluginResource(resource),
        declaredFeatures: gates.enabled("NodeDeclaredFeatures")
          ? declaredFeatures(gates)
          : undefined,
        staticPolicyName: context.topology?.staticPolicyName,
        volumeResizeUnsupportedReason: !context.memoryVolumes
          ? "is disabled"
          : cgroups().version === 1
            ? "is not supported on cgroups v1"
            : undefined,
        usesSwap: (pod, container) => swapLimit(pod, container, context.node) > 0,
        apparmor: this.#machine.apparmor,
        pressureConditions: () => this.#housekeeping?.eviction.conditions ?? [],
        rejectAllReason: () => this.#shutdown?.admissionFailure,
      },
      node,
      log: this.#log,
    });
    this.#pods = manager;

    if (!this.#isStandalone) serviceInformer.start();
    await Promise.all([pleg.start(), this.#serve(context, manager)]);
    if (this.#isStandalone) checkNoClusterPods(pleg.pods.values(), o.rootDir);
    this.#plugins.devices.restore(
      [...pleg.pods.values()].filter(({ owner }) => owner === o.rootDir),
    );
    // Also without static pods, whose mirror pods may be left from other settings.
    const mirrorPods = new MirrorPods(o.transport, () => node.node?.metadata, this.#log);
    const mirrors = new MirrorPodReconciler(mirrorPods, context.statuses, o.nodeName, this.#clock);
    this.#background.push(mirrors);
    const staticPods = await this.#staticPods(manager, context, mirrors);
    const put = (fromApi: coreV1.Pod): void => {
      if (isMirrorPod(fromApi)) return mirrors.putMirror(fromApi);
      const pod = withApiSource(fromApi);
      manager.put(o.adaptPod?.(pod) ?? pod);
    };
    informer.on({
      add: put,
      update: (_, pod) => put(pod),
      delete: (pod) => (isMirrorPod(pod) ? mirrors.deleteMirror(pod) : manager.delete(pod)),
    });
    if (!this.#isStandalone) informer.start();
    const registered = node.start();
    // Admission needs the registered Node.
    void Promise.all([this.#isStandalone || informer.synced, registered]).then(() => {
      if (this.#stop.signal.aborted) return;
      staticPods?.markSynced();
      if (!this.#isStandalone) mirrors.markSynced();
      manager.markSynced();
    });
    this.#housekeeping = startHousekeeping(o, {
      context,
      manager,
      node,
      resources,
      thresholds: this.#thresholds,
    });
    this.#background.push(this.#housekeeping);
    if (this.#shutdownGroups.length > 0) this.#shutdown = this.#watchShutdown(manager, node);
    await registered;
    const dnsProblem = resolvConfProblem(o.resolvConf, o.clusterDomain);
    if (dnsProblem) node.warn("CheckLimitsForResolvConf", dnsProblem);
    node.recordEvent("NodeAllocatableEnforced", "Updated Node Allocatable limit across pods");
    if (this.#stop.signal.aborted) return;
    const plugins = this.#plugins.start(context, paths);
    if (gates.enabled("PodsAPI"))
      this.#podsApi = import("./pods-api.ts").then(({ servePods }) =>
        servePods(o.rootDir, manager, this.#log),
      );
    await Promise.all([plugins, this.#podsApi]);
  }

  async #topology(
    cri: Cri,
    pleg: Pleg,
    nodeAllocatable: Record<string, string>,
  ): Promise<TopologyManager> {
    const { TopologyManager } = await import("./topology/manager.ts");
    const { memory, hugePages } = this.#machine;
    return new TopologyManager({
      ...this.#options,
      cri,
      pleg,
      log: this.#log,
      clock: this.#clock,
      totalReservedMemory: Object.values(hugePages).reduce(
        (left, bytes) => left - bytes,
        memory - toBytes(nodeAllocatable.memory!),
      ),
      devices: (which) => this.#plugins.devices.countsByNumaNode(which),
      isActive: (uid) => this.#pods?.isActive(uid) ?? false,
    });
  }

  #watchShutdown(manager: PodManager, node: NodeAgent): NodeShutdown {
    const shutdown = new NodeShutdown({
      groups: this.#shutdownGroups,
      rootDir: this.#options.rootDir,
      activePods: () => manager.activePods,
      killPod: (pod, why) => {
        manager.terminate(pod, why);
        return manager.waitForCleanup(pod);
      },
      onReadinessChanged: () => void node.update(),
      recordEvent: (reason, message) => node.recordEvent(reason, message),
      log: this.#log,
      clock: this.#clock,
    });
    this.#background.push(shutdown);
    shutdown.start();
    return shutdown;
  }

  /**
   * Starts a graceful node shutdown without logind. Resolves when the pods have terminated;
   * undefined if the feature is off.
   */
  shutDown(): Promise<void> | undefined {
    return this.#shutdown?.shutDown();
  }

  /** Runs the static pods, if they have a source. */
  async #staticPods(
    manager: PodManager,
    context: PodContext,
    mirrors: MirrorPodReconciler,
  ): Promise<StaticPodSource | undefined> {
    const { staticPodPath, staticPodURL, addonPodPath } = this.#options;
    if (!staticPodPath && !staticPodURL && !addonPodPath) return undefined;
    const { StaticPodSource } = await import("./static-pod-source.ts");
    const source = new StaticPodSource({ kubelet: this.#options, context, manager, mirrors });
    await source.start();
    if (this.#stop.signal.aborted) source.stop();
    else this.#background.push(source);
    return source;
  }

  #setRuntimeError(text: string | undefined): void {
    const changed = (text === undefined) !== (this.#runtimeError === undefined);
    this.#runtimeError = text;
    if (changed) void this.#node?.update();
  }

  async #serve(context: PodContext, manager: PodManager): Promise<void> {
    const { serving, nodeName } = this.#options;
    if (!serving || !this.#options.enableServer) return;
    if (this.#options.anonymousAuth)
      this.#log.warn("--anonymous-auth is ignored: only /healthz is served without credentials");
    const [{ KubeletServer }, { kubeletConfiguration }] = await Promise.all([
      import("./server/server.ts"),
      import("./configuration.ts"),
    ]);
    this.#server = await KubeletServer.start({
      serving,
      settings: this.#options,
      context,
      pods: manager,
      nodeName,
      hosts: () => this.#node!.hosts,
      configz: () =>
        kubeletConfiguration(this.#options, context.node, {
          host: serving.host,
          port: this.#server!.port,
        }),
      componentInfo: componentInfo("kubelet", kubeletOptions, this.#options, [
        "/configz",
        "/healthz",
        "/metrics",
      ]),
      restClientMetrics: this.#requests,
      nativeHistograms: this.#nativeHistograms,
      logQuery: this.#options.enableSystemLogQuery && context.node.gates.enabled("NodeLogQuery"),
      handleImageRequest: this.#options.handleImageRequest,
      handleVolumeRequest: this.#options.handleVolumeRequest,
      handleProbeRequest: this.#options.handleProbeRequest,
      componentLogs: this.#options.componentLogs,
      listFlows: this.#options.listFlows,
      nodeMetrics: () => ({
        evictions: this.#housekeeping?.eviction.evictions ?? new Map(),
        shutdown: this.#shutdown?.times ?? { start: 0, end: 0 },
      }),
      healthErrors: () => ({
        syncloop: this.#runtimeError,
        "device-plugin": this.#plugins.devices.healthError,
      }),
      log: this.#log,
    });
  }

  /**
   * Registers or updates the Node now rather than in the next period. Call it when the Node was
   * deleted or changed.
   */
  syncNode(): void {
    if (this.#node?.node) void this.#node.update();
  }

  /**
   * Hints that a container or sandbox is exiting, so that its pod is refreshed before the next
   * relist.
   */
  expectExit(containerId: string): void {
    this.#pleg?.expectExit(containerId);
  }

  /** Stops the kubelet. Containers keep running. */
  async stop(): Promise<void> {
    if (this.#stop.signal.aborted) return;
    this.#stop.abort();
    await Promise.all([this.#podInformer?.stop(), this.#services?.stop(), this.#objects?.stop()]);
    for (const work of this.#background) work.stop();
    this.#plugins.stop();
    this.#probes?.stop();
    this.#pleg?.stop();
    await (await this.#podsApi)?.close();
    await this.#pods?.stop();
    await Promise.all([
      this.#statuses?.stop(),
      this.#node?.stop(),
      this.#events?.stop(),
      this.#server?.stop(),
    ]);
    await Promise.all([this.#cri?.close(), this.#plugins.close(), this.#context?.volumes.close()]);
  }
}
