// Image references, normalised the way every container tool does
// (distribution/reference: domain, path, tag, digest).

export interface Reference {
  /** "docker.io", "localhost:5000". */
  domain: string;
  /** "library/busybox". */
  path: string;
  tag?: string;
  /** "sha256:…". */
  digest?: string;
}

export class InvalidReference extends Error {
  override name = "InvalidReference";
  /** The reason, with the wording of distribution/reference. */
  readonly reason: string;
  constructor(text: string, why: string) {
    super(`failed to parse reference ${JSON.stringify(text)}: ${why}`);
    this.reason = why;
  }
}

const PATH = /^[a-z0-9]+(?:(?:[._]|__|-+)[a-z0-9]+)*(?:\/[a-z0-9]+(?:(?:[._]|__|-+)[a-z0-9]+)*)*$/;
const TAG = /^[A-Za-z0-9_][A-Za-z0-9_.-]{0,127}$/;
const DIGEST = /^[A-Za-z][A-Za-z0-9]*(?:[-_+.][A-Za-z][A-Za-z0-9]*)*:[0-9a-fA-F]{32,}$/;
const DOMAIN =
  /^(?:[A-Za-z0-9](?:[A-Za-z0-9-]*[A-Za-z0-9])?(?:\.[A-Za-z0-9](?:[A-Za-z0-9-]*[A-Za-z0-9])?)*|\[[0-9a-fA-F:]+\])(?::\d+)?$/;
/** The number of hex digits for each supported algorithm. */
const digestLengths: Readonly<Record<string, number>> = { sha256: 64, sha384: 96, sha512: 128 };
const MAX_PATH_LENGTH = 255;
const INVALID_FORMAT = "invalid reference format";

/**
 * Checks the algorithm, length and case of a digest that matches DIGEST. Returns
 * opencontainers/go-digest's error message, if any.
 */
function digestError(digest: string): string | undefined {
  const [algorithm = "", digits = ""] = digest.split(":");
  if (!Object.hasOwn(digestLengths, algorithm)) return "unsupported digest algorithm";
  if (digits.length !== digestLengths[algorithm]) return "invalid checksum digest length";
  return /[A-F]/.test(digits) ? "invalid checksum digest format" : undefined;
}

/**
 * Parses and normalises: "busybox" becomes docker.io/library/busybox:latest. Throws
 * InvalidReference.
 */
export function parseReference(text: string): Reference {
  if (/^[0-9a-f]{64}$/.test(text))
    throw new InvalidReference(
      text,
      `invalid repository name (${text}), cannot specify 64-byte hexadecimal strings`,
    );
  const slash = text.indexOf("/");
  const first = slash < 0 ? "" : text.slice(0, slash);
  const hasDomain =
    slash >= 0 && (/[.:]/.test(first) || first === "localhost" || first !== first.toLowerCase());
  let domain = hasDomain ? first : "docker.io";
  let rest = hasDomain ? text.slice(slash + 1) : text;
  if (domain === "index.docker.io") domain = "docker.io";
  if (domain === "docker.io" && !rest.includes("/")) rest = `library/${rest}`;
  const name = rest.split(":")[0]!;
  if (name !== name.toLowerCase())
    throw new InvalidReference(
      text,
      `${INVALID_FORMAT}: repository name (${name}) must be lowercase`,
    );

  const [, path = "", tag, digest] = /^([^:@]*)(?::([^@]*))?(?:@(.*))?$/s.exec(rest) ?? [];
  const isWellFormed =
    DOMAIN.test(domain) &&
    PATH.test(path) &&
    (tag === undefined || TAG.test(tag)) &&
    (digest === undefined || DIGEST.test(digest));
  if (!isWellFormed) throw new InvalidReference(text, INVALID_FORMAT);
  if (path.length > MAX_PATH_LENGTH)
    throw new InvalidReference(
      text,
      `repository name must not be more than ${MAX_PATH_LENGTH} characters`,
    );
  const why = digest && digestError(digest);
  if (why) throw new InvalidReference(text, why);
  return { domain, path, tag: tag ?? (digest === undefined ? "latest" : undefined), digest };
}

/**
 * Appends ":latest" to an image name that has no tag or digest. Does not add a default registry.
 */
export const withDefaultTag = (name: string): string =>
  name.lastIndexOf(":") <= name.lastIndexOf("/") ? `${name}:latest` : name;

/** "docker.io/library/busybox". */
export const repository = (r: Reference): string => `${r.domain}/${r.path}`;

/** The whole reference as text. */
export const formatReference = (r: Reference): string =>
  `${repository(r)}${r.tag === undefined ? "" : `:${r.tag}`}${r.digest === undefined ? "" : `@${r.digest}`}`;

/**
 * Returns the fully qualified form of a reference. An image ID (64 hex digits, with an optional
 * "sha256:") is returned as "sha256:…".
 */
export function normalizeReference(text: string): string {
  if (/^(sha256:)?[0-9a-f]{64}$/.test(text))
    return text.startsWith("sha256:") ? text : `sha256:${text}`;
  return formatReference(parseReference(text));
}

/**
 * In the CRI's ImageSpec of an image: "true" if a user has added it, so that the kubelet must not
 * collect it. In a request to pull an image that is present, it asks the runtime to treat it so.
 */
export const KEEP_IMAGE_ANNOTATION = "kubun.dev/keep";
