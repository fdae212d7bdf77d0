/** A file of a web page that was bundled with its scripts and styles. */
export interface PageFile {
  /** Relative to the page's URL; "" is the page itself. */
  readonly path: string;
  readonly type: string;
  readonly etag: string;
  readonly bytes: Uint8Array;
}
