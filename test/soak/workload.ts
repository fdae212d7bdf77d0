// A typical workload: rollouts, pod deletions, Jobs, Services, policies, exec, logs and large
// lists.
import type * as apps from "../../src/api/gen/apps/v1.ts";
import type * as batch from "../../src/api/gen/batch/v1.ts";
import type * as core from "../../src/api/gen/core/v1.ts";
import { StatusError } from "../../src/api/status.ts";
import type { HttpTransport } from "../../src/client/http.ts";
import type { Target } from "../../src/client/transport.ts";
import { type TestCluster, until } from "../e2e/support/cluster.ts";
import { BOX } from "../e2e/support/images.ts";
import type { Choose } from "./faults.ts";

export const NAMESPACE = "soak";
export const PORT = 8080;
export const WEB_REPLICAS = 3;
export const MAX_SURGE = 1;
/** The number of unchanging objects, which take several pages to list. */
const STATIC_OBJECTS = 500;
const PAGE = 60;
const TOLERATION_SECONDS = 5;

const targetOf = (resource: string, group = "", name?: string): Target => ({
  group,
  version: "v1",
  resource,
  namespace: NAMESPACE,
  ...(name === undefined ? {} : { name }),
});
export const pods = targetOf("pods");

/** Serves the app and pod name. */
const SERVE = `mkdir -p /tmp/www; echo "$APP $POD" > /tmp/www/index.html; echo started; exec busybox httpd -f -p ${PORT} -h /tmp/www`;
/** Continues the count from the volume's previous pod. */
const COUNT = `n=$(busybox tail -n 1 /data/count 2>/dev/null || echo 0); echo started
while :; do n=$((n + 1)); echo $n >> /data/count; busybox usleep 200000; done`;

const field = (name: string, fieldPath: string) => ({
  name,
  valueFrom: { fieldRef: { fieldPath } },
});

function template(app: string, script: string, overrides: object = {}) {
  const tolerations = ["not-ready", "unreachable"].map((reason) => {
    return {
      key: `node.kubernetes.io/${reason}`,
      operator: "Exists",
      effect: "NoExecute",
      tolerationSeconds: TOLERATION_SECONDS,
    };
  });
  const container = {
    name: "main",
    image: BOX,
    imagePullPolicy: "IfNotPresent",
    command: ["sh", "-c", script],
    env: [
      { name: "APP", value: app },
      field("POD", "metadata.name"),
      field("POD_UID", "metadata.uid"),
    ],
    ...overrides,
  };
  return {
    metadata: { labels: { app } },
    spec: { terminationGracePeriodSeconds: 3, tolerations, containers: [container] },
  };
}

const served = {
  readinessProbe: { httpGet: { path: "/", port: PORT }, periodSeconds: 1 },
  // Keep serving until every node has removed the endpoint.
  lifecycle: { preStop: { sleep: { seconds: 2 } } },
};
const selector = (app: string) => ({ matchLabels: { app } });

const deployment = (name: string, replicas: number) => ({
  apiVersion: "apps/v1",
  kind: "Deployment",
  metadata: { name },
  spec: {
    replicas,
    selector: selector(name),
    strategy: { rollingUpdate: { maxSurge: MAX_SURGE, maxUnavailable: 1 } },
    template: template(name, SERVE, served),
  },
});

const statefulSet = (name: string, spec: object) => ({
  apiVersion: "apps/v1",
  kind: "StatefulSet",
  metadata: { name },
  spec: { serviceName: name, selector: selector(name), ...spec },
});

const claim = {
  metadata: { name: "data" },
  spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Mi" } } },
};

const objects: [Target, object][] = [
  [
    targetOf("networkpolicies", "networking.k8s.io"),
    {
      apiVersion: "networking.k8s.io/v1",
      kind: "NetworkPolicy",
      metadata: { name: "vault" },
      spec: {
        podSelector: selector("vault"),
        ingress: [{ from: [{ podSelector: selector("friend") }] }],
      },
    },
  ],
  ...(["web", "vault", "friend", "stranger"] as const).map((name): [Target, object] => [
    targetOf("deployments", "apps"),
    deployment(name, name === "web" ? WEB_REPLICAS : 1),
  ]),
  // One StatefulSet without a volume, and one with.
  [
    targetOf("statefulsets", "apps"),
    statefulSet("single", { replicas: 1, template: template("single", SERVE, served) }),
  ],
  [
    targetOf("statefulsets", "apps"),
    statefulSet("counter", {
      replicas: 2,
      template: template("counter", COUNT, {
        volumeMounts: [{ name: "data", mountPath: "/data" }],
      }),
      volumeClaimTemplates: [claim],
    }),
  ],
  [
    targetOf("services"),
    {
      apiVersion: "v1",
      kind: "Service",
      metadata: { name: "web" },
      spec: { selector: { app: "web" }, ports: [{ port: 80, targetPort: PORT }] },
    },
  ],
];

