// Compares the Events that both kubelets record for their nodes, and for pods that each have one
// kind of trouble. Counts and order depend on timing, so only the distinct Events are compared.
import { expect } from "bun:test";
import type * as core from "../../../src/api/gen/core/v1.ts";
import { coreEvents, nodes, pods } from "../../../src/client/resources.ts";
import type { ApiTransport } from "../../../src/client/transport.ts";
import { eventually, until } from "../../../src/testing/until.ts";
import type { Side } from "./kubelets.ts";
import { EXIT_CODES, FAILING_COMMAND, MISSING_IMAGE } from "./recording-runtime.ts";

interface Case {
  /** The reason of the Event that comes last. */
  last: string;
  container?: Partial<core.Container>;
  spec?: Partial<core.PodSpec>;
  exitCodes?: readonly number[];
}

const fails = { exec: { command: [FAILING_COMMAND] } };
const failingProbe = { ...fails, periodSeconds: 1, failureThreshold: 1 };
const missingImage = `example.com/${MISSING_IMAGE}:1`;

const cases: Readonly<Record<string, Case>> = {
  present: { last: "Started" },
  // While upstream pulls an image, it pulls it for every other pod too.
  pulled: { last: "Started", container: { image: "example.com/own:1", imagePullPolicy: "Always" } },
  "pull-error": { last: "BackOff", container: { image: missingImage } },
  "never-pulled": { last: "Failed", container: { image: missingImage, imagePullPolicy: "Never" } },
  "invalid-image": { last: "Failed", container: { image: "Example.com/App:1" } },
  "pull-secret": { last: "Started", spec: { imagePullSecrets: [{ name: "absent" }] } },
  "absent-env": { last: "Failed", container: { envFrom: [{ configMapRef: { name: "absent" } }] } },
  "absent-volume": {
    last: "FailedMount",
    container: { volumeMounts: [{ name: "v", mountPath: "/v" }] },
    spec: { volumes: [{ name: "v", configMap: { name: "absent" } }] },
  },
  "root-user": { last: "Failed", container: { securityContext: { runAsNonRoot: true } } },
  crashing: { last: "BackOff", exitCodes: [1, 1, 1, 1, 1, 1] },
  unready: { last: "Unhealthy", container: { readinessProbe: failingProbe } },
  "unknown-port": {
    last: "Unhealthy",
    container: { readinessProbe: { httpGet: { port: "web" }, periodSeconds: 1 } },
  },
  dead: {
    last: "Killing",
    container: { livenessProbe: failingProbe },
    spec: { restartPolicy: "Never" },
  },
  "not-started": {
    last: "Killing",
    container: { startupProbe: failingProbe },
    spec: { restartPolicy: "Never" },
  },
  "post-start": {
    last: "Killing",
    container: { lifecycle: { postStart: fails } },
    spec: { restartPolicy: "Never" },
  },
  "other-node": { last: "NodeAffinity", spec: { nodeSelector: { pool: "other" } } },
  "host-name": {
    last: "FailedCreatePodSandBox",
    spec: { hostname: "h".repeat(60), subdomain: "s", setHostnameAsFQDN: true },
  },
};

/** See the accepted differences. */
const omittedReasons = ["CgroupV1", "InvalidDiskCapacity"];

function podOf(name: string, nodeName: string, { container, spec, exitCodes }: Case): core.Pod {
  return {
    metadata: { name, annotations: { [EXIT_CODES]: JSON.stringify({ c: exitCodes }) } },
    spec: {
      nodeName,
      automountServiceAccountToken: false,
      containers: [{ name: "c", image: "example.com/app:1", ...container }],
      ...spec,
    },
  };
}

/** The distinct Events of a side's kubelet, as lines. */
async function eventsOf(api: ApiTransport, { name: side }: Side): Promise<string[]> {
  const { items } = await api.list<core.Event>(coreEvents);
  const lines = items
    .filter(({ source, reason }) => source?.host === side && !omittedReasons.includes(reason!))
    .map(({ involvedObject: { name, fieldPath = "" }, type, reason, message }) =>
      `${name} ${reason} ${type} ${fieldPath}: ${message}`
        .replaceAll(side, "node")
        .replace(/\([-0-9a-f]{36}\)/g, "(UID)")
        .replace(/in \S+ \(\S+ including/, "in TIME (TIME including")
        // Upstream has the plural only with the test's configMapAndSecretChangeDetectionStrategy.
        .replace('configmaps "', 'configmap "'),
    );
  return [...new Set(lines)].sort();
}

export async function compareEvents(
  api: ApiTransport,
  sides: readonly [Side, Side],
): Promise<void> {
  const onBoth = <T>(act: (side: Side) => Promise<T>) => Promise.all(sides.map(act));
  const cordon = (unschedulable: boolean) =>
    onBoth(({ name }) => api.patch({ ...nodes, name }, "merge", { spec: { unschedulable } }));
  await cordon(true);
  for (const [name, each] of Object.entries(cases))
    await onBoth((side) =>
      api.create({ ...pods, namespace: side.name }, podOf(name, side.name, each)),
    );
  const awaited = [
    ...Object.entries(cases).map(([name, { last }]) => `${name} ${last} `),
    "node NodeNotSchedulable ",
  ];
  const absent = async (): Promise<string[]> => {
    const lines = await eventsOf(api, sides[1]);
    return awaited.filter((start) => !lines.some((line) => line.startsWith(start)));
  };
  await until("upstream's Events", async () => (await absent()).length === 0, { details: absent });
  await eventually(async () => {
    const [ours, theirs] = await onBoth((side) => eventsOf(api, side));
    expect(ours).toEqual(theirs!);
  });
  await cordon(false);
  for (const name of Object.keys(cases))
    await onBoth((side) =>
      api.delete({ ...pods, namespace: side.name, name }, { gracePeriodSeconds: 0 }),
    );
}
