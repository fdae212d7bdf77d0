// One API server, started from its command line, and all that a scenario has observed of it.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Endpoint } from "../../../src/apiserver/testing/contract.ts";
import type { RawRequest } from "../../../src/apiserver/testing/raw-requests.ts";
import type { KeyPair } from "../../../src/platform/crypto/certificate.ts";
import { freePort } from "../../../src/testing/ports.ts";
import { until } from "../../../src/testing/until.ts";
import { Client } from "../api/client.ts";
import { upstream, versionsOf } from "../setup.ts";
import type { Flags, Site } from "./site.ts";
import { type AuditEvent, Webhooks } from "./webhooks.ts";

export interface Probe extends Partial<Omit<RawRequest, "headers">> {
  readonly path: string;
  readonly headers?: Readonly<Record<string, string | string[]>>;
  /** A bearer token, a client certificate, or null for neither. The default is an administrator. */
  readonly as?: string | KeyPair | null;
  /** The body of a successful response is not compared, because the servers' objects differ. */
  readonly ignoresBody?: boolean;
}

export interface Answer {
  readonly code: number;
  // biome-ignore lint/suspicious/noExplicitAny: any answer of the API.
  readonly body: any;
  readonly warnings: string;
}

export type Scenario = (side: Side) => Promise<void>;

const MAIN = join(import.meta.dir, "../../../src/main.ts");
const noCertificate = {} as KeyPair;

function commandOf(name: Side["name"]): string[] {
  const versions = versionsOf("kube-apiserver");
  return name === "upstream"
    ? [upstream("kube-apiserver"), ...versions.flags]
    : [process.execPath, MAIN, "kube-apiserver", `--emulated-version=${versions.kubun}`];
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}

export class Side {
  readonly name: "ours" | "upstream";
  readonly site: Site;
  readonly webhooks: Webhooks;
  readonly auditLog: string;
  readonly port: number = freePort();
  readonly observations = new Map<string, object>();
  /** The names of the observed requests, by their audit IDs. */
  readonly #audited = new Map<string, string>();
  readonly #clients = new Map<KeyPair, Client>();
  #child: Bun.Subprocess | undefined;

  constructor(name: Side["name"], site: Site) {
    this.name = name;
    this.site = site;
    this.webhooks = new Webhooks(site);
    this.auditLog = site.newFile("");
  }

  /** @param repeated arguments for flags that are given more than once */
  async start(etcd: string, flags: Flags, repeated: readonly string[] = []): Promise<void> {
    const { site } = this;
    const all = { ...site.baseFlags(etcd, this.port), "etcd-prefix": `/${this.name}`, ...flags };
    const log = Bun.file(site.newFile(""));
    const args = site.argumentsOf(all).map((flag) => `--${flag}`);
    const child = Bun.spawn([...commandOf(this.name), ...args, ...repeated], {
      stdout: "ignore",
      stderr: log,
      env: { GOGC: "400", HOME: site.dir },
    });
    this.#child = child;
    site.defer(async () => {
      child.kill("SIGKILL");
      await child.exited;
    });
    const isReady = async (): Promise<boolean> => {
      if (child.exitCode !== null)
        throw new Error(`${this.name} exited:\n${(await log.text()).slice(-3000)}`);
      return (await this.send({ path: "/readyz" }).catch(() => undefined))?.code === 200;
    };
    await until(`the API server (${this.name})`, isReady, { productDelay: 80_000 });
  }

  /** Begins a graceful shutdown, and resolves when the server has exited. */
  async stop(): Promise<void> {
    this.#clients.clear();
    this.#child!.kill("SIGTERM");
    await this.#child!.exited;
  }

  get url(): string {
    return `https://127.0.0.1:${this.port}`;
  }

  #clientWith(admin: KeyPair): Client {
    const endpoint = { server: this.url, ca: this.site.pki.ca, admin } as Endpoint;
    if (!this.#clients.has(admin)) this.#clients.set(admin, this.site.use(new Client(endpoint)));
    return this.#clients.get(admin)!;
  }

  /** Without a comparison. The method is POST if there is a body, and otherwise GET. */
  async send({ as = this.site.admin, ...probe }: Probe): Promise<Answer> {
    const hasCertificate = as !== null && typeof as === "object";
    const headers = {
      "user-agent": "test",
      ...(typeof as === "string" && { authorization: `Bearer ${as}` }),
      ...probe.headers,
    };
    const request = { method: probe.body ? "POST" : "GET", ...probe, headers } as RawRequest;
    const client = this.#clientWith(hasCertificate ? as : noCertificate);
    const { code, text, warnings } = await client.send(request);
    // Both servers end the connection of an unauthenticated client.
    if (code === 401 || as === null || text.includes("system:unauthenticated"))
      this.#clients.delete(hasCertificate ? as : noCertificate);
    return { code, body: parsed(text), warnings };
  }

  /** Creates an object as an administrator, and returns it. */
  async create(path: string, body: object): Promise<Answer["body"]> {
    const answer = await this.send({ path, body });
    if (answer.code !== 201) throw new Error(`${this.name}: ${path}: ${JSON.stringify(answer)}`);
    return answer.body;
  }

  /** Compares the response, the reviews that the webhooks get, and the request's audit events. */
  async ask(name: string, probe: Probe): Promise<Answer> {
    const id = `request-${this.#audited.size}`;
    this.#audited.set(id, name);
    this.webhooks.takeReviews();
    const answer = await this.send({ ...probe, headers: { "audit-id": id, ...probe.headers } });
    const body = probe.ignoresBody && answer.code < 300 ? undefined : answer.body;
    this.observe(name, { ...answer, body, reviews: this.webhooks.takeReviews() });
    return answer;
  }

  observe(name: string, value: object): void {
    if (this.observations.has(name)) throw new Error(`two observations are named ${name}`);
    this.observations.set(name, value);
  }

  /** Adds the events of the log and of the webhook to the observations. */
  async collectAudit(): Promise<void> {
    const last = "last";
    await this.send({ path: "/api", headers: { "audit-id": last } });
    const isLast = (event: AuditEvent): boolean =>
      event.auditID === last && event.stage === "ResponseComplete";
    const logged = (): AuditEvent[] =>
      readFileSync(this.auditLog, "utf8")
        .split("\n")
        .slice(0, -1)
        .map((line) => JSON.parse(line));
    await until("audit events", () => this.webhooks.events.some(isLast) && logged().some(isLast));
    const inLog = Map.groupBy(logged(), (event) => event.auditID);
    const sent = Map.groupBy(this.webhooks.events, (event) => event.auditID);
    const byStage = (events: AuditEvent[] = []): object =>
      Object.fromEntries(events.map((event) => [event.stage, event]));
    // The items of a list need no type.
    const untyped = (events: AuditEvent[] = []): object =>
      byStage(events.map((event) => ({ ...event, kind: undefined, apiVersion: undefined })));
    for (const [id, name] of this.#audited)
      Object.assign(this.observations.get(name)!, {
        audit: byStage(inLog.get(id)),
        auditWebhookAgrees: Bun.deepEquals(untyped(inLog.get(id)), untyped(sent.get(id))),
      });
  }
}
