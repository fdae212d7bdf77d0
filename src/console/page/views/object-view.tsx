/** @jsxImportSource preact */
// The page of an object.
import type { FunctionComponent } from "preact";
import type * as core from "../../../api/gen/core/v1.ts";
import { isSimulatedPod } from "../../../api/rules/simulated.ts";
import { Actions } from "../actions/actions.tsx";
import { followShortcut, workloadKinds } from "../actions/shortcuts.ts";
import { useAccess } from "../client/access.ts";
import { useObject } from "../client/objects.ts";
import { type Permission, usePermissions } from "../client/permissions.ts";
import { backend } from "../model/backend.ts";
import { healthOf } from "../model/health.ts";
import { type Kind, titleOf } from "../model/kind.ts";
import { EventsTab } from "../tabs/events-tab.tsx";
import { useKeys } from "../ui/keys.ts";
import { lazy } from "../ui/lazy.tsx";
import { useNow } from "../ui/now.ts";
import { Alert, Badge } from "../ui/parts.tsx";
import { linkTo, listLink, useNamespace } from "../ui/route.ts";
import type { TabProps } from "../ui/tab.ts";
import { ObjectHistory } from "./history.tsx";

interface Tab {
  id: string;
  title: string;
  /**
   * The tab's content. Absent for the History tab, which is shown even if the object is deleted.
   */
  Body?: FunctionComponent<TabProps<never>>;
  /** The kinds that have this tab; by default, all. */
  kinds?: readonly string[];
  permission?: Permission;
}

const tabs: readonly Tab[] = [
  {
    id: "summary",
    title: "Summary",
    Body: lazy<TabProps>(async () => (await import("../summaries/summary.tsx")).SummaryTab),
  },
  {
    id: "logs",
    title: "Logs",
    Body: lazy<TabProps<core.Pod>>(async () => (await import("../tabs/logs.tsx")).PodLogsTab),
    kinds: ["pods"],
    permission: { verb: "get", subresource: "log" },
  },
  {
    id: "logs",
    title: "Logs",
    Body: lazy<TabProps>(async () => (await import("../tabs/logs.tsx")).WorkloadLogsTab),
    kinds: workloadKinds,
    permission: { verb: "get", subresource: "log", otherResource: { group: "", resource: "pods" } },
  },
  {
    id: "terminal",
    title: "Terminal",
    Body: lazy<TabProps<core.Pod>>(async () => (await import("../tabs/terminal.tsx")).TerminalTab),
    kinds: ["pods"],
    permission: { verb: "create", subresource: "exec" },
  },
  { id: "events", title: "Events", Body: EventsTab },
  { id: "history", title: "History" },
  {
    id: "placement",
    title: "Scheduling",
    Body: lazy<TabProps<core.Pod>>(
      async () => (await import("../tabs/placement.tsx")).SchedulingTab,
    ),
    kinds: ["pods"],
  },
  {
    id: "yaml",
    title: "YAML",
    Body: lazy<TabProps>(async () => (await import("../tabs/yaml-view.tsx")).YamlTab),
  },
];

/**
 * Links to the object's list: across all namespaces if the user chose that, and otherwise in the
 * object's namespace.
 */
export const parentLink = (
  kind: Kind,
  selectedNamespace: string,
  objectNamespace: string | undefined,
): string => listLink(kind, selectedNamespace && (objectNamespace ?? ""));

const simulatedBadge = { label: "Simulated: no container runs", tone: undefined };

export function ObjectView({
  kind,
  namespace,
  name,
  tab,
}: {
  kind: Kind;
  namespace?: string;
  name: string;
  tab: string;
}) {
  const { object, isDeleted, problem } = useObject(kind, namespace, name);
  const selectedNamespace = useNamespace();
  const now = useNow();
  useKeys((key) => followShortcut(key, kind, namespace, name));
  // Scheduling depends on the pods of all namespaces.
  const seesAllPods = useAccess().clusterWide.has("pods");
  const kindTabs = tabs.filter(
    ({ id, kinds }) =>
      !backend.unsupported.has(id) &&
      (id !== "placement" || seesAllPods || tab === id) &&
      (kinds?.includes(kind.id) ?? true),
  );
  const permissions = usePermissions(
    kind,
    kindTabs.flatMap(({ permission }) => permission ?? []),
    namespace,
    name,
  );
  const current = kindTabs.find(({ id }) => id === tab) ?? kindTabs[0]!;
  const forbiddenReason = permissions.refusal(current.permission);
  return (
    <article class="view">
      <div class="heading">
        <div>
          <p class="crumbs">
            <a href={parentLink(kind, selectedNamespace, namespace)}>{titleOf(kind)}</a>
            {namespace && ` / ${namespace}`}
          </p>
          <div class="bar">
            <h1>{name}</h1>
            {object && !isDeleted && <Badge of={healthOf(kind.id, object, now)} />}
            {object && kind.id === "pods" && isSimulatedPod(object as core.Pod) && (
              <Badge of={simulatedBadge} />
            )}
          </div>
        </div>
        {object && !isDeleted && <Actions kind={kind} object={object} />}
      </div>
      <nav class="tabs" aria-label="Views of the object">
        {kindTabs.map((one) => {
          const disabledReason = permissions.refusal(one.permission);
          return (
            <a
              key={one.id}
              href={linkTo(kind.id, namespace, name, one.id)}
              aria-current={one === current ? "page" : undefined}
              class={disabledReason ? "forbidden" : undefined}
              title={disabledReason}
            >
              {one.title}
            </a>
          );
        })}
      </nav>
      {isDeleted && <p role="alert">This {kind.kind} was deleted. Its last state is shown.</p>}
      <Alert of={problem} />
      {forbiddenReason && <p class="soft">{forbiddenReason}</p>}
      {object && permissions.allows(current.permission) && current.Body && (
        <current.Body kind={kind} object={object as never} />
      )}
      {!current.Body && <ObjectHistory kind={kind} namespace={namespace} name={name} />}
    </article>
  );
}
