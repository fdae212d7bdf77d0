// Decodes OCI manifests and indexes (opencontainers/image-spec).
import type { ManifestOrIndex } from "../rules/image-manifest.ts";
import { struct } from "./go-types.ts";
import { decodeReply } from "./reply.ts";

const descriptor = struct("v1.Descriptor", {
  mediaType: "string",
  digest: "string",
  size: "int64",
  artifactType: "string",
  platform: struct("v1.Platform", {
    architecture: "string",
    os: "string",
    "os.features": ["string"],
    variant: "string",
  }),
  urls: ["string"],
  data: "string",
  annotations: { "*": "string" },
});

const manifestOrIndex = struct("v1.Manifest", {
  schemaVersion: "int",
  mediaType: "string",
  artifactType: "string",
  config: descriptor,
  layers: [descriptor],
  manifests: [descriptor],
  subject: descriptor,
  annotations: { "*": "string" },
});

/**
 * Decodes a manifest or an index. Its descriptors may still lack their digests.
 * @throws JsonSyntaxError or DecodeError
 */
export function decodeManifest(json: string | Uint8Array): ManifestOrIndex {
  const decoded = decodeReply<ManifestOrIndex>(json, manifestOrIndex, { unknownFields: "keep" });
  // Go writes null for the layers of an image that has none.
  if (decoded.config) decoded.layers ??= [];
  return decoded;
}
