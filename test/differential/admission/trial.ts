// Runs a scenario on both servers, and compares each step's response, audit annotations and calls
// of webhooks.
import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { type RawRequest, types } from "../../../src/apiserver/testing/raw-requests.ts";
import { until } from "../../../src/testing/until.ts";
import { Client } from "../api/client.ts";
import { type Difference, differencesOf } from "../api/compare.ts";
import { isAccepted } from "./accepted.ts";
import type { Body, Call, HookServer } from "./hooks.ts";
import type { Program, Programs } from "./programs.ts";

export type Scenario = (trial: Trial) => Promise<void>;

/** A user's name, followed by the groups. */
export type User = readonly [string, ...string[]];

interface Step {
  readonly label: string;
  readonly auditId?: string;
  readonly seen: Record<string, unknown>;
}

interface StepOptions {
  readonly user?: User;
  /** Selects the part of a successful response to compare. */
  readonly pick?: (body: Body) => unknown;
}

export const get = (path: string, headers?: Record<string, string>): RawRequest => ({
  method: "GET",
  path,
  headers,
});
export const post = (path: string, body: object): RawRequest => ({ method: "POST", path, body });
export const dryRun = (path: string, body: object): RawRequest => post(`${path}?dryRun=All`, body);
export const put = (path: string, body: object): RawRequest => ({ method: "PUT", path, body });
export const remove = (path: string, body?: object): RawRequest => ({
  method: "DELETE",
  path,
  body,
});
export const patch = (path: string, body: object, type: string = types.merge): RawRequest => ({
  method: "PATCH",
  path,
  body,
  type,
});

function parsed(text: string): Body {
  return /^[[{]/.test(text) ? JSON.parse(text) : text;
}

/** As a set, because upstream evaluates policies in any order. */
function warningsIn(header: string): Record<string, true> {
  const texts = header.match(/(?<=299 - ")(\\.|[^"\\])*/g) ?? [];
  const short = texts.map((text) => text.replace(/^Validation failed .*? with binding /, ""));
  return Object.fromEntries(short.map((text) => [text, true]));
}

/** One scenario's run on one server. */
export class Trial implements Disposable {
  /** The scenario's name, which is also its namespace and the user of its steps. */
  readonly name: string;
  readonly hooks: HookServer;
  readonly #program: Program;
  readonly #clients = new Map<string, Client>();
  readonly #steps: Step[] = [];

  constructor(name: string, program: Program) {
    this.name = name;
    this.hooks = program.hooks;
    this.#program = program;
  }

  /** The path of a resource in the scenario's namespace. */
  path(resource: string, groupVersion = "v1"): string {
    const prefix = groupVersion === "v1" ? "/api" : "/apis";
    return `${prefix}/${groupVersion}/namespaces/${this.name}/${resource}`;
  }

  /** Sends a request as the administrator, without a comparison. Throws unless it succeeds. */
  async prepare(request: RawRequest): Promise<Body> {
    const { code, text } = await this.#clientOf(["admin", "system:masters"]).send(request);
    if (code >= 300) throw new Error(`${request.method} ${request.path}: ${code} ${text}`);
    return parsed(text);
  }

  /** Repeats a request until the response or a warning has the text. */
  async waitFor(
    request: RawRequest,
    text: string,
    user: User = [this.name, "system:masters"],
  ): Promise<void> {
    let last = "";
    const hasText = async (): Promise<boolean> => {
      const response = await this.#clientOf(user).send(request);
      last = `${response.code} ${response.warnings} ${response.text}`;
      return last.includes(text);
    };
    await until(`${text} from ${request.path}`, hasText, { details: () => last });
  }

  /** Sends a request, records its effects for the comparison, and returns the response's body. */
  async step(label: string, request: RawRequest, options: StepOptions = {}): Promise<Body> {
    const { user = [this.name, "system:masters"], pick = (body) => body } = options;
    const auditId = randomUUID();
    const headers = { "audit-id": auditId, "user-agent": "test", ...request.headers };
    this.hooks.takeCalls();
    const { code, text, warnings } = await this.#clientOf(user).send({ ...request, headers });
    const body = code < 300 ? pick(parsed(text)) : parsed(text);
    const calls = this.hooks.takeCalls();
    this.#steps.push({
      label,
      auditId,
      seen: { code, body, warnings: warningsIn(warnings), calls },
    });
    return parsed(text);
  }

  /** Records any value for the comparison. */
  note(label: string, value: unknown): void {
    this.#steps.push({ label, seen: { value } });
  }

  /** The steps, with the annotations that admission added to their audit events. */
  async steps(): Promise<Step[]> {
    const annotations = await until("the audit events", () => {
      const lines = readFileSync(this.#program.auditLog, "utf8").split("\n").slice(0, -1);
      const events = lines.map((line) => JSON.parse(line));
      const found = new Map(events.map((event) => [event.auditID, event.annotations ?? {}]));
      return this.#steps.every(({ auditId }) => !auditId || found.has(auditId)) && found;
    });
    return this.#steps.map(({ label, auditId, seen }) => {
      const all = Object.entries(annotations.get(auditId) ?? {});
      const audit = all.filter(([key]) => !/^(auth\w+|apiserver\.latency)\.k8s\.io\//.test(key));
      return { label, seen: { ...seen, audit: Object.fromEntries(audit) } };
    });
  }

  #clientOf(user: User): Client {
    const key = user.join().replace(/\W/g, "-");
    let client = this.#clients.get(key);
    if (!client) {
      const { endpoint, pki } = this.#program;
      const [commonName, ...organizations] = user;
      const admin = pki.leaf({ name: `user-${key}`, commonName, organizations });
      client = new Client({ ...endpoint, admin });
      this.#clients.set(key, client);
    }
    return client;
  }

  [Symbol.dispose](): void {
    for (const client of this.#clients.values()) client[Symbol.dispose]();
  }
}

