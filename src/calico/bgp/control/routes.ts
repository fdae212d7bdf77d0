// Implements `show route`.
import { bytesOf, type Network, parseAddress, parseNetwork } from "../../../api/rules/ip.ts";
import { type Family, families } from "../model/family.ts";
import { DEFAULT_LOCAL_PREF } from "../rib/decision.ts";
import type { Rib } from "../rib/rib.ts";
import { Neighbor } from "../speaker/neighbor.ts";
import type { Speaker } from "../speaker/speaker.ts";
import {
  CommandError,
  type ControlContext,
  findNeighbors,
  ReplyCode,
  tableNames,
} from "./context.ts";
import { addressText, attributeLines, originText, type ReplyLine, timeText } from "./format.ts";

interface Query {
  /** Includes all attributes. */
  all: boolean;
  /** Show only the best paths. */
  primary: boolean;
  /** Show only the routes that the import policy rejected. */
  filtered: boolean;
  count: boolean;
  /** Show only the routes received from this peer. */
  from?: Neighbor;
  /** Show only the routes advertised to this peer. */
  to?: Neighbor;
  matchesPrefix(family: Family, prefix: number): boolean;
}

function parseQuery(context: ControlContext, words: readonly string[]): Query {
  const { speaker } = context;
  const found: Query = {
    all: false,
    primary: false,
    filtered: false,
    count: false,
    matchesPrefix: () => true,
  };
  const remaining = [...words];
  const next = (): string => {
    const word = remaining.shift();
    if (word === undefined)
      throw new CommandError(9001, "syntax error, unexpected end of the command");
    return word;
  };
  while (remaining.length > 0) {
    const word = next();
    if (word === "all" || word === "primary" || word === "filtered" || word === "count")
      found[word] = true;
    else if (word === "protocol") found.from = findNeighbors(context, next())[0]!;
    else if (word === "export") found.to = findNeighbors(context, next())[0]!;
    else if (word === "for") found.matchesPrefix = longestMatch(speaker, next());
    else if (/^[0-9a-fA-F.:]+(\/\d+)?$/.test(word)) found.matchesPrefix = exactMatch(speaker, word);
    else throw new CommandError(9001, `syntax error, unexpected ${word}`);
  }
  return found;
}

function exactMatch({ ribs }: Speaker, text: string): Query["matchesPrefix"] {
  const network = networkFrom(text);
  return (family, prefix) => {
    const candidate = ribs[family].prefixes.networkOf(prefix);
    return (
      candidate.family === network.family &&
      candidate.base === network.base &&
      candidate.prefix === network.prefix
    );
  };
}

function longestMatch({ ribs }: Speaker, text: string): Query["matchesPrefix"] {
  const { family: name, base, prefix: maxLength } = networkFrom(text);
  const bytes = bytesOf({ family: name, value: base });
  const family: Family = name === "IPv4" ? 0 : 1;
  const { prefixes } = ribs[family];
  for (let length = maxLength; length >= 0; length--) {
    const found = prefixes.find(bytes, 0, length);
    if (found !== 0 && ribs[family].bestOf(found) !== 0)
      return (f, prefix) => f === family && prefix === found;
  }
  throw new CommandError(8001, "Network not found");
}

function networkFrom(text: string): Network {
  const address = parseAddress(text);
  try {
    return parseNetwork(address ? `${text}/${address.family === "IPv4" ? 32 : 128}` : text);
  } catch {
    throw new CommandError(9001, `syntax error, ${text} is not a CIDR`);
  }
}

/**
 * Counts the accepted routes and their networks. It must be fast, because it is polled while a
 * table loads.
 */
function countAll({ paths, prefixes }: Rib): [count: number, networks: number] {
  const seen = new Uint8Array(prefixes.idLimit);
  let [count, networks] = [0, 0];
  for (let path = 1; path < paths.idLimit; path++) {
    if (paths.source[path] === 0 || paths.acceptedAttributes[path] === 0) continue;
    const prefix = paths.prefix[path]!;
    count++;
    networks += 1 - seen[prefix]!;
    seen[prefix] = 1;
  }
  return [count, networks];
}