const staticNames = Array.from(
  { length: STATIC_OBJECTS },
  (_, i) => `shelf-${String(i).padStart(4, "0")}`,
);

class InvalidResponse extends Error {}

/** Any other error is expected under faults. */
const isClientError = (e: unknown): e is StatusError =>
  e instanceof StatusError && e.code < 500 && e.code !== 429;

export class Workload {
  readonly #api: HttpTransport;
  readonly #cluster: TestCluster;
  readonly #pick: Choose;
  #sequence = 0;
  #stopped = false;
  #running: Promise<void> | undefined;
  #failure: unknown;
  /** How often each action completed. */
  readonly done = new Map<string, number>();

  constructor(cluster: TestCluster, api: HttpTransport, pick: Choose) {
    this.#cluster = cluster;
    this.#api = api;
    this.#pick = pick;
  }

  /** Creates the objects, and starts changing them once all pods run. */
  async start(): Promise<void> {
    for (const [target, object] of objects) await this.#create(target, object);
    for (const name of staticNames)
      await this.#create(targetOf("configmaps"), {
        apiVersion: "v1",
        kind: "ConfigMap",
        metadata: { name, labels: { soak: "shelf" } },
      });
    await this.settled();
    this.#running = this.#run().catch((error) => {
      this.#failure = error;
    });
  }

  /** Retries. A 409 means that an earlier attempt succeeded. */
  async #create(target: Target, object: object): Promise<void> {
    const alreadyExists = (error: unknown) => error instanceof StatusError && error.code === 409;
    await until("an object to be made", () =>
      this.#api.create(target, object).catch((error) => {
        if (!alreadyExists(error)) throw error;
        return true;
      }),
    );
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#running;
    if (this.#failure) throw this.#failure;
  }

  /** Waits until all replicas are ready and every Job is complete. */
  async settled(): Promise<void> {
    await until(
      "all that was asked for to be there",
      async () => {
        const [deployments, sets, jobs] = await Promise.all([
          this.#api.list<apps.Deployment>(targetOf("deployments", "apps")),
          this.#api.list<apps.StatefulSet>(targetOf("statefulsets", "apps")),
          this.#api.list<batch.Job>(targetOf("jobs", "batch")),
        ]);
        const pending = [
          ...deployments.items
            .filter(({ metadata, spec, status }) => {
              const all = [status?.replicas, status?.updatedReplicas, status?.availableReplicas];
              return (
                status?.observedGeneration !== metadata?.generation ||
                all.some((n) => n !== spec?.replicas)
              );
            })
            .map((d) => `Deployment ${d.metadata?.name}: ${JSON.stringify(d.status)}`),
          ...sets.items
            .filter(({ spec, status }) =>
              [status?.replicas, status?.readyReplicas].some((n) => n !== spec?.replicas),
            )
            .map((s) => `StatefulSet ${s.metadata?.name}: ${JSON.stringify(s.status)}`),
          ...jobs.items
            .filter(({ spec, status }) => status?.succeeded !== spec?.completions)
            .map((j) => `Job ${j.metadata?.name}: ${JSON.stringify(j.status)}`),
        ];
        if (pending.length > 0) throw new Error(pending.join("; "));
        return true;
      },
      // Restarts back off.
      { productDelay: 80_000 },
    );
  }

  /** Throws unless each volume has an unbroken count. */
  async checkVolumes(): Promise<void> {
    for (const pod of ["counter-0", "counter-1"]) {
      const numbers = (
        await this.#cluster.kubectl(["exec", "-n", NAMESPACE, pod, "--", "cat", "/data/count"])
      )
        .trim()
        .split("\n");
      const wrong = numbers.findIndex((n, i) => Number(n) !== i + 1);
      if (wrong >= 0)
        throw new Error(
          `the volume of ${pod} has ${numbers.slice(Math.max(0, wrong - 3), wrong + 3)} from line ${wrong - 2} on`,
        );
    }
  }

  async remove(): Promise<void> {
    await this.#cluster.kubectl(["delete", "namespace", NAMESPACE, "--timeout=120s"], {
      timeout: 130_000,
    });
  }

  async #run(): Promise<void> {
    while (!this.#stopped) {
      const name = this.#pick(Object.keys(this.#actions));
      try {
        await this.#actions[name]!();
        this.done.set(name, (this.done.get(name) ?? 0) + 1);
      } catch (error) {
        if (error instanceof InvalidResponse) throw error;
        if (isClientError(error) && ![404, 409, 410].includes(error.code))
          throw new Error(`${name}: ${error.message}`, { cause: error });
      }
      await Bun.sleep(500);
    }
  }

  readonly #actions: Record<string, () => Promise<unknown>> = {
    rollout: () => {
      const name = this.#pick(["web", "web", "vault", "stranger", "friend"]);
      const annotations = { round: `${++this.#sequence}` };
      return this.#api.patch({ ...targetOf("deployments", "apps"), name }, "merge", {
        spec: { template: { metadata: { annotations } } },
      });
    },
    "delete a pod": async () => {
      const { items } = await this.#api.list<core.Pod>(pods);
      const name = this.#pick(items).metadata!.name!;
      await this.#api.delete({ ...pods, name });
    },
    job: async () => {
      const name = `job-${++this.#sequence}`;
      const { metadata, spec } = template(name, "echo started");
      const { items } = await this.#api.list<batch.Job>(targetOf("jobs", "batch"));
      for (const job of items.slice(0, -3)) {
        if (job.status?.succeeded === 2)
          await this.#api.delete(
            { ...targetOf("jobs", "batch"), name: job.metadata!.name! },
            { propagationPolicy: "Background" },
          );
      }
      await this.#api.create(targetOf("jobs", "batch"), {
        apiVersion: "batch/v1",
        kind: "Job",
        metadata: { name },
        spec: {
          completions: 2,
          parallelism: 2,
          backoffLimit: 20,
          template: { metadata, spec: { ...spec, restartPolicy: "Never" } },
        },
      });
    },
    service: async () => {
      const name = `other-${++this.#sequence}`;
      const target = { ...targetOf("services"), name };
      await this.#api.create(targetOf("services"), {
        apiVersion: "v1",
        kind: "Service",
        metadata: { name },
        spec: {
          type: "NodePort",
          selector: { app: "web" },
          ports: [{ port: 80, targetPort: PORT }],
        },
      });
      await Bun.sleep(1000);
      await this.#api.delete(target);
    },
    policy: async () => {
      const name = `other-${++this.#sequence}`;
      const policies = targetOf("networkpolicies", "networking.k8s.io");
      await this.#api.create(policies, {
        apiVersion: "networking.k8s.io/v1",
        kind: "NetworkPolicy",
        metadata: { name },
        spec: {
          podSelector: selector(this.#pick(["friend", "stranger", "vault"])),
          ingress: [{ from: [{ podSelector: selector("friend") }] }],
        },
      });
      await Bun.sleep(1000);
      await this.#api.delete({ ...policies, name });
    },
    "exec and logs": async () => {
      const { items } = await this.#api.list<core.Pod>(pods, { labelSelector: "app=web" });
      const name = this.#pick(items).metadata!.name!;
      const on = ["-n", NAMESPACE, name];
      const [executed, logged] = await Promise.all([
        this.#cluster.tryKubectl(["exec", ...on, "--", "sh", "-c", "echo $POD"], {
          timeout: 10_000,
        }),
        this.#cluster.tryKubectl(["logs", ...on], { timeout: 10_000 }),
      ]);
      // kubectl may fall back to SPDY, where it treats a dropped connection as success.
      if (executed.code === 0 && !["", `${name}\n`].includes(executed.stdout))
        throw new InvalidResponse(`exec in ${name} printed ${JSON.stringify(executed.stdout)}`);
      if (logged.code === 0 && !["", "started\n"].includes(logged.stdout))
        throw new InvalidResponse(`the log of ${name} has ${JSON.stringify(logged.stdout)}`);
    },
    "large list": async () => {
      const names: string[] = [];
      let next: string | undefined;
      do {
        const page = await this.#api.list(targetOf("configmaps"), {
          labelSelector: "soak=shelf",
          limit: PAGE,
          continue: next,
        });
        names.push(...page.items.map(({ metadata }) => metadata.name!));
        next = page.metadata.continue;
      } while (next);
      const missing = staticNames.filter((name) => !names.includes(name));
      if (names.length !== STATIC_OBJECTS || missing.length > 0)
        throw new InvalidResponse(
          `a list of ${STATIC_OBJECTS} objects has ${names.length}, and not ${missing.slice(0, 5).join(", ")}`,
        );
    },
  };
}
