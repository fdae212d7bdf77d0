// A scenario makes the same requests to one server at a time, and returns what it saw.

import type { RawRequest } from "../../../../src/apiserver/testing/raw-requests.ts";
import { types } from "../../../../src/apiserver/testing/raw-requests.ts";
import { until } from "../../../../src/testing/until.ts";
import type { Client } from "../client.ts";

export interface Answer {
  code: number;
  text: string;
  warnings: string;
  // biome-ignore lint/suspicious/noExplicitAny: any answer of the API.
  body: any;
}

export class Caller {
  /** The scenario's namespace, and the name of its cluster-scoped objects. */
  readonly name: string;
  /** The path of that namespace in the core group. */
  readonly core: string;
  readonly client: Client;
  readonly #headers: RawRequest["headers"];

  constructor(client: Client, name: string, headers?: RawRequest["headers"]) {
    this.client = client;
    this.name = name;
    this.core = `/api/v1/namespaces/${name}`;
    this.#headers = headers;
  }

  with(headers: Record<string, string>): Caller {
    return new Caller(this.client, this.name, { ...this.#headers, ...headers });
  }

  async send(method: string, path: string, body?: object): Promise<Answer> {
    const type = method === "PATCH" ? types.merge : types.json;
    const response = await this.client.send({ method, path, body, type, headers: this.#headers });
    const isJson = response.text.startsWith("{");
    return { ...response, body: isJson ? JSON.parse(response.text) : undefined };
  }

  /** Like `send`, for a step that must succeed. Returns the body. */
  async must(method: string, path: string, body?: object): Promise<Answer["body"]> {
    const answer = await this.send(method, path, body);
    if (answer.code >= 300) throw new Error(`${method} ${path}: ${answer.code} ${answer.text}`);
    return answer.body;
  }

  /** Waits for the work that a server does in the background. */
  async until(path: string, isReady: (answer: Answer) => boolean): Promise<void> {
    await until(path, async () => isReady(await this.send("GET", path)));
  }

  /** A caller with only these permissions in the whole cluster. */
  async restrictedTo(user: string, rules: readonly object[]): Promise<Caller> {
    const rbac = "/apis/rbac.authorization.k8s.io/v1";
    const metadata = { name: `${this.name}-${user}` };
    const probe = { nonResourceURLs: ["/granted"], verbs: ["get"] };
    await this.must("POST", `${rbac}/clusterroles`, { metadata, rules: [...rules, probe] });
    await this.must("POST", `${rbac}/clusterrolebindings`, {
      metadata,
      roleRef: { kind: "ClusterRole", name: metadata.name },
      subjects: [{ kind: "User", name: metadata.name }],
    });
    const restricted = this.with({ "impersonate-user": metadata.name });
    await restricted.until("/granted", ({ code }) => code === 404);
    return restricted;
  }
}

/** What programs go by in a response: its code, and an error's reason, message and causes. */
export function outcome({ code, body }: Answer): string {
  if (code < 400) return String(code);
  return `${code} ${body?.reason} ${body?.message} ${JSON.stringify(body?.details?.causes) ?? ""}`;
}

export type Scenario = (api: Caller) => Promise<unknown>;
export type Scenarios = Readonly<Record<string, Scenario>>;

export const named = (name: string, rest?: object, labels?: object): object => ({
  metadata: { name, labels },
  ...rest,
});

export const containers = [{ name: "c", image: "i" }];
