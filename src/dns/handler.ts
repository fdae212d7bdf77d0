// Turns a query into a response: selects the server block by zone, and runs its plugins in
// CoreDNS's order.

import { type Logger, logger } from "../platform/log.ts";
import { clampTtls, isCachedZone, ttlsAt } from "./cache.ts";
import { encodeForwardedReply } from "./forwarded-reply.ts";
import type { Forwarder } from "./forwarder.ts";
import type { Answer } from "./model/answer.ts";
import { type AnswerClass, isInZones } from "./model/config.ts";
import { shuffled } from "./model/shuffle.ts";
import { typeText } from "./model/types.ts";
import { type RewrittenQuery, rewrite } from "./rewrite.ts";
import type { ServerBlock } from "./server-block.ts";
import { answerFromTemplates } from "./template.ts";
import { unpack } from "./unpack.ts";
import {
  CLASS_IN,
  encodeError,
  encodeQuestion,
  encodeReply,
  parseQuery,
  type Query,
  Rcode,
  RecordType,
  type Reply,
  type ResourceRecord,
  rcodeName,
  recordTypeOf,
  scanResponse,
  WireError,
} from "./wire.ts";
import type { Zone } from "./zone.ts";

type PendingAnswer = Answer | Promise<Answer>;

/** Caps the UDP payload size that a client advertises. */
const MAX_UDP_SIZE = 4096;
const MAX_MESSAGE_SIZE = 65_535;
/** A larger set of addresses is shuffled for each query, and not cached in each of its orders. */
const MAX_ROTATIONS = 16;
const MAX_CNAME_CHAIN = 8;

const udpLimit = (query: Query) => Math.min(MAX_UDP_SIZE, query.edns?.size ?? 512);
/** Checks the length limits of a name and its labels. */
const isValidName = (name: string) =>
  name.length < 254 &&
  (name === "" || name.split(".").every((label) => label.length > 0 && label.length < 64));

function classOf({ rcode, bytes }: Answer): AnswerClass {
  if (rcode === Rcode.NXDOMAIN) return "denial";
  if (rcode !== Rcode.NOERROR) return "error";
  const [first] = scanResponse(bytes).records;
  return first?.section === "authority" && first.type === RecordType.SOA ? "denial" : "success";
}

const andThen = (answer: PendingAnswer, then: (a: Answer) => Answer): PendingAnswer =>
  answer instanceof Promise ? answer.then(then) : then(answer);

export class Handler {
  readonly #zone: Zone;
  readonly #log: Logger;
  #blocks: readonly ServerBlock[];
  /**
   * Set while the zone is incomplete, when a missing name may well exist. The function resolves
   * when a query should stop waiting for it.
   */
  awaitSync: (() => Promise<unknown>) | undefined;

  constructor(zone: Zone, blocks: readonly ServerBlock[], log: Logger = logger("kube-dns")) {
    this.#zone = zone;
    this.#blocks = blocks;
    this.#log = log;
  }

  /** Replaces the server blocks, and invalidates cached responses. */
  configure(blocks: readonly ServerBlock[]): void {
    this.#blocks = blocks;
    this.#zone.generation++;
  }

  /**
   * Returns the response, synchronously if possible, or undefined if the message must be dropped.
   * `from` is the client's address.
   */
  serveDns(message: Uint8Array, tcp: boolean, from = ""): PendingAnswer | undefined {
    // Answering a response could start an endless loop between two servers.
    if (message.length < 12 || (message[2]! & 0x80) !== 0) return undefined;
    let query: Query;
    try {
      query = parseQuery(message);
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      return { bytes: encodeError(message, error.rcode), rcode: error.rcode, type: 0 };
    }
    const limit = tcp ? MAX_MESSAGE_SIZE : udpLimit(query);
    if (query.edns && query.edns.version > 0)
      return this.#errorResponse(query, limit, Rcode.BADVERS);
    // Zone transfers are for secondary servers, and the cluster has none.
    if (
      query.class !== CLASS_IN ||
      query.type === RecordType.AXFR ||
      query.type === RecordType.IXFR
    )
      return this.#errorResponse(query, limit, Rcode.REFUSED);
    const block = this.#blockOf(query.name);
    if (!block) return this.#withoutBlock(query, limit, from);
    return this.#serveBlock(block, query, limit, from);
  }

