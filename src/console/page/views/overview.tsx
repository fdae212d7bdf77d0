/** @jsxImportSource preact */
// The health of the cluster, or of one namespace.

import type * as core from "../../../api/gen/core/v1.ts";
import type * as discovery from "../../../api/gen/discovery/v1.ts";
import type * as networking from "../../../api/gen/networking/v1.ts";
import type { KubeObject } from "../../../api/object.ts";
import { type ApiError, getJson } from "../client/api.ts";
import { useKinds } from "../client/discover.ts";
import { list, useLoaded, usePolled } from "../client/objects.ts";
import { backend } from "../model/backend.ts";
import { INGRESSES, ingressHealthChecker } from "../model/endpoints.ts";
import { type Health, healthOf, needsAttention } from "../model/health.ts";
import { type Kind, pathOf, titleOf } from "../model/kind.ts";
import { type Evidence, reasonOf } from "../model/reasons.ts";
import { EventTable, newestFirst } from "../ui/events.tsx";
import { lazy } from "../ui/lazy.tsx";
import { Badge, Card, TableCard } from "../ui/parts.tsx";
import { linkTo, useNamespace } from "../ui/route.ts";
import { ApiHealth, ClusterErrors, StoreMembers } from "./store.tsx";
import { MachineTable, UsageTiles, useMachines } from "./usage.tsx";

const LastHour = lazy(async () => (await import("./last-hour.tsx")).LastHour);

/** Milliseconds. */
const POLL_INTERVAL_MS = 10_000;
const MAX_WARNINGS = 10;
const MAX_UNHEALTHY = 50;

/** The kinds that have a tile, and all kinds whose health is checked. */
const tileKinds = ["nodes", "pods", "deployments.apps"];
const checkedKinds = [
  ...tileKinds,
  "statefulsets.apps",
  "daemonsets.apps",
  "jobs.batch",
  "persistentvolumeclaims",
  INGRESSES,
];

interface KindList {
  kind: Kind;
  objects: readonly KubeObject[];
  unhealthy: readonly { object: KubeObject; health: Health }[];
  problem?: ApiError;
}

/**
 * Builds the health check for Ingress backends. Returns undefined if Services or EndpointSlices
 * cannot be listed.
 */
function loadIngressCheck(
  namespace: string,
  signal: AbortSignal,
): Promise<ReturnType<typeof ingressHealthChecker> | undefined> {
  const path = (group: string, plural: string) =>
    pathOf({ group, version: "v1", plural, namespaced: true }, namespace);
  return Promise.all([
    list<core.Service>(path("", "services"), {}, signal),
    list<discovery.EndpointSlice>(path("discovery.k8s.io", "endpointslices"), {}, signal),
  ]).then(
    (lists) => ingressHealthChecker(...lists),
    () => undefined,
  );
}

async function listOf(kind: Kind, namespace: string, signal: AbortSignal): Promise<KindList> {
  try {
    const warnings = kind.id === "events" ? "&fieldSelector=type%3DWarning" : "";
    // resourceVersion=0 reads from the watch cache, which is fresh enough here.
    const { items } = await getJson<{ items: KubeObject[] }>(
      `${pathOf(kind, namespace)}?resourceVersion=0${warnings}`,
      { signal },
    );
    const check =
      kind.id === INGRESSES && items.length > 0
        ? await loadIngressCheck(namespace, signal)
        : undefined;
    const unhealthy = items.flatMap((object) => {
      const health = healthOf(kind.id, object) ?? check?.(object as networking.Ingress);
      return health && needsAttention(health) ? [{ object, health }] : [];
    });
    return { kind, objects: items, unhealthy };
  } catch (error) {
    return { kind, objects: [], unhealthy: [], problem: error as ApiError };
  }
}

function Tile({
  of: { kind, objects, unhealthy },
  namespace,
}: {
  of: KindList;
  namespace: string;
}) {
  const tone = unhealthy.some(({ health }) => health.tone === "bad") ? "bad" : "busy";
  return (
    <li>
      <a class="card" href={linkTo(kind.id, kind.namespaced ? namespace : undefined)}>
        <span>{titleOf(kind)}</span>
        <strong>{objects.length}</strong>
        {unhealthy.length > 0 ? (
          <span
            class={tone}
          >{`${unhealthy.length} ${unhealthy.length === 1 ? "needs" : "need"} attention`}</span>
        ) : (
          objects.length > 0 && <span class="good">All healthy</span>
        )}
      </a>
    </li>
  );
}

