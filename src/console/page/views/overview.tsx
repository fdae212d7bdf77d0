/** @jsxImportSource preact */
// The health of the cluster, or of one namespace.

import type * as core from "../../../api/gen/core/v1.ts";
import { idOf, refOf } from "../../../api/rules/references/objects.ts";
import { getJson } from "../client/api.ts";
import type { Listing } from "../client/listing.ts";
import { useLiveDiagnosis } from "../client/live-diagnosis.ts";
import { useLoaded } from "../client/objects.ts";
import { type Cause, causesOf, type Diagram } from "../model/applications/diagram.ts";
import { objectsOf } from "../model/applications/snapshot.ts";
import { backend } from "../model/backend.ts";
import { healthOf, needsAttention } from "../model/health.ts";
import { titleOf } from "../model/kind.ts";
import { reasonOf } from "../model/reasons.ts";
import { EventTable } from "../ui/events.tsx";
import { lazy } from "../ui/lazy.tsx";
import { Card } from "../ui/parts.tsx";
import { linkTo, useNamespace } from "../ui/route.ts";
import { Attention, Unread } from "./attention.tsx";
import { ApiHealth, ClusterHealth, StoreMembers } from "./store.tsx";
import { MachineTable, UsageTiles, useMachines } from "./usage.tsx";

const LastHour = lazy(async () => (await import("./last-hour.tsx")).LastHour);

const MAX_WARNINGS = 10;

const tileKinds = ["nodes", "pods", "deployments.apps"];

function Tile({ of: { kind, objects, namespace }, diagram }: { of: Listing; diagram: Diagram }) {
  const states = [...objects.values()].flatMap(
    (object) =>
      diagram.boxes.get(idOf(object))?.health ??
      diagram.podHealth.get(object) ??
      healthOf(kind.id, object) ??
      [],
  );
  const unhealthy = states.filter(needsAttention);
  const inProgress = states.filter(({ isInProgress }) => isInProgress).length;
  const tone = unhealthy.some((health) => health.tone === "bad") ? "bad" : "busy";
  return (
    <li>
      <a class="card" href={linkTo(kind.id, kind.namespaced ? namespace : undefined)}>
        <span>{titleOf(kind)}</span>
        <strong>{objects.size}</strong>
        {unhealthy.length > 0 ? (
          <span
            class={tone}
          >{`${unhealthy.length} ${unhealthy.length === 1 ? "needs" : "need"} attention`}</span>
        ) : inProgress > 0 ? (
          <span>{inProgress} in progress</span>
        ) : (
          objects.size > 0 && <span class="good">All healthy</span>
        )}
      </a>
    </li>
  );
}

function causesOfNode(node: core.Node): Cause[] {
  const health = healthOf("nodes", node)!;
  if (!needsAttention(health)) return [];
  const id = idOf(node);
  const tone = health.tone === "bad" ? "bad" : "busy";
  const message = reasonOf("nodes", node, health, { pods: [], warnings: [], now: backend.now() });
  return [{ tone, label: health.label, message, cause: id, boxes: [{ id, ref: refOf(node) }] }];
}

export function Overview() {
  const namespace = useNamespace();
  const diagnosis = useLiveDiagnosis(namespace, ["nodes"]);
  const { value: version } = useLoaded(
    (signal) => getJson<{ gitVersion: string }>("/version", { signal }),
    [],
  );
  const nodes = diagnosis ? objectsOf<core.Node>(diagnosis.snapshot, "/Node") : [];
  const machines = useMachines(nodes);
  const warnings = (diagnosis?.snapshot.events ?? [])
    .filter(({ type }) => type === "Warning")
    .slice(0, MAX_WARNINGS);
  return (
    <div class="view">
      <div class="bar">
        <h1>Overview</h1>
        {version && <span>Kubernetes {version.gitVersion}</span>}
        <div class="actions">
          <ApiHealth />
        </div>
      </div>
      <ClusterHealth />
      {diagnosis && <Unread of={diagnosis} />}
      <ul class="tiles">
        {diagnosis?.listings.map(
          (one) =>
            tileKinds.includes(one.kind.id) &&
            !one.problem && <Tile key={one.kind.id} of={one} diagram={diagnosis.diagram} />,
        )}
        <UsageTiles machines={machines} />
      </ul>
      {diagnosis && (
        <Attention causes={[...nodes.flatMap(causesOfNode), ...causesOf(diagnosis.diagram)]} />
      )}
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
