// Validates pushed manifests and indexes.
import { decodeManifest } from "../api/codec/image-manifest.ts";
import type { Descriptor, ManifestOrIndex } from "../api/rules/image-manifest.ts";
import { RegistryError } from "./errors.ts";
import { isDigest } from "./names.ts";

const isDescriptor = (value: unknown): boolean => isDigest((value as Descriptor | null)?.digest);
const areDescriptors = (value: unknown): boolean =>
  Array.isArray(value) && value.every(isDescriptor);

export function parseManifest(bytes: Buffer): ManifestOrIndex {
  let value: ManifestOrIndex;
  try {
    value = decodeManifest(bytes);
  } catch (error) {
    throw new RegistryError(
      "MANIFEST_INVALID",
      `the manifest is ${error instanceof SyntaxError ? "not JSON" : "invalid"}: ${(error as Error).message}`,
    );
  }
  if (value.schemaVersion !== 2)
    throw new RegistryError("MANIFEST_INVALID", "the manifest's schemaVersion must be 2");
  const { config, layers, manifests, subject } = value;
  const hasContent =
    manifests === undefined
      ? isDescriptor(config)
      : areDescriptors(manifests) && config === undefined;
  if (!hasContent || !areDescriptors(layers ?? []) || (subject && !isDescriptor(subject)))
    throw new RegistryError(
      "MANIFEST_INVALID",
      "the manifest needs a config or a list of manifests, and a digest in every descriptor",
    );
  return value;
}

/** The digests of a manifest's config and layers. */
export const blobsOf = ({ config, layers }: ManifestOrIndex): string[] =>
  [...(config ? [config] : []), ...(layers ?? [])].flatMap(({ digest, urls }) =>
    urls?.length ? [] : [digest],
  );
