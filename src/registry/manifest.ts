// The fields of a manifest or an index that the registry needs.
import { RegistryError } from "./errors.ts";
import { isDigest } from "./names.ts";

export interface Descriptor {
  mediaType?: string;
  digest: string;
  size?: number;
  artifactType?: string;
  annotations?: Record<string, string>;
  /** Set for content that is kept elsewhere. */
  urls?: string[];
}

export interface Manifest {
  mediaType?: string;
  artifactType?: string;
  config?: Descriptor;
  layers?: Descriptor[];
  manifests?: Descriptor[];
  subject?: Descriptor;
  annotations?: Record<string, string>;
}

export const INDEX_TYPE = "application/vnd.oci.image.index.v1+json";
export const MANIFEST_TYPE = "application/vnd.oci.image.manifest.v1+json";

const isDescriptor = (value: unknown): boolean => isDigest((value as Descriptor | null)?.digest);
const areDescriptors = (value: unknown): boolean => Array.isArray(value) && value.every(isDescriptor);

export function parseManifest(bytes: Buffer): Manifest {
  let value: (Manifest & { schemaVersion?: unknown }) | null;
  try {
    value = JSON.parse(bytes.toString());
  } catch (error) {
    throw new RegistryError("MANIFEST_INVALID", `the manifest is not JSON: ${(error as Error).message}`);
  }
  if (value?.schemaVersion !== 2) throw new RegistryError("MANIFEST_INVALID", "the manifest's schemaVersion must be 2");
  const { config, layers, manifests, subject } = value;
  const hasContent = manifests === undefined ? isDescriptor(config) : areDescriptors(manifests) && config === undefined;
  if (!hasContent || !areDescriptors(layers ?? []) || (subject && !isDescriptor(subject)))
    throw new RegistryError("MANIFEST_INVALID", "the manifest needs a config or a list of manifests, and a digest in every descriptor");
  return value;
}

/** The digests of a manifest's config and layers. */
export const blobsOf = ({ config, layers }: Manifest): string[] =>
  [...(config ? [config] : []), ...(layers ?? [])].flatMap(({ digest, urls }) => (urls?.length ? [] : [digest]));
