// A wait for a deletion succeeds at once if nothing has the name, which is also so after a typo.
import type { KubeObject } from "../api/object.ts";
import { closestMatch } from "../api/options/nearest.ts";
import { isNotFound } from "../api/status.ts";
import { waitAtMost } from "../platform/time/wait.ts";
import { warnOnce } from "./check-arguments.ts";
import { type Collection, keyOf, namespaces } from "./resources.ts";
import type { ApiTransport } from "./transport.ts";

type Reader = Pick<ApiTransport, "get" | "list">;

/** The wait has succeeded, so the search must stay cheap in a large cluster. */
const MAX_CANDIDATES = 500;
/** Milliseconds. */
const SEARCH_TIMEOUT = 1000;
const SELECTOR = /[=!*,(]|^-/;

const withoutDigits = (name: string): string => name.replace(/\d+/g, "");

/** Names that differ only in a number, or are very short, are siblings rather than typos. */
function resembles(given: string, name: string): boolean {
  if (given.length < 3 || withoutDigits(given) === withoutDigits(name)) return false;
  const sorted = (text: string): string => [...text.toLowerCase().trim()].sort().join("");
  return sorted(given) === sorted(name) || closestMatch(given, [name]) !== undefined;
}

async function findMistake(
  api: Reader,
  of: Collection,
  name: string,
  namespace: string | undefined,
  isNamespaceGiven: boolean,
): Promise<string | undefined> {
  if (SELECTOR.test(name)) return "the call takes a name, not a selector";
  const list = async (within?: string, fieldSelector?: string): Promise<readonly KubeObject[]> => {
    const target = { ...of, namespace: within, metadataOnly: true };
    return (await api.list(target, { fieldSelector, limit: MAX_CANDIDATES })).items;
  };
  const similar = (await list(namespace)).find(({ metadata }) => resembles(name, metadata.name!));
  if (similar) return `did you mean ${keyOf(similar)}?`;
  if (!namespace) return undefined;
  for (const other of await list(undefined, `metadata.name=${name}`)) {
    // It was created meanwhile.
    if (other.metadata.namespace === namespace) return undefined;
    const isLikely =
      !isNamespaceGiven ||
      resembles(namespace, other.metadata.namespace!) ||
      (await api.get({ ...namespaces, name: namespace }).then(() => false, isNotFound));
    if (isLikely) return `did you mean the namespace ${other.metadata.namespace}?`;
  }
  return undefined;
}

/** For an object that a wait never saw: warns if the caller seems to have meant another. */
export async function warnOfMistakenName(
  api: Reader,
  of: Collection,
  name: string,
  namespace: string | undefined,
  isNamespaceGiven: boolean,
): Promise<void> {
  // The user may not be allowed to read the other objects.
  const search = findMistake(api, of, name, namespace, isNamespaceGiven).catch(() => undefined);
  const mistake = await waitAtMost(search, SEARCH_TIMEOUT);
  if (mistake === undefined) return;
  const key = keyOf({ metadata: { name, namespace } });
  warnOnce(`waitForDeletion: there was no ${of.kind} ${key} to wait for: ${mistake}`);
}
