// Where kubun's proxy differs from both nginx and Traefik.
import type { Row } from "../row.ts";

export interface Pattern {
  /** A case must have one of these. */
  traits: readonly string[];
  /** A case must also have one of these. */
  combinedWith?: readonly string[];
  /** What was observed. */
  path: RegExp;
  ours: RegExp;
  upstream?: RegExp;
}

export const proxyDifferences: readonly Row<Pattern>[] = [
  {
    difference:
      "A `rewrite-target` that equals its Ingress's prefix rewrites nothing, an `Exact` path `/` is served on a host with regular expressions, and a `rewrite-target` applies to an Ingress without rules.",
    reason:
      "ingress-nginx sends every path below the prefix to the target, lets its default backend hide that path, and ignores that target.",
  },
  {
    accepts: [{ traits: ["ambiguous dot segment"], path: /^status$/, ours: /^400 from/ }],
    difference: "A path with `..` beside `;`, `\\` or an escaped slash gets a 400.",
    reason:
      "Servers differ on whether it leaves the directory, so it could pass by the rule for its real target.",
  },
  {
    accepts: [{ traits: ["bare LF in a request"], path: /^status$/, ours: /^400 from/ }],
    difference: "A request whose lines end in LF without CR gets a 400.",
    reason:
      "A proxy in front of kubun may see the end of the request elsewhere, which allows request smuggling.",
  },
  {
    accepts: [
      { traits: ["response with a length and chunks"], path: /^status$/, ours: /^502 from/ },
    ],
    difference: "A response with both `Content-Length` and `Transfer-Encoding` becomes a 502.",
    reason: "On a pooled connection, a wrong guess would give one client the response of another.",
  },
  {
    accepts: [
      { traits: ["upgrade to h2c"], path: /^status$/, ours: /^(?!101)/ },
      { traits: ["upgrade to h2c"], path: /^request \w+ upgrade$/, ours: /^(absent|undefined)$/ },
    ],
    difference: "`Upgrade: h2c` is ignored, and the request is served over HTTP/1.1.",
    reason: "Requests on the upgraded connection would pass by the routes and their restrictions.",
  },
  {
    accepts: [
      {
        traits: ["other forwarding headers"],
        path: /^request \w+ (forwarded|x-forwarded-user)$/,
        ours: /^(absent|undefined)$/,
      },
    ],
    difference:
      "`Forwarded` and every `X-Forwarded-*` header of a client are dropped, unless it is in `--ingress-trusted-proxies`.",
    reason: "Backends trust these headers, for example `X-Forwarded-User`.",
  },
  {
    accepts: [
      {
        traits: [
          "unknown expectation",
          "unknown request coding",
          "identity request coding",
          "HTTP/3.0",
        ],
        path: /^status$/,
        ours: /^(417|501|505) from/,
        upstream: /^400 from/,
      },
    ],
    difference:
      "A request with an invalid path and a second fault can be refused with the status for the second.",
    reason: "The path is checked after the header.",
  },
  {
    accepts: [
      {
        traits: [
          "invalid response chunk",
          "response cut in a chunk",
          "response without its last chunk",
        ],
        combinedWith: ["HTTP/1.0"],
        path: /^status$/,
        ours: /^cut off$/,
      },
    ],
    difference:
      "If a backend's response of unknown length breaks off, the connection of an HTTP/1.0 client is reset instead of closed.",
    reason: "The client would take the partial body for the whole.",
  },
  {
    accepts: [
      {
        traits: ["dot segment", "escaped dot segment"],
        combinedWith: ["empty line before the request"],
        path: /^status$/,
        ours: /^(?!400 from)/,
        upstream: /^400 from/,
      },
    ],
    difference:
      "A request that follows an empty line, and whose path has `..` at the root, is served.",
    reason:
      "Only Traefik refuses the line, and only nginx the path. RFC 9112 and RFC 3986 allow both.",
  },
];
