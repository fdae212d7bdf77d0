// Turns a query into a response: selects the server block by zone, and runs its plugins in
// CoreDNS's order.
import { type Logger, logger } from "../platform/log.ts";
import { ttlsAt } from "./cache.ts";
import type { Forwarder } from "./forwarder.ts";
import type { Answer } from "./model/answer.ts";
import { type AnswerClass, isInZones } from "./model/config.ts";
import { typeText } from "./model/types.ts";
import { type RewrittenQuery, rewrite } from "./rewrite.ts";
import type { ServerBlock } from "./server-block.ts";
import { answerFromTemplates } from "./template.ts";
import { unpack } from "./unpack.ts";
import {
  CLASS_IN,
  encodeError,
  encodeForwardedReply,
  encodeQuestion,
  encodeReply,
  parseQuery,
  type Query,
  Rcode,
  RecordType,
  type Reply,
  rcodeName,
  WireError,
} from "./wire.ts";
import type { Zone } from "./zone.ts";

type PendingAnswer = Answer | Promise<Answer>;

/** Caps the UDP payload size that a client advertises. */
const MAX_UDP_SIZE = 4096;
const MAX_MESSAGE_SIZE = 65_535;
/** The maximum number of round-robin orders of an address set. */
const MAX_ROTATIONS = 16;
const MAX_CNAME_CHAIN = 8;

const udpLimit = (query: Query) => Math.min(MAX_UDP_SIZE, query.edns?.size ?? 512);
/** Checks the length limits of a name and its labels. */
const isValidName = (name: string) =>
  name.length < 254 &&
  (name === "" || name.split(".").every((label) => label.length > 0 && label.length < 64));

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
    const answer = this.#resolveWithRewrites(block, query, limit, 0);
    return block.log && isInZones(query.name, block.log.zones)
      ? andThen(answer, (a) => this.#logQuery(query, a, block.log!.classes, from))
      : answer;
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
    { generation: _, rotations, ...answer }: Answer,
    classes: readonly AnswerClass[],
    from: string,
  ): Answer {
    const { rcode } = answer;
    const kind: AnswerClass =
      rcode === Rcode.NXDOMAIN ? "denial" : rcode === Rcode.NOERROR ? "success" : "error";
    if (classes.includes("all") || classes.includes(kind))
      this.#log.info("Answered DNS query", {
        client: from,
        type: typeText(query.type),
        name: `${query.name}.`,
        rcode: rcodeName(rcode),
      });
    return rotations
      ? { ...answer, bytes: rotations[Math.floor(Math.random() * rotations.length)]! }
      : answer;
  }

  #errorResponse(query: Query, limit: number, rcode: number): Answer {
    const bytes = encodeReply(query, { rcode, authoritative: false, answers: [] }, limit);
    return { bytes, rcode, type: query.type };
  }

  #reply(query: Query, reply: Reply, limit: number, generation?: number): Answer {
    const cacheable = generation === undefined ? {} : { generation };
    const bytes = encodeReply(query, reply, limit);
    const { answers } = reply;
    const canRotate =
      answers.length > 1 && (query.type === RecordType.A || query.type === RecordType.AAAA);
    if (!canRotate) return { bytes, rcode: reply.rcode, type: query.type, ...cacheable };
    const rotations = Array.from({ length: Math.min(MAX_ROTATIONS, answers.length) }, (_, i) =>
      encodeReply(
        query,
        { ...reply, answers: [...answers.slice(i), ...answers.slice(0, i)] },
        limit,
      ),
    );
    return { bytes, rcode: reply.rcode, type: query.type, rotations, ...cacheable };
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
      this.#runPlugins(block, internalQuery(rewritten), MAX_MESSAGE_SIZE, depth),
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
    const isReverse = kubernetes.reverse && name.endsWith(".arpa");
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
    const { reverse, fallthrough } = kubernetes!;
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
    if (!reverse || !name.endsWith(".arpa")) return undefined;
    const reply = zone.reverse(name, type);
    if (reply) return this.#reply(query, reply, limit, zone.generation);
    return isInZones(name, fallthrough)
      ? undefined
      : this.#errorResponse(query, limit, Rcode.NXDOMAIN);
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
            internalQuery({ name: target, type: query.type }),
            MAX_MESSAGE_SIZE,
            depth + 1,
          )
        : this.#errorResponse(query, limit, Rcode.SERVFAIL);
    if (found.rcode !== Rcode.NOERROR && found.rcode !== Rcode.NXDOMAIN)
      return this.#errorResponse(query, limit, found.rcode);
    const answers = [...reply.answers, ...unpack(found.bytes).answers];
    return this.#reply(query, { ...reply, authoritative: false, answers }, limit);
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
        bytes: encodeForwardedReply(query, message, ttlsAt(outcome.cached, Date.now()), limit),
        rcode: message[3]! & 15,
        type: query.type,
      };
    });
  }
}

/** Builds a query for a lookup within this server. */
const internalQuery = ({ name, type }: { name: string; type: number }): Query => ({
  id: 0,
  name,
  type,
  class: CLASS_IN,
  opcode: 0,
  recursionDesired: true,
  checkingDisabled: false,
  question: encodeQuestion(name, type),
  edns: undefined,
});
