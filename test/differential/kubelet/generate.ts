// Generates valid pods that use what a kubelet translates, and what happens to each.
import type * as core from "../../../src/api/gen/core/v1.ts";
import { minorOf } from "../../../src/api/version.ts";
import { seeded } from "../../../src/testing/seed.ts";
import type { Fault } from "./calls.ts";
import { DRIVER, resourceOf } from "./recording-drivers.ts";
import {
  EXIT_CODES,
  FAILING_COMMAND,
  MISSING_IMAGE,
  RUNTIME_HANDLER,
} from "./recording-runtime.ts";

export type Change =
  | {
      readonly type: "patch";
      readonly subresource?: "resize" | "ephemeralcontainers";
      readonly patch: object;
    }
  | { readonly type: "exit"; readonly container: string; readonly code: number }
  | { readonly type: "power cut" | "deletion" | "nothing" };

export interface Case {
  readonly pod: core.Pod;
  readonly change: Change | undefined;
  /** What happens to it while its kubelet is down. */
  readonly outage: Change;
  readonly fault: Fault | undefined;
  /** It mounts a ConfigMap of its own name, which is created only after the first comparison. */
  readonly lacksConfigMap: boolean;
  /** Behind the PVC of its name. */
  readonly volume: core.PersistentVolume | undefined;
  /** How many its device plugin has. */
  readonly devices: number | undefined;
}

/**
 * The name of a ConfigMap, a Secret and a Service in each side's namespace. Both objects have these
 * keys, and the Secret also BINARY.
 */
export const OBJECT = "settings";
export const objectData = { A: "from-object", "b.key": "two words", EMPTY: "" };
/** Keeps a deleted pod, so that its last status can be read. */
export const FINALIZER = "example.com/compare";

class Generator {
  readonly #random: () => number;
  readonly #minor: number;
  readonly #index: number;
  readonly #exitCodes: Record<string, number[]> = {};

  constructor(seed: number, index: number, version: string) {
    this.#random = seeded(seed * 1_000_003 + index);
    this.#index = index;
    this.#minor = minorOf(version);
  }

