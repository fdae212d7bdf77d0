// Matches images against the registries of Docker configurations and credential providers, such as
// "*.example.com:5000/team". Pure.

interface Location {
  /** With its port. */
  domain: string;
  /** Without a leading slash. */
  path: string;
}

const hubNames = new Set(["docker.io", "index.docker.io", "registry-1.docker.io"]);

/** Drops the scheme, the user and the API version. */
function parsePattern(pattern: string): Location {
  const [authority = "", ...path] = pattern.replace(/^https?:\/\//, "").split("/");
  if (path[0] === "v1" || path[0] === "v2") path.shift();
  return { domain: authority.replace(/^.*@/, ""), path: path.join("/") };
}

function splitDomain(domain: string): { labels: string[]; port: string } {
  const [, host = "", port = ""] = /^(\[.*\]|[^:]*):?(.*)$/s.exec(domain)!;
  return { labels: host.split("."), port };
}

function matchesLabel(glob: string, label: string): boolean {
  const source = glob.replace(/\*+|./g, (token) =>
    token[0] === "*" ? ".*" : token === "?" ? "." : RegExp.escape(token),
  );
  return new RegExp(`^${source}$`).test(label);
}

/** A glob covers one label of the host. The port must be the same, and the path is a prefix. */
export function matchesRegistry(pattern: string, image: Location): boolean {
  const { domain, path } = parsePattern(pattern);
  if (!`${image.path}/`.startsWith(path)) return false;
  if (hubNames.has(domain) && hubNames.has(image.domain)) return true;
  const wanted = splitDomain(domain);
  const { labels, port } = splitDomain(image.domain);
  return (
    wanted.port === port &&
    wanted.labels.length === labels.length &&
    wanted.labels.every((glob, i) => matchesLabel(glob, labels[i]!))
  );
}

/** Returns the entries that match an image in upstream's order: long paths first, globs last. */
export function matchingEntries<T>(
  entries: readonly (readonly [pattern: string, value: T])[],
  image: Location,
): T[] {
  const matching = entries
    .filter(([pattern]) => matchesRegistry(pattern, image))
    .map(([pattern, value]) => {
      const { domain, path } = parsePattern(pattern);
      // Docker Hub's other names are fallbacks.
      const host = hubNames.has(domain) && domain !== image.domain ? "" : domain;
      return { key: path ? `${host}/${path}` : host, value };
    });
  matching.sort((a, b) => Number(a.key < b.key) - Number(a.key > b.key));
  return matching.map(({ value }) => value);
}
