// The server blocks that ingress-nginx 1.15 configures for a set of Ingresses. nginx itself then
// chooses the server and the location, redirects and rewrites.
import type * as networking from "../../../src/api/gen/networking/v1.ts";
import { NGINX, secrets } from "./ingress-sets.ts";

interface Location {
  readonly path: string;
  readonly isExact: boolean;
  /** Undefined for the controller's own backend, which answers 404. */
  readonly service?: string | undefined;
  readonly ingress?: networking.Ingress;
  /** A path of an Ingress may take its place. */
  readonly isDefault?: boolean;
}

interface Server {
  readonly locations: Location[];
  /** The name of a Secret, or "default". */
  certificate?: string;
}

/** Those that redirect or rewrite, which an Ingress without rules cannot use. */
const annotation = ({ ingress }: Location, name: string): string | undefined =>
  ingress?.spec?.rules && ingress.metadata.annotations?.[NGINX + name];
const rewrites = (location: Location): boolean =>
  (annotation(location, "rewrite-target") ?? location.path) !== location.path;
const isRegex = (location: Location): boolean =>
  rewrites(location) || annotation(location, "use-regex") === "true";
const wildcardOf = (host: string): string => host.replace(/^[^.]+/, "*");

function certificateOf(host: string, entries: readonly networking.IngressTLS[]): string {
  const isValid = ({ secretName = "" }: networking.IngressTLS): boolean =>
    [host, wildcardOf(host)].includes(secrets[secretName]!);
  const entry = entries.find(({ hosts }) => hosts?.includes(host)) ?? entries.find(isValid);
  return entry && isValid(entry) ? entry.secretName! : "default";
}

/** By host, with "" for the default server. */
function serversOf(ingresses: readonly networking.Ingress[]): Map<string, Server> {
  const rootOf = (ingress?: networking.Ingress): Location => ({
    path: "/",
    isExact: false,
    service: ingress?.spec?.defaultBackend?.service?.name,
    ingress,
    isDefault: !ingress || ingress.spec?.rules !== undefined,
  });
  const catchAll = rootOf(ingresses.find(({ spec }) => !spec?.rules));
  const servers = new Map<string, Server>([["", { locations: [catchAll] }]]);
  for (const ingress of ingresses)
    for (const { host = "", http } of ingress.spec?.rules ?? []) {
      const server = servers.getOrInsert(host, { locations: [rootOf(ingress)] });
      if (host && ingress.spec?.tls) server.certificate ??= certificateOf(host, ingress.spec.tls);
      for (const { path = "/", pathType, backend } of http?.paths ?? []) {
        const added = {
          path,
          isExact: pathType === "Exact",
          service: backend.service!.name,
          ingress,
        };
        const at = server.locations.findIndex(
          (l) => l.path === path && l.isExact === added.isExact,
        );
        if (at < 0) server.locations.push(added);
        else if (server.locations[at]!.isDefault) server.locations[at] = added;
      }
    }
  return servers;
}

/** In the order of the file. A prefix becomes a location with a slash, and an exact one. */
function expanded(locations: readonly Location[]): Location[] {
  return locations
    .toSorted(
      (a, b) => b.path.length - a.path.length || Number(a.path < b.path) - Number(a.path > b.path),
    )
    .flatMap((location) => {
      const { path, isExact } = location;
      if (path === "/" || isExact || isRegex(location)) return [location];
      const below = { ...location, path: path.replace(/\/?$/, "/") };
      const hasExact = locations.some((other) => other.isExact && other.path === path);
      return hasExact ? [below] : [below, { ...location, isExact: true }];
    });
}

export interface Surroundings {
  /** The `listen` directives, with these parameters. */
  listen(parameters: string): string;
  /** The path of a certificate's files, without their extension. */
  fileOf(certificate: string): string;
  portOf(service: string | undefined): number;
}

/** Undefined if nginx would refuse them, because two paths give the same location. */
export function serverBlocks(
  ingresses: readonly networking.Ingress[],
  { listen, fileOf, portOf }: Surroundings,
): string | undefined {
  const servers = serversOf(ingresses);
  const blocks: string[] = [];
  for (const [host, server] of servers) {
    const certificate = server.certificate ?? (host && servers.get(wildcardOf(host))?.certificate);
    const locations = expanded(server.locations);
    const hasRegex = locations.some(isRegex);
    const headOf = ({ path, isExact }: Location): string =>
      hasRegex ? `~* "^${path}"` : `${isExact ? "= " : ""}"${path}"`;
    if (!hasRegex && new Set(locations.map(headOf)).size < locations.length) return undefined;
    const directives = locations.map((location) => {
      const root = annotation(location, "app-root");
      const needsHttps =
        annotation(location, "force-ssl-redirect") ||
        (certificate && annotation(location, "ssl-redirect") !== "false");
      const target = annotation(location, "rewrite-target");
      return `${root ? `if ($uri = /) { return 302 $scheme://$http_host${root}; }` : ""}
        location ${headOf(location)} {
          ${needsHttps ? "if ($scheme = http) { return 308 https://$host$request_uri; }" : ""}
          ${rewrites(location) ? `rewrite "(?i)${location.path}" ${target} break;` : ""}
          proxy_pass http://127.0.0.1:${portOf(location.service)};
        }`;
    });
    const name = host.startsWith("*") ? `~^[\\w-]+${RegExp.escape(host.slice(1))}$` : host || "_";
    const file = fileOf(certificate || "default");
    blocks.push(`server { ${listen(host ? "" : "default_server")} server_name ${name};
      ssl_certificate ${file}.crt; ssl_certificate_key ${file}.key; ${directives.join("\n")} }`);
  }
  return blocks.join("\n");
}
