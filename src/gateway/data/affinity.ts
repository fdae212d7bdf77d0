// Session affinity: selects a client's target and endpoint from canary rules and affinity cookies.
import { randomBytes } from "node:crypto";
import { fieldValue } from "../../rpc/model/fields.ts";
import type { Origin } from "../../rpc/proxy/origin.ts";
import type { AffinityCookie, Canary, Target } from "../model/table.ts";
import { cookieOf } from "../model/template.ts";
import { endpointIdOf, type Pool } from "./balancer.ts";
import { matchesValue } from "./budget.ts";
import type { RequestAttributes } from "./router.ts";

/**
 * Returns the session key from the request's affinity cookie ("KEY|TARGET"), if the cookie was
 * issued for this target.
 */
function sessionKeyOf(
  headers: readonly string[],
  cookie: AffinityCookie | undefined,
): string | undefined {
  const [key, target] = (cookie && cookieOf(headers, cookie.name)?.split("|")) ?? [];
  return target === cookie?.target ? key : undefined;
}

const alwaysOrNever = (value: string | undefined): boolean | undefined =>
  value === "always" ? true : value === "never" ? false : undefined;

/**
 * Whether a request goes to the canary. In order of precedence: the affinity cookie, the canary's
 * header, its cookie, and its weight. Throws BadRequest.
 */
export function goesToCanary(
  primary: Target,
  { target, header, cookie, fraction }: Canary,
  attributes: RequestAttributes,
): boolean {
  const { headers } = attributes;
  if (sessionKeyOf(headers, primary.cookie)) return false;
  if (sessionKeyOf(headers, target.cookie)) return true;
  const sent = header && fieldValue(headers, header.name);
  const byHeader =
    header?.value === undefined
      ? alwaysOrNever(sent)
      : (sent !== undefined && matchesValue(attributes, header.value, sent)) || undefined;
  return byHeader ?? alwaysOrNever(cookie && cookieOf(headers, cookie)) ?? Math.random() < fraction;
}

/** The affinity cookie of one request. */
export class StickySession {
  readonly #cookie: AffinityCookie;
  readonly #isSecure: boolean;
  readonly #received: string | undefined;
  #key: string;

  constructor(cookie: AffinityCookie, headers: readonly string[], isHttps: boolean) {
    this.#cookie = cookie;
    this.#isSecure = cookie.secure ?? isHttps;
    this.#received = sessionKeyOf(headers, cookie);
    this.#key = this.#received || randomBytes(16).toString("hex");
  }

  pick(pool: Pool, failed: Origin | undefined): Origin | undefined {
    if (!this.#cookie.persistent) return pool.pick(this.#key, failed);
    const origin = (!failed && pool.findById(this.#key)) || pool.pick(undefined, failed);
    if (origin) this.#key = endpointIdOf(origin);
    return origin;
  }

  /**
   * The Set-Cookie header for the response, or undefined if the client already sent the current
   * session key.
   */
  get setCookie(): string | undefined {
    if (this.#key === this.#received) return undefined;
    const { name, target, attributes, expires } = this.#cookie;
    const expiry =
      expires === undefined
        ? ""
        : `; Expires=${new Date(Date.now() + expires * 1000).toUTCString()}`;
    return `${name}=${this.#key}|${target}${expiry}${attributes}${this.#isSecure ? "; Secure" : ""}`;
  }
}
