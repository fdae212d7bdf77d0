// Carries session affinity over when its sets are replaced: after a restart, a repair or a change of
// the timeout. Packets have filled those sets, so they cannot be rebuilt from the API's objects.
import { type Change, elementCommands, type SetChange } from "../network/commands.ts";
import type { Nft } from "../network/nft.ts";
import type { NftScript, NftTableId } from "../network/table.ts";

/** The part of a set's name that depends on the timeout. The rest names the endpoint. */
const SET_PREFIX = /^affinity-\w{8}-/;
const LISTED_SET = /^\tset (affinity-\S+) \{\n((?:\t\t.*\n)*)/gm;
const LISTED_CLIENT = /([\da-f.:]+)(?: timeout \w+)? expires (\w+)/g;

const units: Readonly<Record<string, number>> = {
  d: 86_400_000,
  h: 3_600_000,
  m: 60_000,
  s: 1000,
  ms: 1,
};

/** Converts a time such as "2h59m58s996ms" to milliseconds. */
const parseTime = (text: string): number =>
  text
    .matchAll(/(\d+)(ms|[dhms])/g)
    .reduce((sum, [, n, unit]) => sum + Number(n) * units[unit!]!, 0);

const timeoutOf = (definition: string): number =>
  parseTime(/(?:^|[\t;]) *timeout (\d\w+)/.exec(definition)?.[1] ?? "");

const endpointOf = (set: string): string => set.replace(SET_PREFIX, "");

/**
 * Returns the clients of the listed sets as elements of the new sets of the same endpoints.
 * @param listing the table, with its elements' remaining times
 */
export function carriedClients(
  table: NftTableId,
  listing: string,
  created: readonly Change[],
): SetChange[] {
  const bodies = new Map(listing.matchAll(LISTED_SET).map(([, name, body]) => [name!, body!]));
  const byEndpoint = Map.groupBy(bodies.keys(), endpointOf);
  return created.map(({ name, after }): SetChange => {
    // Very long names are truncated, and may then be the same for several endpoints.
    const namesakes = byEndpoint.get(endpointOf(name)) ?? [];
    const body = bodies.get(namesakes.length === 1 ? namesakes[0]! : name) ?? "";
    const timeout = timeoutOf(after!);
    const extension = Math.max(0, timeout - timeoutOf(body));
    const elements = Array.from(body.matchAll(LISTED_CLIENT), ([, ip, expires]) => {
      const remaining = Math.min(timeout, parseTime(expires!) + extension);
      // A timeout of 0 would never expire.
      return [`${ip} timeout ${Math.max(1, Math.ceil(remaining / 1000))}s`, ""] as const;
    });
    return { verb: "add", table, set: name, definition: after!, elements };
  });
}

/** Returns a script that also fills its new affinity sets. It lists the table only if there are any. */
export async function keepingAffinity(
  nft: Nft,
  table: NftTableId,
  script: NftScript,
): Promise<NftScript> {
  const sets = script.sets.filter(({ name }) => SET_PREFIX.test(name));
  const deleted = new Set(sets.filter((set) => !set.after).map(({ name }) => endpointOf(name)));
  const created = sets.filter(
    ({ name, after }) => after && (script.recreates || deleted.has(endpointOf(name))),
  );
  if (created.length === 0) return script;
  const listing = (await nft.listWithState(table)) ?? "";
  const commands = elementCommands(carriedClients(table, listing, created));
  const { text, stages } = script;
  return {
    ...script,
    text: text + commands,
    stages: stages && { ...stages, before: stages.before + commands },
  };
}