/** What each server chooses for itself. Scenarios use the generateName "gen-". */
const chosen: readonly [RegExp, string][] = [
  [/[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}/g, "UID"],
  [/20(?!20)\d\d-\d\d-\d\dT[\d:.]+Z/g, "TIME"],
  [/(?<="resourceVersion":")\d+/g, "1"],
  [/(?<=\b(gen|kube-api-access)-)[a-z\d]{5}\b/g, "*****"],
  [/(?<=127\.0\.0\.1:|"port":)\d{5}/g, "1"],
  [/\b10\.96\.\d+\.\d+/g, "IP"],
];

function masked(seen: unknown): string {
  const nameOf = ({ manager, operation, subresource }: Body): string =>
    `${manager} ${operation} ${subresource}`;
  // The order of managers depends on the second in which each wrote.
  const text = JSON.stringify(seen, (key, value) =>
    key === "managedFields" && Array.isArray(value)
      ? value.toSorted((a, b) => nameOf(a).localeCompare(nameOf(b)))
      : value,
  );
  return chosen.reduce((rest, [pattern, mask]) => rest.replace(pattern, mask), text);
}

function between(ours: object, upstream: object): Difference[] {
  const responseOf = (value: object) => ({ code: 200, text: masked(value), warnings: "" });
  const all = [...differencesOf(responseOf(ours), responseOf(upstream))];
  return all.filter(({ aspect }) => aspect !== "form");
}

/** If the outcomes or the called webhooks differ, their details say nothing more. */
function stepDifferences(ours: Body, upstream: Body): Difference[] {
  const summaryOf = ({ code, body, calls = [] }: Body): object => ({
    outcome: code >= 300 ? `${code} ${body?.message ?? body}` : `${code}`,
    called: calls.map(({ hook }: Call) => hook).join(),
  });
  const summaries = between(summaryOf(ours), summaryOf(upstream));
  return summaries.length > 0 ? summaries : between(ours, upstream);
}

async function stepsOf(name: string, scenario: Scenario, program: Program): Promise<Step[]> {
  if (program.failure) throw new Error(`the API server did not start:\n${program.failure}`);
  using trial = new Trial(name, program);
  await trial.prepare(post("/api/v1/namespaces", { metadata: { name } }));
  await trial.prepare(post(trial.path("serviceaccounts"), { metadata: { name: "default" } }));
  await scenario(trial);
  return await trial.steps();
}

/** The differences that accepted.ts does not list. */
export async function compareScenario(
  { both }: Programs,
  name: string,
  scenario: Scenario,
): Promise<string[]> {
  const [ours, upstream] = await Promise.all(both.map((one) => stepsOf(name, scenario, one)));
  if (ours!.length === 0) throw new Error(`the scenario ${name} compared nothing`);
  return ours!.flatMap(({ label, seen }, i) => {
    const step = `${name}: ${label}`;
    return stepDifferences(seen, upstream![i]!.seen)
      .filter((one) => !isAccepted(step, one))
      .map((one) => `${step}: ${one.field}\n  ours:     ${one.ours}\n  upstream: ${one.upstream}`);
  });
}
