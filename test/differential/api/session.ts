// One generated case: sends each request to both servers, and keeps the differences that are not
// accepted.
import type { RawRequest, RawResponse } from "../../../src/apiserver/testing/raw-requests.ts";
import { types } from "../../../src/apiserver/testing/raw-requests.ts";
import { until } from "../../../src/testing/until.ts";
import { isAccepted } from "./accepted.ts";
import { type Difference, differencesOf } from "./compare.ts";
import type { Random } from "./edits.ts";
import { type Circumstances, circumstancesOf } from "./patterns.ts";
import type { Servers } from "./servers.ts";

export type Generator = (session: Session, random: Random) => Promise<void>;

export class Session {
  /** For the case's namespace, API group and cluster-scoped objects. */
  readonly name: string;
  readonly servers: Servers;
  /** Those that changed something or showed a difference. */
  readonly requests: RawRequest[] = [];
  readonly differences: Difference[] = [];
  compared = 0;
  /** The servers may have different objects, so further comparisons would mean nothing. */
  hasDiverged = false;

  constructor(servers: Servers, name: string) {
    this.servers = servers;
    this.name = name;
  }

  /** Returns both responses. */
  async compare(
    kind: string,
    request: RawRequest,
    differ = differencesOf,
    known?: Partial<Circumstances>,
  ): Promise<RawResponse[]> {
    const [ours, upstream] = (await this.send(request)) as [RawResponse, RawResponse];
    const verb = request.type === types.apply ? "apply" : request.method.toLowerCase();
    const circumstances = {
      ...circumstancesOf(kind, this.servers.versions),
      ...known,
      verb,
      isRejected: ours.code >= 400,
    };
    const all = [...differ(ours, upstream)];
    const found = all.filter((one) => !isAccepted(one, circumstances));
    const hasWritten =
      request.method !== "GET" &&
      !request.path.includes("dryRun=All") &&
      Math.min(ours.code, upstream.code) < 300;
    this.compared++;
    this.differences.push(...found);
    if (hasWritten || found.length > 0) this.requests.push(request);
    if (hasWritten && all.length > 0) this.hasDiverged = true;
    return [ours, upstream];
  }

  /** Whether both servers created it. */
  async create(kind: string, path: string, body: object): Promise<boolean> {
    return (
      await this.compare(kind, { method: "POST", path: `${path}?fieldManager=test`, body })
    ).every(({ code }) => code === 201);
  }

  /** Without a comparison. */
  send(request: RawRequest): Promise<RawResponse[]> {
    return Promise.all(this.servers.both.map((client) => client.send(request)));
  }

  /** Repeats a request until both responses have the text. */
  async waitFor(request: RawRequest, text: string): Promise<void> {
    const isReady = async (): Promise<boolean> =>
      (await this.send(request)).every((response) => response.text.includes(text));
    await until(`${text} from ${request.path}`, isReady);
  }
}
