// Plays scripts to both servers, and shrinks those that show a difference.

import { type RawResponse, types } from "../../../src/apiserver/testing/raw-requests.ts";
import { isAccepted } from "./accepted.ts";
import type { Client } from "./client.ts";
import { type Difference, differencesOf, eventDifferences, eventsOf } from "./compare.ts";
import type { JsonObject } from "./edits.ts";
import { parseExact } from "./exact-json.ts";
import { circumstancesOf } from "./patterns.ts";
import { describeEdit, requestOf, type Script, type Step, smallerScripts } from "./script.ts";
import type { Servers } from "./servers.ts";
import { subresources, targetOf } from "./targets.ts";

const WATCH_TIMEOUT_SECONDS = 20;
const MAX_SHRINK_ATTEMPTS = 8;

/**
 * A Deployment's generation counts its annotations too, and kubun writes the status of a policy at
 * any time.
 */
const contentOf = ({ metadata, ...rest }: JsonObject): object => ({
  ...rest,
  ...(rest.kind === "ValidatingAdmissionPolicy" && { status: undefined }),
  annotations: rest.kind === "Deployment" && (metadata as JsonObject).annotations,
});

/** One script's object on one server. */
class Run {
  readonly #client: Client;
  readonly #script: Script;
  readonly #name: string;
  readonly #path: string;
  #current: JsonObject | undefined;
  /** Of the last response that had the object. */
  content: object | undefined;
  hasRepeatedFinalizer = false;
  /** The resourceVersion of each creation, by UID. */
  readonly #created = new Map<string, number>();

  constructor(client: Client, script: Script, name: string) {
    this.#client = client;
    this.#script = script;
    this.#name = name;
    this.#path = `${targetOf(script.kind).path}/${name}`;
  }

