/** @jsxImportSource preact */
// The health of the cluster, or of one namespace.

import type * as core from "../../../api/gen/core/v1.ts";
import type { KubeObject } from "../../../api/object.ts";
import { hasFailed, withCauses } from "../../../api/rules/explain/explanation.ts";
import { objectsOf } from "../../../api/rules/explain/observations.ts";
import { idOf, idOfRef } from "../../../api/rules/references/objects.ts";
import { getJson } from "../client/api.ts";
import type { Diagnosis } from "../client/applications.ts";
import type { Listing } from "../client/listing.ts";
import { useLiveDiagnosis } from "../client/live-diagnosis.ts";
import { useLoaded } from "../client/objects.ts";
import { healthOf } from "../model/health.ts";
import { titleOf } from "../model/kind.ts";
import { EventTable } from "../ui/events.tsx";
import { lazy } from "../ui/lazy.tsx";
import { Badge, Card, objectLink, TableCard } from "../ui/parts.tsx";
import { linkTo, useNamespace } from "../ui/route.ts";
import { Attention, Unread } from "./attention.tsx";
import { ApiHealth, ClusterHealth, StoreMembers } from "./store.tsx";
import { MachineTable, UsageTiles, useMachines } from "./usage.tsx";

const LastHour = lazy(async () => (await import("./last-hour.tsx")).LastHour);

const MAX_WARNINGS = 10;

const isTroubled = (node: KubeObject): boolean => healthOf("nodes", node)?.tone !== "good";

const tileKinds = ["nodes", "pods", "deployments.apps"];

function Tile({
  of: { kind, objects, namespace },
  diagnosis,
}: {
  of: Listing;
  diagnosis: Diagnosis;
}) {
  const all = [...objects.values()];
  const explained = all.flatMap((object) => diagnosis.explained.get(idOf(object)) ?? []);
  // A pod that its Job retries needs no attention.
  const failures = withCauses(diagnosis.explanations.filter(hasFailed)).filter(hasFailed);
  const ids = new Set(failures.map(({ object }) => idOfRef(object)));
  const failed = all.filter(
    kind.id === "nodes" ? isTroubled : (each) => ids.has(idOf(each)),
  ).length;
  return (
    <li>
      <a class="card" href={linkTo(kind.id, kind.namespaced ? namespace : undefined)}>
        <span>{titleOf(kind)}</span>
        <strong>{objects.size}</strong>
        {failed > 0 ? (
          <span class="bad">{`${failed} ${failed === 1 ? "needs" : "need"} attention`}</span>
        ) : explained.length > 0 ? (
          <span>{explained.length} in progress</span>
        ) : (
          objects.size > 0 && <span class="good">All healthy</span>
        )}
      </a>
    </li>
  );
}

const TroubledNodes = ({ nodes }: { nodes: readonly core.Node[] }) => (
  <TableCard
    title="Nodes that need attention"
    columns={["Node", "Status", "Details"]}
    rows={nodes.filter(isTroubled).map((node) => {
      const health = healthOf("nodes", node);
      return [objectLink("Node", node.metadata.name), <Badge of={health} />, health?.detail];
    })}
  />
);

export function Overview() {
  const namespace = useNamespace();
  const diagnosis = useLiveDiagnosis(namespace, ["nodes"]);
  const { value: version } = useLoaded(
    (signal) => getJson<{ gitVersion: string }>("/version", { signal }),
    [],
  );
  const nodes = diagnosis ? objectsOf<core.Node>(diagnosis.observed.snapshot, "/Node") : [];
  const machines = useMachines(nodes);
  const warnings = (diagnosis?.observed.events ?? [])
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
            !one.problem && <Tile key={one.kind.id} of={one} diagnosis={diagnosis} />,
        )}
        <UsageTiles machines={machines} />
      </ul>
      <TroubledNodes nodes={nodes} />
      {diagnosis && <Attention of={diagnosis.explanations} />}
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