  /** During the start, the Corefile may still be unknown. */
  #withoutBlock(query: Query, limit: number, from: string): PendingAnswer {
    if (!this.awaitSync || this.#blocks.length > 0)
      return this.#errorResponse(query, limit, Rcode.REFUSED);
    return this.awaitSync().then(() => {
      const block = this.#blockOf(query.name);
      return block
        ? this.#serveBlock(block, query, limit, from)
        : this.#errorResponse(query, limit, Rcode.SERVFAIL);
    });
  }

  #serveBlock(block: ServerBlock, query: Query, limit: number, from: string): PendingAnswer {
    const { ttlLimits, logs } = block;
    let answer = this.#resolveWithRewrites(block, query, limit, 0);
    if (ttlLimits && isCachedZone(query.name, ttlLimits))
      answer = andThen(answer, (a) => {
        for (const bytes of [a.bytes, ...(a.rotations ?? [])]) clampTtls(bytes, ttlLimits);
        return a;
      });
    const log = logs?.find(({ zones }) => isInZones(query.name, zones));
    return log ? andThen(answer, (a) => this.#logQuery(query, a, log.classes, from)) : answer;
  }

  /** The block with the most specific zone that the name is in. */
  #blockOf(name: string): ServerBlock | undefined {
    if (this.#blocks.length === 1 && this.#blocks[0]!.zones[0] === "") return this.#blocks[0];
    let found: ServerBlock | undefined;
    let longest = -1;
    for (const block of this.#blocks)
      for (const zone of block.zones)
        if (zone.length > longest && isInZones(name, [zone]))
          [found, longest] = [block, zone.length];
    return found;
  }

  /** Logs the query, and makes the response uncacheable so that repeats are logged too. */
  #logQuery(
    query: Query,
    { generation: _, ...answer }: Answer,
    classes: readonly AnswerClass[],
    from: string,
  ): Answer {
    const { rcode } = answer;
    if (classes.includes("all") || classes.includes(classOf(answer)))
      this.#log.info("Answered DNS query", {
        client: from,
        type: typeText(query.type),
        name: `${query.name}.`,
        rcode: rcodeName(rcode),
      });
    return answer;
  }

  #errorResponse(query: Query, limit: number, rcode: number): Answer {
    const bytes = encodeReply(query, { rcode, authoritative: false, answers: [] }, limit);
    return { bytes, rcode, type: query.type };
  }

  #reply(query: Query, reply: Reply, limit: number, generation?: number): Answer {
    const cacheable = generation === undefined ? {} : { generation };
    const { rcode, answers } = reply;
    const { type } = query;
    const isAddress = ({ data }: ResourceRecord): boolean =>
      "address" in data && recordTypeOf(data) === type;
    const addresses = shuffled(answers.filter(isAddress));
    if (addresses.length < 2)
      return { bytes: encodeReply(query, reply, limit), rcode, type, ...cacheable };
    // Clients expect a CNAME before the addresses of its target.
    const others = answers.filter((record) => !isAddress(record));
    const rotation = (i: number): Uint8Array =>
      encodeReply(
        query,
        { ...reply, answers: [...others, ...addresses.slice(i), ...addresses.slice(0, i)] },
        limit,
      );
    if (generation === undefined || addresses.length > MAX_ROTATIONS)
      return { bytes: rotation(0), rcode, type };
    const rotations = addresses.map((_, i) => rotation(i));
    return { bytes: rotations[0]!, rcode, type, rotations, generation };
  }

  #resolveWithRewrites(
    block: ServerBlock,
    query: Query,
    limit: number,
    depth: number,
  ): PendingAnswer {
    const rewritten =
      block.rewrites.length > 0 ? rewrite(block.rewrites, query.name, query.type) : undefined;
    if (!rewritten) return this.#runPlugins(block, query, limit, depth);
    if (!isValidName(rewritten.name)) return this.#errorResponse(query, limit, Rcode.SERVFAIL);
    return andThen(
      this.#runPlugins(block, internalQuery(rewritten, query), MAX_MESSAGE_SIZE, depth),
      (answer) => this.#revertRewrite(query, rewritten, answer, limit),
    );
  }

  /** Converts the response to a rewritten query into a response to the original. */
  #revertRewrite(query: Query, { restore }: RewrittenQuery, answer: Answer, limit: number): Answer {
    const reencode = (bytes: Uint8Array) => {
      const { answers, authorities = [], additionals = [], ...rest } = unpack(bytes);
      const reply = {
        ...rest,
        answers: answers.map(restore),
        authorities: authorities.map(restore),
        additionals: additionals.map(restore),
      };
      return encodeReply(query, reply, limit);
    };
    const { rotations } = answer;
    return {
      ...answer,
      type: query.type,
      bytes: reencode(answer.bytes),
      ...(rotations ? { rotations: rotations.map(reencode) } : {}),
    };
  }

  #runPlugins(block: ServerBlock, query: Query, limit: number, depth: number): PendingAnswer {
    const { name, type } = query;
    const fromTemplate = block.templates && this.#template(block, query, limit, depth);
    if (fromTemplate) return fromTemplate;
    const fromHosts = block.hosts?.answer(name, type);
    if (fromHosts) return this.#reply(query, fromHosts, limit);
    if (this.awaitSync && this.#isClusterName(block, name))
      return this.awaitSync().then(() => this.#afterWaiting(block, query, limit, depth));
    const fromCluster = block.kubernetes && this.#kubernetes(block, query, limit, depth);
    return fromCluster ?? this.#runForward(block, query, limit);
  }

  #isClusterName({ kubernetes }: ServerBlock, name: string): boolean {
    if (!kubernetes) return false;
    const isReverse = isInZones(name, kubernetes.reverseZones);
    return isReverse || this.#zone.isAuthoritativeFor(name) || name.endsWith(".localhost");
  }

  /** Without the zone, only an upstream server's positive answer is certain. */
  async #afterWaiting(
    block: ServerBlock,
    query: Query,
    limit: number,
    depth: number,
  ): Promise<Answer> {
    if (!this.awaitSync) return this.#runPlugins(block, query, limit, depth);
    const forwarded = isInZones(query.name, block.kubernetes!.fallthrough)
      ? await this.#runForward(block, query, limit)
      : undefined;
    return forwarded?.rcode === Rcode.NOERROR
      ? forwarded
      : this.#errorResponse(query, limit, Rcode.SERVFAIL);
  }

  #runForward(block: ServerBlock, query: Query, limit: number): PendingAnswer {
    const { name } = query;
    if (this.#blocks.some((b) => b.forwarders.some((f) => f.isLoopProbe(name))))
      return this.#errorResponse(query, limit, Rcode.SERVFAIL);
    const forwarder = block.forwarder(name);
    return forwarder
      ? this.#forward(forwarder, query, limit)
      : this.#errorResponse(query, limit, Rcode.SERVFAIL);
  }

  /** The template plugin. Returns undefined to pass the query to the next plugin. */
  #template(
    { templates = [] }: ServerBlock,
    query: Query,
    limit: number,
    depth: number,
  ): PendingAnswer | undefined {
    const { name, type } = query;
    try {
      const reply = answerFromTemplates(templates, name, type);
      if (!reply) return undefined;
      const answer = this.#reply(query, reply, limit, this.#zone.generation);
      const last = reply.answers.at(-1)?.data;
      const isAddressQuery = type === RecordType.A || type === RecordType.AAAA;
      if (last?.type !== "CNAME" || !isAddressQuery) return answer;
      // As in CoreDNS, the CNAME is returned even if its target cannot be resolved.
      return this.#chaseCname(query, reply, last.target.toLowerCase(), limit, depth).then(
        (chased) => (chased.rcode === reply.rcode ? chased : this.#reply(query, reply, limit)),
      );
    } catch (error) {
      this.#log.error("Failed to make a record from a template", error, { name });
      return this.#errorResponse(query, limit, Rcode.SERVFAIL);
    }
  }

  /** The kubernetes plugin. Returns undefined to pass the query to the next plugin. */
  #kubernetes(
    { kubernetes }: ServerBlock,
    query: Query,
    limit: number,
    depth: number,
  ): PendingAnswer | undefined {
    const { reverseZones, fallthrough } = kubernetes!;
    const zone = this.#zone;
    const { name, type } = query;
    if (zone.isAuthoritativeFor(name)) {
      const reply = zone.lookup(name, type);
      if (reply.rcode === Rcode.NXDOMAIN && isInZones(name, fallthrough)) return undefined;
      const isAddressQuery = type === RecordType.A || type === RecordType.AAAA;
      if (reply.externalName === undefined || !isAddressQuery)
        return this.#reply(query, reply, limit, zone.generation);
      return this.#chaseCname(query, reply, reply.externalName, limit, depth);
    }
    const local = zone.lookupLocalhost(name, type);
    if (local) return this.#reply(query, local, limit, zone.generation);
    const origin = reverseZones.find((each) => isInZones(name, [each]));
    if (origin === undefined) return undefined;
    const reply = zone.reverse(name, type, origin);
    if (reply.rcode === Rcode.NXDOMAIN && isInZones(name, fallthrough)) return undefined;
    return this.#reply(query, reply, limit, zone.generation);
  }

  /** Follows a CNAME, and appends the target's addresses. */
  async #chaseCname(
    query: Query,
    reply: Reply,
    target: string,
    limit: number,
    depth: number,
  ): Promise<Answer> {
    const block = this.#blockOf(target);
    const found =
      block && depth < MAX_CNAME_CHAIN
        ? await this.#resolveWithRewrites(
            block,
            internalQuery({ name: target, type: query.type }, query),
            MAX_MESSAGE_SIZE,
            depth + 1,
          )
        : this.#errorResponse(query, limit, Rcode.SERVFAIL);
    if (found.rcode !== Rcode.NOERROR && found.rcode !== Rcode.NXDOMAIN)
      return this.#errorResponse(query, limit, found.rcode);
    const answers = [...reply.answers, ...unpack(found.bytes).answers];
    return this.#reply(query, { ...reply, answers }, limit);
  }

  #forward(forwarder: Forwarder, query: Query, limit: number): Promise<Answer> {
    const dnssecOk = query.edns?.dnssecOk ?? false;
    const key = `${query.type} ${Number(dnssecOk)}${query.checkingDisabled ? "c" : ""} ${query.name}`;
    const question = {
      section: query.question,
      dnssecOk,
      checkingDisabled: query.checkingDisabled,
    };
    return forwarder.resolve(key, query.name, question).then((outcome) => {
      if ("rcode" in outcome) return this.#errorResponse(query, limit, outcome.rcode);
      const { message } = outcome.cached;
      return {
        bytes: encodeForwardedReply(
          query,
          message,
          ttlsAt(outcome.cached, Date.now()),
          limit,
          outcome.hit,
        ),
        rcode: message[3]! & 15,
        type: query.type,
      };
    });
  }
}

/** Builds a query for a lookup within this server, with the flags of the client's. */
const internalQuery = ({ name, type }: { name: string; type: number }, original: Query): Query => ({
  ...original,
  name,
  type,
  question: encodeQuestion(name, type),
});
