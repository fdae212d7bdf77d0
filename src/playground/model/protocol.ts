// The messages between the page and the Web Worker that runs the cluster. Each call has its own
// MessageChannel for the replies.

export interface StartOptions {
  /**
   * The name of the IndexedDB database that keeps the cluster. Without one, the cluster is only in
   * memory.
   */
  database: string | undefined;
}

export interface StartResult {
  /** Why the database could not be used. The cluster is then only in memory. */
  storageProblem?: string;
}

/** The operations that are not part of the Kubernetes API. */
export interface Commands {
  start(options: StartOptions): Promise<StartResult>;
  /** Replaces the cluster with an empty one. */
  reset(): Promise<StartResult>;
  /** Creates the sample application, once in the life of a cluster. */
  installSample(): Promise<void>;
  addNode(): Promise<void>;
  stopNode(name: string): Promise<void>;
  startNode(name: string): Promise<void>;
  advanceClock(ms: number): Promise<void>;
}

export interface CommandCall {
  type: "command";
  name: keyof Commands;
  args: unknown[];
}

/** An API request. The page cancels it by sending any message on the call's channel. */
export interface FetchCall {
  type: "fetch";
  path: string;
  init: Omit<RequestInit, "signal">;
}

export type Call = CommandCall | FetchCall;

/**
 * Every call ends with "done" or "error". Before that, an API request gets "head" and any number of
 * "chunk" replies. Bodies are sent in chunks because not every browser can transfer a stream.
 */
export type Reply =
  | { type: "head"; status: number; headers: [string, string][] }
  | { type: "chunk"; bytes: Uint8Array }
  | { type: "done"; result: unknown }
  | { type: "error"; message: string };

/**
 * `clockOffset` is the number of milliseconds by which the cluster's clock is ahead of the
 * browser's.
 */
export type ReplyMessage = Reply & { clockOffset: number };