  #chance(p: number): boolean {
    return this.#random() < p;
  }

  #pick<const T>(...values: readonly T[]): T {
    return values[Math.floor(this.#random() * values.length)]!;
  }

  #maybe<const T>(p: number, ...values: readonly T[]): T | undefined {
    return this.#chance(p) ? this.#pick(...values) : undefined;
  }

  #some<T>(p: number, ...values: T[]): T[] {
    return values.filter(() => this.#chance(p));
  }

  /** Requests are small, so that all pods of a batch fit the node. */
  #resources(): core.ResourceRequirements {
    const [cpu, memory] = [this.#pick("1m", "3m", "5m"), this.#pick("16Mi", "20M", "12345678")];
    return this.#pick<core.ResourceRequirements>(
      {},
      {},
      { requests: { cpu } },
      { requests: { memory } },
      { limits: { memory } },
      { limits: { cpu, memory } },
      { requests: { cpu: "0" }, limits: { cpu: "250m" } },
      { requests: { cpu, memory }, limits: { cpu: this.#pick("15m", "1500m"), memory: "64Mi" } },
      { requests: { "ephemeral-storage": "1Mi" }, limits: { "ephemeral-storage": "1Gi" } },
    );
  }

  #env(): core.EnvVar[] {
    const fields = [
      "metadata.name",
      "metadata.namespace",
      "metadata.uid",
      "metadata.labels['app']",
      "metadata.annotations['none']",
    ] as const;
    const placed = [
      "spec.nodeName",
      "spec.serviceAccountName",
      "status.hostIP",
      "status.hostIPs",
      "status.podIP",
      "status.podIPs",
    ] as const;
    const key = () => ({ name: OBJECT, key: this.#pick("A", "b.key", "EMPTY") });
    const absent = () => ({
      name: this.#pick(OBJECT, "absent"),
      key: "absent",
      optional: this.#chance(0.95),
    });
    return this.#some<core.EnvVar>(
      0.2,
      { name: "A", value: this.#pick("plain", "", "ünï ☃", "$(B)") },
      {
        name: "B",
        value: this.#pick(
          "$(A)",
          "$$(A)",
          "$(A)$(A)",
          "$(A",
          "$$$(A)",
          "$(SETTINGS_SERVICE_PORT)",
          "$",
        ),
      },
      { name: "A", value: "again $(A)" },
      { name: "SETTINGS_SERVICE_HOST", value: "overridden" },
      { name: "FIELD", valueFrom: { fieldRef: { fieldPath: this.#pick(...fields, ...placed) } } },
      {
        name: "CPU",
        valueFrom: {
          resourceFieldRef: {
            resource: this.#pick("limits.cpu", "requests.cpu"),
            divisor: this.#pick("1", "1m"),
          },
        },
      },
      {
        name: "MEM",
        valueFrom: {
          resourceFieldRef: {
            resource: this.#pick("limits.memory", "requests.memory"),
            divisor: this.#pick("1", "1Mi", "1k"),
          },
        },
      },
      { name: "MAP", valueFrom: { configMapKeyRef: this.#chance(0.7) ? key() : absent() } },
      {
        name: "SECRET",
        valueFrom: {
          secretKeyRef: this.#pick<core.SecretKeySelector>(
            key(),
            key(),
            { name: OBJECT, key: "BINARY" },
            absent(),
          ),
        },
      },
      { name: "COPY", value: "☃$(SECRET)" },
    );
  }

  #security(spec: Partial<core.PodSpec>): core.SecurityContext {
    const privileged = this.#maybe(0.2, true, false);
    return {
      privileged,
      allowPrivilegeEscalation: this.#maybe(0.3, true, privileged ?? false),
      runAsUser: this.#maybe(0.3, 0, 1000),
      runAsGroup: this.#maybe(0.3, 0, 2000),
      runAsNonRoot: this.#maybe(0.1, true, false),
      readOnlyRootFilesystem: this.#maybe(0.3, true, false),
      capabilities: this.#maybe<core.Capabilities>(
        0.3,
        {},
        { add: ["NET_ADMIN"], drop: ["ALL"] },
        { drop: ["CAP_CHOWN", "kill"] },
      ),
      seLinuxOptions: this.#maybe(0.15, { level: "s0:c1,c2" }, { type: "spc_t", user: "system_u" }),
      seccompProfile: this.#seccomp(),
      appArmorProfile: this.#maybe(0.1, { type: "Unconfined" }),
      procMount: this.#maybe(0.2, "Default", spec.hostUsers === false ? "Unmasked" : "Default"),
    };
  }

  #seccomp(): core.SeccompProfile | undefined {
    return this.#maybe(
      0.25,
      { type: "RuntimeDefault" },
      { type: "Unconfined" },
      { type: "Localhost", localhostProfile: "dir/./profile.json" },
    );
  }

  #volumes(): core.Volume[] {
    return this.#some<core.Volume>(
      0.15,
      { name: "scratch", emptyDir: this.#pick({}, { medium: "Memory" }) },
      { name: "map", configMap: { name: OBJECT } },
      { name: "secret", secret: { secretName: OBJECT } },
      {
        name: "downward",
        downwardAPI: { items: [{ path: "A", fieldRef: { fieldPath: "metadata.name" } }] },
      },
      { name: "projected", projected: { sources: [{ configMap: { name: OBJECT } }] } },
      { name: "host", hostPath: { path: this.#pick("/usr", "/usr/share/", "/usr//lib") } },
      ...(this.#minor >= 35
        ? [
            {
              name: "image",
              image: {
                reference: "example.com/data:1",
                pullPolicy: this.#pick("Always", "IfNotPresent"),
              },
            },
          ]
        : []),
    );
  }

  #mount({ name }: core.Volume): core.VolumeMount {
    const readOnly = this.#chance(0.4);
    const hasSubPath = name !== "host" && this.#chance(0.25);
    return {
      name,
      mountPath:
        name === "map" && this.#chance(0.2) ? "/etc/hosts" : this.#pick(`/mnt/${name}`, `${name}/`),
      readOnly,
      subPath: hasSubPath ? "A" : undefined,
      ...(readOnly && this.#chance(0.5)
        ? { recursiveReadOnly: this.#pick("Enabled", "IfPossible", "Disabled") }
        : { mountPropagation: this.#maybe(0.2, "None", "HostToContainer") }),
    };
  }

  #ports(name: string, hostNetwork: boolean | undefined): core.ContainerPort[] {
    // Host ports are distinct among all containers of a batch.
    const port =
      10_000 +
      (this.#index % 2000) * 20 +
      (name.startsWith("init") ? 10 : 0) +
      Number(name.at(-1)) * 3;
    const hostPort = (offset: number) =>
      hostNetwork ? undefined : this.#maybe(0.5, port + offset);
    return this.#some<core.ContainerPort>(
      0.15,
      { name: `${name}-web`, containerPort: port, hostPort: hostPort(0) },
      {
        containerPort: port + 1,
        protocol: this.#pick("UDP", "SCTP"),
        hostPort: hostPort(1),
        hostIP: this.#maybe(0.3, "127.0.0.1"),
      },
    );
  }

  #container(name: string, spec: Partial<core.PodSpec>): core.Container {
    const isMissing = this.#chance(0.02);
    return {
      name,
      image: `example.com/${isMissing ? MISSING_IMAGE : this.#pick("app", "app", "app-uid-1000", "app-uid-0", "app-user-www")}${this.#pick(":1", ":1", "")}`,
      // A failed pull has no stable status.
      imagePullPolicy: isMissing ? "Never" : this.#maybe(0.3, "Always", "IfNotPresent", "Never"),
      command: this.#maybe(0.4, ["sh", "-c"], ["$(A)", "$$(B)"]),
      args: this.#maybe(0.4, ["$(B) $(NONE)", ""], ["--port=$(SETTINGS_SERVICE_PORT)"]),
      workingDir: this.#maybe(0.2, "/work"),
      env: this.#env(),
      envFrom: this.#some<core.EnvFromSource>(
        0.1,
        { configMapRef: { name: OBJECT }, prefix: this.#maybe(0.5, "P_") },
        { secretRef: { name: OBJECT } },
        { secretRef: { name: "absent", optional: true } },
      ),
      resources: this.#resources(),
      ports: this.#ports(name, spec.hostNetwork),
      volumeMounts: this.#some(0.7, ...(spec.volumes ?? [])).map((volume) => this.#mount(volume)),
      securityContext: this.#chance(0.5) ? this.#security(spec) : undefined,
      terminationMessagePath: this.#maybe(0.1, "/tmp/message", "message"),
      stdin: this.#maybe(0.1, true),
      stdinOnce: this.#maybe(0.1, true),
      tty: this.#maybe(0.1, true),
    };
  }

  /** What only regular containers and sidecars have. */
  #longRunning(): Partial<core.Container> {
    const exec = { command: ["true"] };
    return {
      readinessProbe: this.#maybe(
        0.12,
        { exec, periodSeconds: 1 },
        { exec: { command: [FAILING_COMMAND] } },
      ),
      lifecycle: this.#maybe(0.1, { preStop: { exec } }),
    };
  }

  #restartRules(): Partial<core.Container> {
    if (this.#minor < 35 || !this.#chance(0.2)) return {};
    const action = this.#minor >= 36 ? this.#pick("Restart", "RestartAllContainers") : "Restart";
    return {
      restartPolicy: this.#pick("Never", "OnFailure"),
      restartPolicyRules: this.#maybe(0.7, [
        { action, exitCodes: { operator: "In", values: [42] } },
      ]),
    };
  }

  #podSecurity({ hostNetwork }: Partial<core.PodSpec>): core.PodSecurityContext {
    const sysctls = [
      "net.ipv4.ip_local_port_range",
      "net/ipv4/tcp_syncookies",
      "net.core.somaxconn",
    ] as const;
    return {
      runAsUser: this.#maybe(0.3, 0, 1001),
      runAsGroup: this.#maybe(0.3, 0, 2001),
      runAsNonRoot: this.#maybe(0.05, true),
      fsGroup: this.#maybe(0.3, 3000),
      supplementalGroups: this.#maybe(0.3, [4000], [3000, 4001]),
      supplementalGroupsPolicy: this.#maybe(0.2, "Merge", "Strict"),
      seLinuxOptions: this.#maybe(0.15, { level: "s0:c3,c4", role: "system_r" }),
      seccompProfile: this.#seccomp(),
      sysctls: hostNetwork
        ? undefined
        : this.#maybe(0.3, [
            {
              name: this.#pick(...sysctls, "net.ipv4.tcp_notsent_lowat", "net.ipv4.ip_forward"),
              value: "1",
            },
          ]),
    };
  }

  #network(hostNetwork: boolean | undefined): Partial<core.PodSpec> {
    const dnsPolicy = this.#maybe(
      0.4,
      "ClusterFirst",
      "ClusterFirstWithHostNet",
      "Default",
      "None",
    );
    const dnsConfig: core.PodDNSConfig = {
      nameservers: this.#pick(
        ["192.0.2.1"],
        ["10.96.0.10", "192.0.2.53"],
        ["192.0.2.1", "192.0.2.2", "192.0.2.3"],
      ),
      searches: this.#maybe(0.5, ["a.example", "example.org"], ["b.example.", "b.example."]),
      options: this.#maybe<core.PodDNSConfigOption[]>(
        0.5,
        [{ name: "ndots", value: "2" }],
        [{ name: "edns0" }, { name: "timeout", value: "" }],
      ),
    };
    const setHostnameAsFQDN = this.#maybe(0.15, true);
    return {
      dnsPolicy,
      dnsConfig: dnsPolicy === "None" ? dnsConfig : this.#maybe(0.2, dnsConfig),
      hostname: this.#maybe(0.2, "web"),
      subdomain: this.#maybe(0.2, "sub"),
      setHostnameAsFQDN,
      hostnameOverride:
        this.#minor < 35 || hostNetwork || setHostnameAsFQDN
          ? undefined
          : this.#maybe(0.1, "other.example"),
      hostAliases: this.#maybe(0.1, [{ ip: "192.0.2.7", hostnames: ["a", "b"] }]),
      enableServiceLinks: this.#maybe(0.3, false),
    };
  }

  #spec(): core.PodSpec {
    const namespaces = this.#pick<Partial<core.PodSpec>>(
      ...Array<object>(6).fill({}),
      { hostNetwork: true },
      { hostPID: true, hostIPC: true },
      { shareProcessNamespace: true },
    );
    const base = { ...namespaces, volumes: this.#volumes() };
    const numbers = (...counts: number[]) =>
      Array.from({ length: this.#pick(...counts) }, (_, i) => i);
    return {
      ...base,
      ...this.#network(namespaces.hostNetwork),
      restartPolicy: this.#pick("Always", "OnFailure", "Never"),
      terminationGracePeriodSeconds: this.#maybe(0.3, 0, 1, 60),
      securityContext: this.#chance(0.5) ? this.#podSecurity(base) : undefined,
      runtimeClassName: this.#maybe(0.1, RUNTIME_HANDLER),
      priorityClassName: this.#maybe(0.05, "system-node-critical", "system-cluster-critical"),
      readinessGates: this.#maybe(0.05, [{ conditionType: "example.com/gate" }]),
      resources: this.#maybe<core.ResourceRequirements>(
        0.12,
        { requests: { cpu: "30m", memory: "128Mi" } },
        { requests: { cpu: "30m" }, limits: { cpu: "2", memory: "512Mi" } },
        { limits: { memory: "512Mi" }, requests: { memory: "128Mi" } },
      ),
      initContainers: numbers(0, 0, 0, 1, 2).map((i) => ({
        ...this.#container(`init${i}`, base),
        ...(this.#chance(0.4)
          ? { restartPolicy: "Always", ...this.#longRunning() }
          : this.#restartRules()),
      })),
      containers: numbers(1, 1, 2, 3).map((i) => ({
        ...this.#container(`app${i}`, base),
        ...this.#longRunning(),
        ...this.#restartRules(),
      })),
    };
  }

  /**
   * No container exits twice where it is restarted: the second restart would wait for a backoff.
   */
  #script({ initContainers = [], containers }: core.PodSpec): void {
    for (const { name, restartPolicy } of initContainers)
      if (restartPolicy !== "Always") this.#exitCodes[name] = [0, 0, 0];
    const all = [...initContainers, ...containers];
    if (!this.#chance(0.35)) return;
    const { name } = this.#pick(...all);
    const isInit = name in this.#exitCodes;
    this.#exitCodes[name] = isInit ? this.#pick([], [1, 0, 0], [42, 0, 0]) : [this.#pick(0, 0, 1)];
  }

  #change({
    containers,
    initContainers = [],
    resources,
    restartPolicy,
  }: core.PodSpec): Change | undefined {
    const { name, resources: own = {} } = this.#pick(...containers);
    const hasExited = this.#exitCodes[name] !== undefined;
    const resize = (spec: object): Change => ({
      type: "patch",
      subresource: "resize",
      patch: { spec },
    });
    const debug = {
      name: "debug",
      image: "example.com/app:1",
      targetContainerName: this.#maybe(0.5, name),
    };
    const changes: Change[] = [
      { type: "patch", patch: { metadata: { labels: { app: "changed" } } } },
      {
        type: "patch",
        subresource: "ephemeralcontainers",
        patch: { spec: { ephemeralContainers: [debug] } },
      },
    ];
    // A restart of all containers after a first restart of one would wait for a backoff too.
    if (Object.values(this.#exitCodes).every(([code]) => code === 0) && !hasExited) {
      changes.push({ type: "exit", container: name, code: this.#pick(0, 1, 42, 42) });
      // The image is this pod's alone. While another pod pulls an image for the first time, the
      // policy Never fails for it.
      const image = `example.com/other-${this.#index}:1`;
      changes.push({ type: "patch", patch: { spec: { containers: [{ name, image }] } } });
    }
    if (resources?.limits?.cpu && this.#minor >= 36)
      changes.push(resize({ resources: { requests: { cpu: "40m" }, limits: { cpu: "3" } } }));
    if (!resources && own.limits?.cpu && own.requests?.memory)
      changes.push(
        resize({ containers: [{ name, resources: { limits: { cpu: "700m", memory: "96Mi" } } }] }),
      );
    const init = initContainers.find(
      (c) => c.resources?.limits?.cpu && c.resources.requests?.memory,
    );
    if (!resources && init && restartPolicy && this.#minor >= 36)
      changes.push(
        resize({ initContainers: [{ name: init.name, resources: { limits: { cpu: "700m" } } }] }),
      );
    return this.#maybe(
      0.8,
      ...changes,
      ...changes.filter((c) => c.type === "patch" && c.subresource === "resize"),
    );
  }

  /** Adds at most one volume of the CSI driver: the calls for several would have no order. */
  #storage(name: string, spec: core.PodSpec): Pick<Case, "volume" | "lacksConfigMap"> {
    const readOnly = this.#chance(0.3);
    const csi = {
      driver: DRIVER,
      fsType: this.#maybe(0.5, "ext4"),
      volumeAttributes: { tier: "fast" },
    };
    const claim = { persistentVolumeClaim: { claimName: name, readOnly } };
    const source = this.#maybe<Omit<core.Volume, "name">>(
      0.5,
      claim,
      claim,
      { csi: { ...csi, readOnly } },
      { configMap: { name } },
    );
    if (!source) return { volume: undefined, lacksConfigMap: false };
    const added = { name: "data", ...source };
    spec.volumes!.push(added);
    const isUsed = this.#chance(0.8);
    if (isUsed)
      this.#pick(...spec.initContainers!, ...spec.containers).volumeMounts!.push(
        this.#mount(added),
      );
    const volume: core.PersistentVolume = {
      metadata: {
        annotations: this.#maybe(0.3, { "pv.beta.kubernetes.io/gid": this.#pick("4000", "5000") }),
      },
      spec: {
        capacity: { storage: "1Gi" },
        accessModes: [
          this.#pick("ReadWriteOnce", "ReadWriteMany", "ReadOnlyMany", "ReadWriteOncePod"),
        ],
        mountOptions: this.#maybe(0.3, ["noatime"]),
        csi: { ...csi, volumeHandle: name },
      },
    };
    return {
      volume: source === claim ? volume : undefined,
      lacksConfigMap: isUsed && "configMap" in source,
    };
  }

  /** Returns how many devices the pod's plugin has, which may be too few. */
  #devices(name: string, spec: core.PodSpec): number | undefined {
    const all = [...spec.initContainers!, ...spec.containers];
    if (this.#chance(0.25)) {
      spec.resourceClaims = [{ name: "gpu", resourceClaimName: name }];
      for (const { resources } of this.#some(0.7, ...all))
        resources!.claims = [{ name: "gpu", request: this.#maybe(0.5, "a", "b") }];
    }
    if (!this.#chance(0.25)) return undefined;
    // Of several devices of an init container, upstream would reuse any.
    for (const c of this.#some(0.8, ...all))
      c.resources!.limits = {
        ...c.resources!.limits,
        [resourceOf(name)]: spec.containers.includes(c) ? this.#pick("0", "1", "1", "2") : "1",
      };
    return this.#pick(1, 2, 4, 8);
  }

  #fault(spec: core.PodSpec, hasVolume: boolean, hasDevices: boolean): Fault | undefined {
    const lasting = ["RunPodSandbox", "CreateContainer"];
    const once = ["StopPodSandbox"];
    // Several containers are stopped at once, and a second restart would wait for a backoff.
    if (spec.containers.length + spec.initContainers!.length === 1 && !this.#exitCodes.app0)
      once.push("StartContainer", "StopContainer");
    if (hasVolume) {
      lasting.push("NodeStageVolume", "NodePublishVolume");
      once.push("NodeUnpublishVolume", "NodeUnstageVolume");
    }
    if (spec.resourceClaims) {
      lasting.push("NodePrepareResources");
      once.push("NodeUnprepareResources");
    }
    if (hasDevices) once.push("Allocate");
    const method = this.#maybe(0.4, ...lasting, ...once);
    return method === undefined ? undefined : { method, once: once.includes(method) };
  }

  case(): Case {
    const spec = this.#spec();
    this.#script(spec);
    const metadata = {
      name: `pod-${this.#index}${this.#chance(0.05) ? `-${"x".repeat(55)}.long` : ""}`,
      labels: { app: "generated" },
      annotations: { [EXIT_CODES]: JSON.stringify(this.#exitCodes) },
      finalizers: [FINALIZER],
    };
    const change = this.#change(spec);
    const storage = this.#storage(metadata.name, spec);
    const devices = this.#devices(metadata.name, spec);
    const fault = this.#fault(spec, storage.volume !== undefined, devices !== undefined);
    const exit: Change = { type: "exit", container: "app0", code: this.#pick(0, 1) };
    // Upstream's runtime keeps the init containers that it purges (see keepsSandboxes), so it would
    // skip the second.
    const cut: Change = { type: spec.initContainers!.length > 1 ? "nothing" : "power cut" };
    const outage = this.#pick<Change>(exit, cut, cut, { type: "deletion" }, { type: "nothing" });
    const subresource = change?.type === "patch" ? change.subresource : undefined;
    const skipsChange =
      fault?.method === "StartContainer" ||
      // Both containers are stopped at once, so either call could be the one that fails.
      (fault?.method === "StopContainer" && subresource === "ephemeralcontainers") ||
      // Before 1.37, the API server rejects the resize of a pod with claims.
      (spec.resourceClaims && subresource === "resize");
    const pod: core.Pod = { apiVersion: "v1", kind: "Pod", metadata, spec };
    return { pod, ...storage, devices, fault, outage, change: skipsChange ? undefined : change };
  }
}

/** @param version of upstream's kubelet, which decides the features that are used */
export const generateCase = (seed: number, index: number, version: string): Case =>
  new Generator(seed, index, version).case();
