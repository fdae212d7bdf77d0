// The OCI descriptor, index and manifest (opencontainers/image-spec), which the runtime and the
// registry share.

import { hash } from "node:crypto";

export interface Platform {
  architecture?: string;
  os?: string;
  "os.features"?: string[];
  variant?: string;
}

export interface Descriptor {
  mediaType?: string;
  digest: string;
  size: number;
  artifactType?: string;
  platform?: Platform;
  /** Alternative URLs of the content. */
  urls?: string[];
  /** The content itself, in base64. */
  data?: string;
  annotations?: Record<string, string>;
}

export interface Index {
  schemaVersion?: number;
  mediaType?: string;
  manifests: Descriptor[];
}

export interface Manifest {
  schemaVersion?: number;
  mediaType?: string;
  config: Descriptor;
  layers: Descriptor[];
}

/** What a document has before it is known to be a manifest or an index. */
export interface ManifestOrIndex extends Partial<Manifest & Index> {
  artifactType?: string;
  subject?: Descriptor;
  annotations?: Record<string, string>;
}

export const MediaType = {
  index: "application/vnd.oci.image.index.v1+json",
  manifest: "application/vnd.oci.image.manifest.v1+json",
  config: "application/vnd.oci.image.config.v1+json",
  layer: "application/vnd.oci.image.layer.v1.tar",
  layerGzip: "application/vnd.oci.image.layer.v1.tar+gzip",
  dockerConfig: "application/vnd.docker.container.image.v1+json",
  dockerIndex: "application/vnd.docker.distribution.manifest.list.v2+json",
  dockerManifest: "application/vnd.docker.distribution.manifest.v2+json",
} as const;

/** Returns the digest of content, such as "sha256:…". */
export const digestOf = (bytes: Uint8Array | string, algorithm = "sha256"): string =>
  `${algorithm}:${hash(algorithm, bytes)}`;
