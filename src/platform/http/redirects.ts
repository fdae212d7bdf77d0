// Which request follows a redirect, by the rules of Go's http.Client.
import { fieldOf, type Hop } from "./request.ts";

const statuses = new Set([301, 302, 303, 307, 308]);
const CREDENTIALS = /^((proxy-)?authorization|(www|proxy)-authenticate|cookie2?)$/;
const ABOUT_BODY = /^content-(encoding|language|location|type)$/;

/** The limit on the requests of one chain. */
export const MAX_HOPS = 10;

export const isRead = ({ method }: Hop): boolean => method === "GET" || method === "HEAD";

const isInDomain = ({ hostname }: URL, domain: URL): boolean =>
  hostname === domain.hostname || hostname.endsWith(`.${domain.hostname}`);

/**
 * Returns undefined if the response is the final one. Unlike in Go, a redirect from HTTPS to HTTP
 * takes no credentials along, and only a read follows it.
 * @param first the request that began the chain
 * @throws Error if the Location is not an HTTP or HTTPS URL
 */
export function redirectOf(response: Response, last: Hop, first: Hop): Hop | undefined {
  const location = statuses.has(response.status) && response.headers.get("location");
  if (!location) return undefined;
  if (!URL.canParse(location, last.url))
    throw new Error(`failed to parse Location header ${JSON.stringify(location)}`);
  const url = new URL(location, last.url);
  if (url.protocol !== "http:" && url.protocol !== "https:")
    throw new Error(`unsupported protocol scheme ${JSON.stringify(url.protocol.slice(0, -1))}`);
  const isDowngrade = last.url.protocol === "https:" && url.protocol === "http:";
  if (isDowngrade && !isRead(first)) return undefined;

  const keepsBody = response.status >= 307;
  const keepsCredentials = !isDowngrade && isInDomain(url, first.url);
  const keeps = (name: string): boolean => {
    if (name === "host") return !URL.canParse(location) && url.host === last.url.host;
    if (CREDENTIALS.test(name)) return keepsCredentials;
    return name !== "referer" && (keepsBody || !ABOUT_BODY.test(name));
  };
  const fields = last.fields.filter(([name]) => keeps(name));
  const lastUrl = last.url.origin + last.url.pathname + last.url.search;
  if (!isDowngrade) fields.push(["referer", fieldOf(first.fields, "referer") ?? lastUrl]);
  const method = keepsBody || isRead(last) ? last.method : "GET";
  const body = keepsBody ? last.body : undefined;
  return { ...last, method, url, fields, body, target: undefined };
}
