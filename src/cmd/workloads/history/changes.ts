// Reads changes oldest first from a server that lists them newest first.
import type { Change, Gap, ListChangesRequest } from "../../../client/services.ts";

/** The size of the objects to fetch at once. */
const WINDOW_BYTES = 4 * 2 ** 20;
const FIRST_WINDOW = 4;

export type ListPage = (
  page: Pick<ListChangesRequest, "limit" | "continue" | "withObjects">,
) => Promise<{ changes: Change[]; gaps: Gap[]; continue: string }>;

export interface ChangeList {
  /** Oldest first. */
  changes: Change[];
  gaps: Gap[];
  hasMore: boolean;
}

/** Lists the newest changes, or all if `limit` is 0. */
export async function listChanges(
  listPage: ListPage,
  limit: number,
  { withObjects = false, from = "" } = {},
): Promise<ChangeList> {
  const changes: Change[] = [];
  const gaps: Gap[] = [];
  let next = from;
  do {
    const left = limit && limit - changes.length;
    const page = await listPage({ limit: left, continue: next, withObjects });
    changes.push(...page.changes);
    gaps.push(...page.gaps);
    next = page.continue;
  } while (next !== "" && (limit === 0 || changes.length < limit));
  const shown = limit === 0 ? changes : changes.slice(0, limit);
  return {
    changes: shown.toReversed(),
    gaps: gaps.reverse(),
    hasMore: next !== "" || shown.length < changes.length,
  };
}

const idOf = ({ revision, resource, namespace, name }: Change): string =>
  [revision, resource, namespace, name].join("/");

/** Fetches the objects of listed changes, a few at a time. */
export async function* loadObjects(
  listPage: ListPage,
  listed: readonly Change[],
): AsyncGenerator<Change> {
  let length = FIRST_WINDOW;
  for (let start = 0; start < listed.length;) {
    let end = Math.min(start + length, listed.length);
    const { revision } = listed[end - 1]!;
    // A page starts below a revision, so the changes of one transaction stay together.
    while (listed[end]?.revision === revision) end++;
    const from = String(revision + 1n);
    const { changes } = await listChanges(listPage, end - start, { withObjects: true, from });
    const loaded = new Map(changes.map((change) => [idOf(change), change]));
    for (const change of listed.slice(start, end))
      yield loaded.get(idOf(change)) ?? {
        ...change,
        problem: "the change has just left the history",
      };
    const bytes = changes.reduce((sum, { before, after }) => sum + before.length + after.length, 1);
    length = Math.min(2 * length, Math.ceil((length * WINDOW_BYTES) / bytes));
    start = end;
  }
}
