/** An image that the registry serves though nobody has pushed it. */
export interface SourceImage {
  repository: string;
  tag: string;
  /** What the source calls it. */
  name: string;
  /** Changes with its content. */
  id: string;
}

export interface ImageSource {
  list(): Promise<SourceImage[]>;
  /** Writes the image's layers to `dir` durably, each named by the hex of its SHA-256 digest, and returns its OCI manifest and config. */
  export(name: string, dir: string): Promise<{ manifest: Buffer; config: Uint8Array }>;
}
