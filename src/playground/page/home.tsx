/** @jsxImportSource preact */
// The playground's own view: an introduction with the nodes and recent Events, or the YAML editor
// with an example.
import type * as core from "../../api/gen/core/v1.ts";
import { newestFirst } from "../../api/rules/events.ts";
import { useKinds } from "../../console/page/client/discover.ts";
import { useSharedState } from "../../console/page/client/shared.ts";
import type { ExtraView } from "../../console/page/frame.tsx";
import type { Health } from "../../console/page/model/health.ts";
import { EventTable } from "../../console/page/ui/events.tsx";
import { useNow } from "../../console/page/ui/now.ts";
import { Badge, Card } from "../../console/page/ui/parts.tsx";
import { linkTo, useRoute, withQuery } from "../../console/page/ui/route.ts";
import { CreateView } from "../../console/page/views/new-view.tsx";
import crdYaml from "../samples/crd.yaml" with { type: "text" };
import deploymentYaml from "../samples/deployment.yaml" with { type: "text" };
import { Basics } from "./basics.tsx";
import { type OfflineSupport, offlineSupport } from "./browser-support.ts";
import { HOME_LINK, HOME_ROUTE } from "./controls.tsx";
import { clusterState, isTemporary } from "./lifecycle.ts";
import { NodeBoard } from "./node-board.tsx";
import { Tour } from "./tour.tsx";
import { useWatchedList } from "./watched-list.ts";

const MAX_EVENTS = 15;

const examples: readonly { kindName: string; title: string; yaml: string }[] = [
  { kindName: "Deployment", title: "Create from YAML", yaml: deploymentYaml },
  { kindName: "CustomResourceDefinition", title: "Try a CRD", yaml: crdYaml },
];

const offlineBadges: Readonly<Record<OfflineSupport, Health | undefined>> = {
  downloading: undefined,
  ready: { label: "Works offline", tone: undefined },
  unavailable: { label: "Not available offline", tone: "busy" },
};

function Introduction() {
  const state = useSharedState(clusterState);
  const storageProblem = state.phase === "running" ? state.storageProblem : undefined;
  const isSaved = !isTemporary && storageProblem === undefined;
  return (
    <div class="introduction">
      <div class="bar">
        <h1>Kubernetes in a browser tab</h1>
        <Badge
          of={
            isSaved
              ? { label: "Saved in this browser", tone: undefined }
              : { label: "Not saved", tone: "busy" }
          }
        />
        <Badge of={offlineBadges[useSharedState(offlineSupport)]} />
        <div class="actions">
          {examples.map(({ kindName, title }) => (
            <a key={kindName} class="button" href={withQuery(HOME_LINK, { example: kindName })}>
              {title}
            </a>
          ))}
        </div>
      </div>
      <p class="soft">
        kubun is Kubernetes in TypeScript. Its API server, controllers and scheduler run here, with
        simulated nodes and containers. Nothing leaves the page. To run real containers,{" "}
        <a href="manual/README.html">install kubun</a>, or read{" "}
        <a href="manual/docs/README.html">its manual</a>.
      </p>
      {storageProblem !== undefined && (
        <p class="notice">
          This cluster ends with the page, because the browser’s storage could not be opened. It
          needs HTTPS and permission for site data. Reset discards a saved cluster that is
          unreadable. <small>{storageProblem}</small>
        </p>
      )}
    </div>
  );
}

function RecentEvents() {
  useNow();
  // Most timestamps have whole seconds, so the order of the writes breaks ties.
  const byRevision = useWatchedList<core.Event>("/api/v1/events").toSorted(
    (a, b) => Number(b.metadata.resourceVersion) - Number(a.metadata.resourceVersion),
  );
  return (
    <Card title="What the control plane did" aside={<a href={linkTo("events")}>All events</a>}>
      <EventTable events={newestFirst(byRevision).slice(0, MAX_EVENTS)} withObject />
    </Card>
  );
}

function Dashboard() {
  const nodes = useWatchedList<core.Node>("/api/v1/nodes");
  const pods = useWatchedList<core.Pod>("/api/v1/pods");
  return (
    <div class="view">
      <Introduction />
      <Basics />
      <Tour nodes={nodes} pods={pods} />
      <NodeBoard nodes={nodes} pods={pods} />
      <RecentEvents />
    </div>
  );
}

function Home() {
  const { query } = useRoute();
  const example = examples.find(({ kindName }) => kindName === query.get("example"));
  const kind = useKinds().find((candidate) => candidate.kind === example?.kindName);
  return example && kind ? (
    <CreateView key={kind.id} kind={kind} template={example.yaml} />
  ) : (
    <Dashboard />
  );
}

export const homeView: ExtraView = { id: HOME_ROUTE, title: "Playground", Body: Home };
