/** An image from the cluster's image store, which the registry serves without a push. */
export interface SourceImage {
  repository: string;
  tag: string;
  /** The image's name in the source. */
  name: string;
  /** Changes when the content does. */
  id: string;
}

export interface ImageSource {
  list(): Promise<SourceImage[]>;
  /**
   * Writes the image's layers to `dir` durably, each named by the hex of its SHA-256 digest, and
   * returns its OCI manifest and config.
   */
  export(name: string, dir: string): Promise<{ manifest: Buffer; config: Uint8Array }>;
}
