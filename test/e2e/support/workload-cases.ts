// Seeded workloads for real nodes: healthy ones that take their time, and broken ones with their cause.
import { BOX } from "./images.ts";

export interface WorkloadCase {
  /** Also its namespace. */
  name: string;
  /** Applied one after the other, each once the workload has rolled out. */
  steps: object[][];
  /** The object whose explanation has the cause. */
  subject: { apiVersion: string; kind: string };
  /** Whether requests are sent to its Ingress: from the start if it is broken, or else once it serves. */
  isVisited?: boolean;
  /** Absent if it is healthy. */
  cause?: RegExp;
  verdict?: "failed" | "in progress";
}

/** The name of each case's workload, Service and Ingress. */
export const APP = "app";

const labels = { app: APP };
const metadata = { name: APP };
const shell = (script: string) => ({ name: "c", image: BOX, command: ["sh", "-c", script] });
const serve = (port: number | string, before = "true") =>
  shell(`${before}; echo ok >/tmp/index.html; exec busybox httpd -f -p ${port} -h /tmp`);
const probe = (port: number, path = "/") => ({ httpGet: { port, path }, periodSeconds: 2 });

function workload(kind: string, container: object, pod: object = {}, more: object = {}) {
  const spec = { terminationGracePeriodSeconds: 1, containers: [container], ...pod };
  const template = { metadata: { labels }, spec };
  if (kind === "Pod") return { apiVersion: "v1", kind, metadata: { ...metadata, labels }, spec };
  if (kind !== "Job") {
    const selector = { matchLabels: labels };
    return { apiVersion: "apps/v1", kind, metadata, spec: { selector, template, ...more } };
  }
  template.spec = { restartPolicy: "Never", ...spec } as typeof spec;
  return { apiVersion: "batch/v1", kind, metadata, spec: { template, ...more } };
}

function exposure(namespace: string, targetPort: number, selector = labels): object[] {
  const backend = { service: { name: APP, port: { number: 80 } } };
  const http = { paths: [{ path: "/", pathType: "Prefix", backend }] };
  const rules = [{ host: `${namespace}.localhost`, http }];
  return [
    {
      apiVersion: "v1",
      kind: "Service",
      metadata,
      spec: { selector, ports: [{ port: 80, targetPort }] },
    },
    { apiVersion: "networking.k8s.io/v1", kind: "Ingress", metadata, spec: { rules } },
  ];
}

const quota = (pods: number) => ({
  apiVersion: "v1",
  kind: "ResourceQuota",
  metadata,
  spec: { hard: { pods } },
});

const claim = (spec: object) => ({
  apiVersion: "v1",
  kind: "PersistentVolumeClaim",
  metadata,
  spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Mi" } }, ...spec },
});
const mounted = { volumes: [{ name: "v", persistentVolumeClaim: { claimName: APP } }] };

