// One server's authentication, authorization and audit webhooks, which record what they receive.
import type { TokenReview } from "../../../src/api/gen/authentication/v1.ts";
import type { SubjectAccessReview } from "../../../src/api/gen/authorization/v1.ts";
import type { Site } from "./site.ts";

export interface AuditEvent {
  readonly auditID: string;
  readonly stage: string;
}

/** A token for which the webhook gives this status. */
export const tokenFor = (status: object): string =>
  `status-${Buffer.from(JSON.stringify(status)).toString("hex")}`;

/** A token of this user. */
export const tokenOf = (username: string, ...groups: string[]): string =>
  tokenFor({ authenticated: true, user: { username, groups } });

function authenticate({ spec: { token = "" } }: TokenReview): object {
  if (!token.startsWith("status-")) return {};
  return JSON.parse(Buffer.from(token.slice("status-".length), "hex").toString());
}

/** By the name of the user or of the object. Any other review gets no opinion. */
const decisions: Readonly<Record<string, object | number>> = {
  allowed: { allowed: true, reason: "the webhook allows" },
  denied: { denied: true, reason: "the webhook denies" },
  undecided: { reason: "the webhook does not know", evaluationError: "no data" },
  confused: { allowed: true, denied: true, reason: "both" },
  failing: 404,
};

const authorize = ({ spec }: SubjectAccessReview): object | number =>
  decisions[spec.resourceAttributes?.name ?? ""] ?? decisions[spec.user ?? ""] ?? {};

export class Webhooks {
  /** By the path of the webhook. */
  #reviews: Record<string, object[]> = {};
  readonly events: AuditEvent[] = [];
  readonly #site: Site;
  readonly #port: number;

  constructor(site: Site) {
    const server = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      idleTimeout: 0,
      tls: site.pki.issue("webhook"),
      fetch: (request) => this.#respond(request),
    });
    site.defer(() => server.stop(true));
    this.#site = site;
    this.#port = server.port!;
  }

  /** The path of a kubeconfig for the webhook of this name. */
  kubeconfig(name: string): string {
    return this.#site.kubeconfig(`https://127.0.0.1:${this.#port}/${name}`);
  }

  /** The reviews since the last call, by webhook. */
  takeReviews(): Record<string, object[]> {
    const reviews = this.#reviews;
    this.#reviews = {};
    return reviews;
  }

  async #respond(request: Request): Promise<Response> {
    const body = JSON.parse(await request.text());
    if (body.kind === "EventList") {
      this.events.push(...body.items);
      return new Response();
    }
    const name = new URL(request.url).pathname.slice(1);
    this.#reviews[name] ??= [];
    this.#reviews[name].push(body);
    // The other authorization webhooks only show that their conditions have matched.
    const opinion = name.startsWith("decide") ? authorize(body) : {};
    const status = body.kind === "TokenReview" ? authenticate(body) : opinion;
    if (typeof status === "number") return new Response("gone", { status });
    return Response.json({ apiVersion: body.apiVersion, kind: body.kind, status });
  }
}