export function* showRoute(context: ControlContext, words: readonly string[]): Iterable<ReplyLine> {
  const query = parseQuery(context, words);
  const counts: string[] = [];
  const addCount = (family: Family, count: number, networks: number) =>
    counts.push(
      `${count} of ${count} routes for ${networks} networks in table ${tableNames[family]}`,
    );
  for (const family of families) {
    const rib = context.speaker.ribs[family];
    const { prefixes, paths } = rib;
    if (words.join() === "count") {
      addCount(family, ...countAll(rib));
      continue;
    }
    const formatter = new RouteFormatter(context, family, query.all);
    let [count, networks] = [0, 0];
    for (let prefix = 1; prefix < prefixes.idLimit; prefix++) {
      const best = rib.bestOf(prefix);
      const isShown = (path: number) =>
        (paths.acceptedAttributes[path] === 0) === query.filtered &&
        (!query.from || paths.source[path] === query.from.sourceId) &&
        (!query.primary || path === best);
      const found = [...rib.pathsTo(prefix)].filter(isShown);
      if (
        found.length === 0 ||
        (query.to && !query.to.isAdvertised(family, prefix)) ||
        !query.matchesPrefix(family, prefix)
      )
        continue;
      count += found.length;
      if (networks++ === 0 && !query.count)
        yield { code: ReplyCode.route, text: `Table ${tableNames[family]}:` };
      found.sort((a, b) => Number(b === best) - Number(a === best));
      // Format all paths of a prefix before yielding, because the table may change in between.
      if (!query.count)
        yield* found.flatMap((path, i) =>
          formatter.route(path, i === 0 ? prefixes.textOf(prefix) : "", path === best),
        );
    }
    addCount(family, count, networks);
  }
  if (query.count) for (const text of counts) yield { code: ReplyCode.count, text };
}

class RouteFormatter {
  readonly #context: ControlContext;
  readonly #family: Family;
  readonly #withAttributes: boolean;
  readonly #now: number;

  constructor(context: ControlContext, family: Family, all: boolean) {
    this.#context = context;
    this.#family = family;
    this.#withAttributes = all;
    this.#now = context.now();
  }

  /**
   * @param prefix the text of the first column: the CIDR for a prefix's first route, and "" for its
   *   other routes
   */
  route(path: number, prefix: string, isBest: boolean): ReplyLine[] {
    const { speaker, timeOrigin } = this.#context;
    const { paths } = speaker.ribs[this.#family];
    const id = paths.acceptedAttributes[path]! || paths.receivedAttributes[path]!;
    const [attributes, hop] = [speaker.attributes.get(id), speaker.attributes.nextHopOf(id)];
    const source = speaker.sourceOf(paths.source[path]!);
    const neighbor = source instanceof Neighbor ? source : undefined;
    const type =
      neighbor === undefined ? "blackhole" : hop.gateways === undefined ? "unreachable" : "unicast";
    const from =
      neighbor && Buffer.compare(neighbor.address, hop.address) !== 0
        ? ` from ${addressText(neighbor.address)}`
        : "";
    const since = timeText(timeOrigin + paths.updatedAt[path]! * 1000, this.#now, 8);
    const info = neighbor
      ? ` (${attributes.localPref ?? DEFAULT_LOCAL_PREF}) ${originText(attributes)}`
      : " (200)";
    const name = neighbor?.config.name ?? "static1";
    const text = `${prefix.padEnd(20)} ${type} [${name} ${since}${from}]${isBest ? " *" : ""}${info}`;
    const gateways = (hop.gateways ?? []).map(
      ({ gateway, name: link }) => `\tvia ${addressText(gateway)} on ${link}`,
    );
    const lines: ReplyLine[] = [text, ...gateways].map((line) => ({
      code: ReplyCode.route,
      text: line,
    }));
    if (!this.#withAttributes) return lines;
    const details = neighbor ? attributeLines(attributes) : [];
    return [
      ...lines,
      { code: ReplyCode.type, text: `\tType: ${neighbor ? "BGP" : "static"} univ` },
      ...details.map((line) => ({ code: ReplyCode.attributes, text: line })),
    ];
  }
}
