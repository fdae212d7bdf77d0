// Warnings for overlapping file paths in a volume.
import type * as core from "../gen/core/v1.ts";

interface VolumeFile {
  readonly path: string;
  /** The file's source in a projected volume. */
  readonly source: string;
}

const formatFile = ({ path, source }: VolumeFile) =>
  source ? `${JSON.stringify(path)} (${source})` : JSON.stringify(path);
const isSameOrBelow = (a: string, b: string) =>
  a.startsWith(b) && (a.length === b.length || a[b.length] === "/");

/**
 * Limits the number of files to compare, because the check is quadratic and the warnings need not
 * list every overlap.
 */
const MAX_COMPARED = 500;
const MAX_OVERLAPS = 100;

/** Describes the pairs of files in which one path equals or contains the other. */
function overlaps(all: readonly VolumeFile[]): string[] {
  const before: VolumeFile[] = [];
  const found: string[] = [];
  for (const given of all.slice(0, MAX_COMPARED)) {
    if (found.length > MAX_OVERLAPS) break;
    const next = given.path.endsWith("/")
      ? { ...given, path: given.path.replace(/\/+$/, "") }
      : given;
    if (next.path)
      for (const other of before)
        if (
          other.path &&
          (isSameOrBelow(other.path, next.path) || isSameOrBelow(next.path, other.path))
        )
          found.push(`${formatFile(next)} with ${formatFile(other)}`);
    before.push(next);
  }
  return found;
}

type Item = { readonly path?: string };
const toFiles = (items: readonly Item[] | undefined, source = ""): VolumeFile[] =>
  (items ?? []).map(({ path = "" }) => ({ path, source }));

function projectedFiles(source: core.VolumeProjection): VolumeFile[] {
  const {
    configMap,
    secret,
    downwardAPI,
    serviceAccountToken: token,
    clusterTrustBundle: bundle,
  } = source;
  if (configMap?.items)
    return toFiles(configMap.items, `ConfigMap ${JSON.stringify(configMap.name ?? "")}`);
  if (secret?.items) return toFiles(secret.items, `Secret ${JSON.stringify(secret.name ?? "")}`);
  if (downwardAPI?.items) return toFiles(downwardAPI.items, "DownwardAPI");
  if (token) return toFiles([token], "ServiceAccountToken");
  return bundle
    ? toFiles(
        [bundle],
        `ClusterTrustBundle ${JSON.stringify(bundle.name ?? bundle.signerName ?? "")}`,
      )
    : [];
}

/** A volume's files, and its description for the warning. */
function filesOf({
  configMap,
  secret,
  downwardAPI,
  projected,
}: core.Volume): [files: VolumeFile[], what: () => string] | undefined {
  if (projected?.sources) {
    const files: VolumeFile[] = [];
    for (const source of projected.sources)
      for (const file of projectedFiles(source)) files.push(file);
    return [files, () => "Projected"];
  }
  if (configMap?.items)
    return [toFiles(configMap.items), () => `ConfigMap ${JSON.stringify(configMap.name ?? "")}`];
  if (secret?.items)
    return [toFiles(secret.items), () => `Secret ${JSON.stringify(secret.secretName ?? "")}`];
  return downwardAPI?.items && [toFiles(downwardAPI.items), () => "DownwardAPI"];
}

export function overlappingPathWarnings(volumes: readonly core.Volume[]): string[] {
  const found: string[] = [];
  for (const volume of volumes) {
    const name = () => JSON.stringify(volume.name);
    for (const source of volume.projected?.sources ?? [])
      if (Object.keys(source).length === 0)
        found.push(`volume ${name()} (Projected) has no sources provided`);
    const [files, what] = filesOf(volume) ?? [];
    if (files)
      for (const text of overlaps(files))
        found.push(`volume ${name()} (${what!()}): overlapping paths: ${text}`);
  }
  return found;
}
