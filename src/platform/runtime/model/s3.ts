export interface S3Settings {
  endpoint?: string | undefined;
  region?: string | undefined;
  accessKeyId: string;
  secretAccessKey: string;
  sessionToken?: string | undefined;
}

export interface S3Page {
  keys: string[];
  /** Absent on the last page. */
  continuationToken: string | undefined;
}

/** One bucket. Failures are errors with the name "S3Error" and S3's `code`. */
export interface S3Client {
  /** Uploads one part at a time. Nothing is stored if `content` fails. */
  put(key: string, content: ReadableStream<Uint8Array>, partBytes: number): Promise<void>;
  get(key: string): ReadableStream<Uint8Array>;
  list(prefix: string, continuationToken: string | undefined): Promise<S3Page>;
  delete(key: string): Promise<void>;
}
