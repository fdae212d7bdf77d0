// What to check. It may cross a process boundary, so it is a JSON value.
import {
  type KubernetesVersion,
  kubernetesVersions,
  parseKubernetesVersion,
} from "../../api/version.ts";

export interface CheckRequest {
  /** Charts, or any number of kustomizations, files and directories. "-" is `stdin`. */
  readonly paths: readonly string[];
  readonly stdin?: string | undefined;
  readonly base?: string | undefined;
  readonly values: readonly string[];
  /** Helm's own arguments, such as "--set-string=a=1". */
  readonly overrides?: readonly string[];
  readonly releaseName?: string | undefined;
  /** Whether assumptions and warnings are errors. */
  readonly strict?: boolean | undefined;
  readonly with: readonly string[];
  readonly namespace: string;
  readonly versions: readonly KubernetesVersion[];
  /** The directory that relative paths start from. */
  readonly cwd: string;
  /** The environment of Helm, kustomize and Git. */
  readonly env: Readonly<Record<string, string | undefined>>;
}

const DEFAULT_COUNT = 3;

/**
 * Reads a list of versions, or "all". An empty list means the three newest.
 * @throws RangeError for a version that is not supported
 */
export function selectVersions(names: readonly string[]): KubernetesVersion[] {
  if (names.length === 0) return kubernetesVersions.slice(-DEFAULT_COUNT);
  const wanted = names.flatMap((name) =>
    name === "all" ? kubernetesVersions : parseKubernetesVersion(name.trim()),
  );
  return kubernetesVersions.filter((version) => wanted.includes(version));
}
