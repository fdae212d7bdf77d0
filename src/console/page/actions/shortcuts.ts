// Keyboard shortcuts that open an object's tab, from a list row or from the object's page. The key
// bindings match k9s.
import type { Permission } from "../client/permissions.ts";
import type { Kind } from "../model/kind.ts";
import { linkTo, withQuery } from "../ui/route.ts";

/** The kinds whose Logs tab shows the logs of their pods. */
export const workloadKinds = [
  "deployments.apps",
  "statefulsets.apps",
  "daemonsets.apps",
  "replicasets.apps",
  "jobs.batch",
  "services",
];

interface Shortcut {
  key: string;
  title: string;
  tab: string;
  query?: Record<string, string>;
  /** The kinds that have this shortcut. Defaults to all. */
  kinds?: readonly string[];
  permission?: Permission;
}

const shortcuts: readonly Shortcut[] = [
  { key: "l", title: "Logs", tab: "logs", kinds: ["pods", ...workloadKinds] },
  {
    key: "p",
    title: "Previous logs",
    tab: "logs",
    query: { previous: "1" },
    kinds: ["pods", ...workloadKinds],
  },
  {
    key: "s",
    title: "Shell",
    tab: "terminal",
    kinds: ["pods"],
    permission: { verb: "create", subresource: "exec" },
  },
  { key: "e", title: "Edit", tab: "yaml", query: { edit: "1" }, permission: { verb: "update" } },
];

export const shortcutsOf = (
  kind: Kind,
  namespace: string | undefined,
  name: string,
): (Shortcut & { link: string })[] =>
  shortcuts
    .filter(({ kinds }) => kinds?.includes(kind.id) ?? true)
    .map((one) => ({
      ...one,
      link: withQuery(linkTo(kind.id, namespace, name, one.tab), one.query ?? {}),
    }));

export const permissionsOfShortcuts = (kind: Kind): Permission[] =>
  shortcutsOf(kind, "", "").flatMap(({ permission }) => permission ?? []);

/** Opens the tab for a key, and returns whether the key is a shortcut. */
export function followShortcut(key: string, ...object: Parameters<typeof shortcutsOf>): boolean {
  const found = shortcutsOf(...object).find((one) => one.key === key);
  if (found) location.hash = found.link;
  return found !== undefined;
}
