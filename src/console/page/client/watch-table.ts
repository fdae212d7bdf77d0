// Tables of objects with the columns that kubectl shows, kept up to date by a watch.

import { backend } from "../model/backend.ts";
import type { ColumnDefinition, Row } from "../model/cells.ts";
import { type Kind, pathOf } from "../model/kind.ts";
import { ApiError, getJson, jsonLines, pause, stream } from "./api.ts";

export interface Table {
  columns: readonly ColumnDefinition[];
  rows: ReadonlyMap<string, Row>;
  /** More pages of the list are still to be loaded. */
  loading: boolean;
  /** The error that keeps the table from being up to date. */
  problem?: ApiError;
}

interface Metadata {
  uid?: string;
  name?: string;
  namespace?: string;
  creationTimestamp?: string;
  deletionTimestamp?: string;
  resourceVersion?: string;
  labels?: Record<string, string>;
}

interface TableResponse {
  metadata: { resourceVersion?: string; continue?: string };
  /** null after the first event of a watch. */
  columnDefinitions?: ColumnDefinition[] | null;
  rows?: { cells: unknown[]; object: { metadata: Metadata } }[];
}

type Event =
  | { type: "ADDED" | "MODIFIED" | "DELETED" | "BOOKMARK"; object: TableResponse }
  | { type: "ERROR"; object: { code: number; message: string } };

const ACCEPT = "application/json;as=Table;v=v1;g=meta.k8s.io";
/**
 * The list's `limit` for the first page and for later ones. The first is small so that it appears
 * quickly.
 */
const pageSizes = [200, 5000];
const RETRY_DELAY = 2000;

/** kubectl prints this column first. Here it is second, so that the name stays visible. */
const namespaceColumn: ColumnDefinition = {
  name: "Namespace",
  type: "string",
  description: "The namespace of the object.",
  priority: 0,
};
const insertSecond = <T>(all: readonly T[], one: T): T[] => [
  ...all.slice(0, 1),
  one,
  ...all.slice(1),
];

function rowOf(
  { cells: serverCells, object: { metadata } }: NonNullable<TableResponse["rows"]>[number],
  showNamespace: boolean,
): Row {
  const { uid = "", name = "", namespace = "", creationTimestamp = "", labels = {} } = metadata;
  const cells = showNamespace ? insertSecond(serverCells, namespace) : serverCells;
  return {
    uid: uid || `${namespace}/${name}`,
    name,
    namespace,
    createdAt: Date.parse(creationTimestamp),
    receivedAt: backend.now(),
    isTerminating: Boolean(metadata.deletionTimestamp),
    cells,
    labels,
  };
}

/** Lists and watches until the signal aborts, and calls `onChange` whenever the table changes. */
export async function watchTable(
  kind: Kind,
  namespace: string | undefined,
  signal: AbortSignal,
  onChange: (table: Table) => void,
): Promise<void> {
  const showNamespace = kind.namespaced && !namespace;
  let columns: readonly ColumnDefinition[] = [];
  let rows = new Map<string, Row>();
  let isScheduled = false;
  let state: Pick<Table, "loading" | "problem"> = { loading: true };
  const scheduleUpdate = (next: typeof state) => {
    state = next;
    // Updates are batched per animation frame, because a busy cluster sends events faster than
    // that.
    if (isScheduled) return;
    isScheduled = true;
    requestAnimationFrame(() => {
      isScheduled = false;
      if (!signal.aborted) onChange({ columns, rows, ...state });
    });
  };
  const addRows = (response: TableResponse, into: Map<string, Row>) => {
    const { rows: found = [] } = response;
    const definitions = response.columnDefinitions ?? [];
    if (definitions.length > 0)
      columns = showNamespace ? insertSecond(definitions, namespaceColumn) : definitions;
    for (const row of found.map((one) => rowOf(one, showNamespace))) into.set(row.uid, row);
  };
  const path = pathOf(kind, namespace);

  const list = async (): Promise<string> => {
    const found = new Map<string, Row>();
    const isFirst = rows.size === 0;
    for (let page = 0, continueToken = ""; ; page++) {
      const query = new URLSearchParams({
        limit: String(pageSizes[Math.min(page, pageSizes.length - 1)]),
        ...(continueToken && { continue: continueToken }),
      });
      const response = await getJson<TableResponse>(`${path}?${query}`, { accept: ACCEPT, signal });
      addRows(response, found);
      continueToken = response.metadata.continue ?? "";
      if (isFirst || !continueToken) rows = found;
      scheduleUpdate({ loading: continueToken !== "" });
      if (!continueToken) return response.metadata.resourceVersion ?? "";
    }
  };

  /** The resourceVersion from which the watch resumes; empty before the list. */
  let version = "";
  /** The resourceVersion at which the last watch was disconnected. */
  let disconnectedAt = "";

  const watch = async (): Promise<void> => {
    const query = new URLSearchParams({
      watch: "1",
      allowWatchBookmarks: "1",
      resourceVersion: version,
    });
    for await (const event of jsonLines<Event>(
      await stream(`${path}?${query}`, { accept: ACCEPT, signal }),
    )) {
      if (event.type === "ERROR") throw new ApiError(event.object.code, event.object.message);
      version =
        event.object.rows?.[0]?.object.metadata.resourceVersion ??
        event.object.metadata?.resourceVersion ??
        version;
      if (event.type === "BOOKMARK") continue;
      if (event.type === "DELETED")
        for (const row of event.object.rows ?? []) rows.delete(rowOf(row, showNamespace).uid);
      else addRows(event.object, rows);
      scheduleUpdate({ loading: false });
    }
  };

  while (!signal.aborted) {
    try {
      version ||= await list();
      if (!kind.verbs.includes("watch")) return;
      await watch();
    } catch (error) {
      if (signal.aborted) return;
      // Only the connection was lost, so the watch resumes without a relist.
      if (!(error instanceof ApiError) && version && disconnectedAt !== version) {
        disconnectedAt = version;
        continue;
      }
      const problem = error instanceof ApiError ? error : new ApiError(0, String(error));
      version = "";
      // The resourceVersion is too old, so the loop relists.
      if (problem.code === 410) continue;
      scheduleUpdate({ loading: false, problem });
      if (problem.code === 401 || problem.code === 403 || problem.code === 404) return;
      await pause(RETRY_DELAY);
    }
  }
}