  async send(step: Step): Promise<RawResponse> {
    for (;;) {
      if (step.verb === "update" && !this.#current) await this.send({ verb: "get", edits: [] });
      const response = await this.#client.send(
        requestOf(this.#script, step, this.#name, this.#current),
      );
      if (response.code < 300 && !step.dryRun && step.verb !== "table")
        this.#remember(step, parseExact(response.text));
      if (
        !targetOf(this.#script.kind).hasStatusController ||
        !response.text.includes("the object has been modified")
      )
        return response;
      this.#current = undefined;
    }
  }

  #remember({ verb, subresource = "" }: Step, body: JsonObject): void {
    this.#current = verb === "delete" || subresources[subresource]!.body ? undefined : body;
    if (this.#current) {
      const { finalizers = [] } = (this.#current.metadata ?? {}) as { finalizers?: string[] };
      this.content = contentOf(this.#current);
      this.hasRepeatedFinalizer = new Set(finalizers).size < finalizers.length;
    }
    const { uid, resourceVersion } = (this.#current?.metadata ?? {}) as Record<string, string>;
    if (uid && !this.#created.has(uid)) this.#created.set(uid, Number(resourceVersion));
  }

  async remove(): Promise<void> {
    if (this.#created.size === 0) return;
    const path = this.#path;
    const { text } = await this.#client.send({
      method: "DELETE",
      path: `${path}?gracePeriodSeconds=0&propagationPolicy=Background`,
    });
    if (!text.includes('"finalizers"')) return;
    // Upstream refuses every update of a Service that keeps an invalid annotation from a write to
    // its status.
    const metadata = {
      finalizers: null,
      ...(this.#script.kind === "v1/Service" && { annotations: null }),
    };
    await this.#client.send({ method: "PATCH", path, type: types.merge, body: { metadata } });
    if (this.#script.kind === "v1/Namespace")
      await this.#client.send({
        method: "PUT",
        path: `${path}/finalize`,
        body: { ...parseExact<JsonObject>(text), spec: {}, metadata: await this.#metadata() },
      });
  }

  async #metadata(): Promise<JsonObject | undefined> {
    return JSON.parse((await this.#client.send({ method: "GET", path: this.#path })).text).metadata;
  }

  /** The watch events from the first creation to the last deletion. */
  async events(): Promise<JsonObject[]> {
    if (this.#created.size === 0) return [];
    const query = new URLSearchParams({
      watch: "1",
      fieldSelector: `metadata.name=${this.#name}`,
      resourceVersion: String(Math.min(...this.#created.values()) - 1),
      timeoutSeconds: String(WATCH_TIMEOUT_SECONDS),
    });
    const isComplete = (text: string): boolean =>
      text.endsWith("\n") && text.split('{"type":"DELETED"').length > this.#created.size;
    const { text } = await this.#client.send(
      { method: "GET", path: `${targetOf(this.#script.kind).path}?${query}` },
      isComplete,
    );
    return eventsOf(text);
  }
}

export interface Finding {
  script: Script;
  difference: Difference;
}

/**
 * A key that is equal for findings with one cause. If a status has no causes, the start of its
 * message distinguishes them.
 */
export function signatureOf({
  script,
  difference: { aspect, field, ours, upstream },
}: Finding): string {
  const words =
    field === ""
      ? [ours, upstream].map((message) => message.replace(/"[^"]*"|\d+/g, "").slice(0, 60))
      : [];
  return [script.kind, aspect, field, ...words].join(" ");
}

export class Player {
  readonly #servers: Servers;
  #played = 0;

  constructor(servers: Servers) {
    this.#servers = servers;
  }

  /**
   * Stops at the first difference after which the servers may have different objects. Returns the
   * number of steps that were compared.
   */
  async play(script: Script): Promise<{ steps: number; finding?: Finding }> {
    const { kind, hasStatusController } = targetOf(script.kind);
    const name = `o${this.#played++}`;
    const runs = this.#servers.both.map((client) => new Run(client, script, name));
    const watching = circumstancesOf(kind, this.#servers.versions);
    try {
      for (const [i, step] of script.steps.entries()) {
        const { content: before, hasRepeatedFinalizer: hadRepeatedFinalizer } = runs[0]!;
        const [ours, upstream] = await Promise.all(runs.map((run) => run.send(step)));
        const differences = [...differencesOf(ours!, upstream!, hasStatusController)];
        const { verb, subresource = "", edits } = step;
        const hasStatus = !subresource && edits.some(({ path }) => path[0] === "status");
        const hasEmpty = edits.some((edit) => /[=:](\[\]|\{\})/.test(describeEdit(edit)));
        const isUnchanged = Bun.deepEquals(before, contentOf(parseExact(ours!.text)));
        const circumstances = {
          ...watching,
          verb,
          subresource,
          hasStatus,
          hasEmpty,
          hadRepeatedFinalizer,
          isRejected: ours!.code >= 400,
          isUnchanged,
        };
        const difference = differences.find((one) => !isAccepted(one, circumstances));
        if (difference)
          return {
            steps: i + 1,
            finding: { script: { ...script, steps: script.steps.slice(0, i + 1) }, difference },
          };
        if (differences.length > 0 && Math.min(ours!.code, upstream!.code) < 300)
          return { steps: i + 1 };
      }
    } finally {
      await Promise.all(runs.map((run) => run.remove()));
    }
    const [ours = [], upstream = []] = script.watch
      ? await Promise.all(runs.map((run) => run.events()))
      : [];
    const difference = eventDifferences(ours, upstream).find((one) => !isAccepted(one, watching));
    return { steps: script.steps.length, finding: difference && { script, difference } };
  }

  /** A smaller script that still shows the same difference. */
  async shrink(finding: Finding, attempts = MAX_SHRINK_ATTEMPTS): Promise<Finding> {
    for (const smaller of smallerScripts(finding.script)) {
      if (attempts-- === 0) break;
      const { finding: found } = await this.play(smaller);
      if (found && signatureOf(found) === signatureOf(finding)) return this.shrink(found, attempts);
    }
    return finding;
  }
}