/** @param node a node's name, and requests for over half of its CPUs and of its memory */
export function workloadCases(
  random: () => number,
  node: { name: string; cpu: string; memory: string },
): WorkloadCase[] {
  const between = (min: number, max: number): number =>
    min + Math.floor(random() * (max - min + 1));
  const pick = <T>(...items: T[]): T => items[between(0, items.length - 1)]!;
  const anyServer = (): string => pick("Deployment", "StatefulSet", "DaemonSet", "Pod");
  const anyKind = (): string => pick(anyServer(), anyServer(), "Job");
  const port = between(3000, 3999);
  const code = between(2, 99);
  /** Seconds. */
  const slow = (): number => between(20, 40);
  const pinned = { nodeSelector: { "kubernetes.io/hostname": node.name } };
  const server = { ...serve(port), readinessProbe: probe(port) };
  const ingress = { apiVersion: "networking.k8s.io/v1", kind: "Ingress" };

  type Workload = ReturnType<typeof workload>;
  const healthy = (name: string, subject: Workload, ...others: object[]): WorkloadCase => ({
    name,
    subject,
    steps: [[...others, subject]],
  });
  const broken = (
    name: string,
    cause: RegExp,
    subject: Workload,
    ...others: object[]
  ): WorkloadCase => ({
    ...healthy(name, subject, ...others),
    cause,
    verdict: "in progress",
  });
  const failed = (...args: Parameters<typeof broken>): WorkloadCase => ({
    ...broken(...args),
    verdict: "failed",
  });
  const unreachable = (
    name: string,
    cause: RegExp,
    container: object,
    target: number,
    selector = labels,
  ): WorkloadCase => ({
    ...failed(name, cause, workload(anyServer(), container), ...exposure(name, target, selector)),
    subject: ingress,
    isVisited: true,
  });
  /** The old pods stop slowly. */
  function rollout(
    name: string,
    extra: object,
    pod: object,
    spec: object,
    others: object[] = [],
  ): WorkloadCase {
    const seconds = slow();
    const lifecycle = { preStop: { sleep: { seconds } } };
    const [first, second] = ["1", "2"].map((value) =>
      workload(
        "Deployment",
        { ...server, ...extra, lifecycle, env: [{ name: "REVISION", value }] },
        { ...pod, terminationGracePeriodSeconds: seconds + 1 },
        spec,
      ),
    );
    return { name, subject: first!, steps: [[...others, first!], [second!]] };
  }
  const inPlace = { strategy: { rollingUpdate: { maxSurge: 0, maxUnavailable: 1 } } };
  const failsTwice = "echo x >>/v/runs; test $(busybox wc -l </v/runs) -gt 2";

  return [
    healthy(
      "slow-server",
      workload(anyServer(), { ...serve(port, `sleep ${slow()}`), readinessProbe: probe(port) }),
    ),
    healthy(
      "warming-up",
      workload(anyServer(), {
        ...serve(port, `(sleep ${slow()}; echo >/tmp/warm) & true`),
        [pick("readinessProbe", "startupProbe")]: { ...probe(port, "/warm"), failureThreshold: 99 },
      }),
    ),
    healthy(
      "migration",
      workload(anyServer(), server, {
        initContainers: [{ ...shell(`sleep ${slow()}`), name: "migrate" }],
      }),
    ),
    healthy("volume", workload(pick("Deployment", "Pod"), server, mounted), claim({})),
    rollout("full-node", { resources: { requests: { cpu: node.cpu } } }, pinned, inPlace),
    rollout("full-quota", {}, {}, inPlace, [quota(1)]),
    {
      ...rollout(
        "under-traffic",
        {},
        {},
        { replicas: 2, ...pick<object>({}, inPlace) },
        exposure("under-traffic", port),
      ),
      isVisited: true,
    },
    healthy(
      "job-in-turns",
      workload(
        "Job",
        { ...shell(`sleep ${between(5, 10)}`), resources: { requests: { memory: node.memory } } },
        pinned,
        { parallelism: 3, completions: 3 },
      ),
    ),
    healthy(
      "job-of-two",
      workload(
        "Job",
        {},
        { containers: [shell("true"), { ...shell(`sleep ${slow()}`), name: "d" }] },
      ),
    ),
    healthy(
      "job-retry",
      workload(
        "Job",
        { ...shell(failsTwice), volumeMounts: [{ name: "v", mountPath: "/v" }] },
        { ...mounted, restartPolicy: pick("Never", "OnFailure") },
      ),
      claim({}),
    ),

    failed(
      "crash",
      new RegExp(`exited with code ${code}\\b.*no column ${port}`, "s"),
      workload(anyServer(), shell(`echo no column ${port}; exit ${code}`)),
    ),
    failed("no-server", /exited with code 0.*usage/s, workload(anyServer(), shell("echo usage"))),
    failed(
      "liveness",
      /Liveness probe failed.*8080/s,
      workload(anyServer(), {
        ...serve(port),
        livenessProbe: { ...probe(8080), failureThreshold: 1 },
      }),
    ),
    failed(
      "init-crash",
      new RegExp(`migrate exited with code ${code}\\b`),
      workload(anyServer(), server, {
        initContainers: [{ ...shell(`exit ${code}`), name: "migrate" }],
      }),
    ),
    failed(
      "no-command",
      /executable file not found/,
      workload(anyServer(), { ...server, command: ["nope"] }),
    ),
    failed(
      "job-never",
      new RegExp(`BackoffLimitExceeded.*exited with code ${code}\\b`, "s"),
      workload("Job", shell(`exit ${code}`), {}, { backoffLimit: 0 }),
    ),
    failed(
      "job-deleted-pod",
      new RegExp(`BackoffLimitExceeded.*exited with code ${code}\\b`, "s"),
      workload("Job", shell(`exit ${code}`), { restartPolicy: "OnFailure" }, { backoffLimit: 1 }),
    ),
    failed(
      "deadline",
      /ProgressDeadlineExceeded.*statuscode: 404/s,
      workload(
        "Deployment",
        { ...server, readinessProbe: probe(port, "/nope") },
        {},
        { progressDeadlineSeconds: 5 },
      ),
    ),
    broken(
      "no-image",
      /nope:1/,
      workload(anyKind(), { ...server, image: "nope:1", imagePullPolicy: "Never" }),
    ),
    broken(
      "no-secret",
      /secret "db" not found/,
      workload(
        anyKind(),
        ...pick<[object, object]>(
          [{ ...server, envFrom: [{ secretRef: { name: "db" } }] }, {}],
          [
            { ...server, volumeMounts: [{ name: "v", mountPath: "/v" }] },
            { volumes: [{ name: "v", secret: { secretName: "db" } }] },
          ],
        ),
      ),
    ),
    broken(
      "too-large",
      /Insufficient cpu/,
      workload(anyKind(), { ...server, resources: { requests: { cpu: "1000" } } }),
    ),
    broken(
      "no-quota",
      /exceeded quota/,
      workload(pick("Deployment", "StatefulSet", "DaemonSet", "Job"), server),
      quota(0),
    ),
    broken(
      "shared-volume",
      /PersistentVolumeClaim.*ReadWrite/s,
      workload(pick("Deployment", "Pod", "Job"), server, mounted),
      claim({ accessModes: ["ReadWriteMany"] }),
    ),
    broken(
      "no-class",
      /"ssd" not found/,
      workload(anyKind(), server, mounted),
      claim({ storageClassName: "ssd" }),
    ),
    broken(
      "rejected",
      /forbidden sysctl/,
      workload(pick("Deployment", "StatefulSet", "DaemonSet"), server, {
        securityContext: { sysctls: [{ name: "net.core.somaxconn", value: "1" }] },
      }),
    ),
    unreachable(
      "probe-port",
      new RegExp(`probe asks for port 8080, but the pod listens only on ${port}`),
      { ...server, ports: [{ containerPort: 8080 }], readinessProbe: probe(8080) },
      8080,
    ),
    unreachable(
      "target-port",
      new RegExp(`port 8080, but pod \\S+ listens only on ${port}`),
      server,
      8080,
    ),
    unreachable("loopback", /only on 127\.0\.0\.1/, serve(`127.0.0.1:${port}`), port),
    unreachable("selector", /no pod has the labels app=typo/, server, port, { app: "typo" }),
  ];
}