/** Shows a single message for all failed list requests. */
function Problems({ of, namespace }: { of: readonly KindList[]; namespace: string }) {
  const failed = of.filter(({ problem }) => problem);
  const other = failed.find(({ problem }) => problem!.code !== 403);
  if (other) return <p role="alert">{other.problem!.message}</p>;
  if (failed.length === 0) return null;
  return (
    <div class="notice">
      <strong>
        Your RBAC permissions do not include listing{" "}
        {failed.map(({ kind }) => titleOf(kind)).join(", ")}.
      </strong>
      <p>
        {namespace ? "Choose another namespace" : "Choose a namespace that you can access"}, or run{" "}
        <code>kubun console</code> to sign in with your kubeconfig.
      </p>
      <small>{failed[0]!.problem!.message}</small>
    </div>
  );
}

export function Overview() {
  const kinds = useKinds();
  const namespace = useNamespace();
  const listedKinds = [...checkedKinds, "events"].flatMap((id) =>
    kinds.filter((kind) => kind.id === id),
  );
  const { value: lists = [] } = usePolled(
    (signal) => Promise.all(listedKinds.map((kind) => listOf(kind, namespace, signal))),
    [namespace],
    POLL_INTERVAL_MS,
  );
  const { value: version } = useLoaded(
    (signal) => getJson<{ gitVersion: string }>("/version", { signal }),
    [],
  );
  const objectsOf = <T,>(id: string) =>
    (lists.find(({ kind }) => kind.id === id)?.objects ?? []) as T[];
  const machines = useMachines(objectsOf<core.Node>("nodes"));
  const allWarnings = newestFirst(objectsOf<core.Event>("events"));
  const warnings = allWarnings.slice(0, MAX_WARNINGS);
  const unhealthy = lists.flatMap(({ kind, unhealthy }) =>
    unhealthy.map((one) => ({ kind, ...one })),
  );
  const unhealthyPods = unhealthy
    .filter(({ kind }) => kind.id === "pods")
    .map(({ object }) => object as core.Pod);
  const evidence: Evidence = { pods: unhealthyPods, warnings: allWarnings, now: backend.now() };
  return (
    <div class="view">
      <div class="bar">
        <h1>Overview</h1>
        {version && <span>Kubernetes {version.gitVersion}</span>}
        <div class="actions">
          <ApiHealth />
        </div>
      </div>
      <ClusterErrors />
      <Problems of={lists} namespace={namespace} />
      <ul class="tiles">
        {lists.map(
          (one) =>
            tileKinds.includes(one.kind.id) &&
            !one.problem && <Tile key={one.kind.id} of={one} namespace={namespace} />,
        )}
        <UsageTiles machines={machines} />
      </ul>
      <TableCard
        title="Needs attention"
        aside={
          unhealthy.length > MAX_UNHEALTHY && (
            <small>{`${MAX_UNHEALTHY} of ${unhealthy.length}`}</small>
          )
        }
        columns={["Object", "Status", "Namespace", "Details"]}
        rows={unhealthy
          .slice(0, MAX_UNHEALTHY)
          .map(({ kind, object, health }) => [
            [
              <small>{kind.kind} </small>,
              <a href={linkTo(kind.id, object.metadata.namespace, object.metadata.name)}>
                {object.metadata.name}
              </a>,
            ],
            <Badge of={health} />,
            object.metadata.namespace,
            reasonOf(kind.id, object, health, evidence),
          ])}
      />
      <LastHour />
      {warnings.length > 0 && (
        <Card title="Recent warnings" aside={<a href={linkTo("events", namespace)}>All events</a>}>
          <EventTable events={warnings} withObject />
        </Card>
      )}
      <MachineTable machines={machines} />
      <StoreMembers />
    </div>
  );
}
