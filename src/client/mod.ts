// `import { Client } from "kubun/client"`: a client for any Kubernetes cluster, like client-go.
// These exports are public API. Start at client.ts; kubun's own components use transport.ts,
// informer.ts and workqueue.ts.
export type { Kinds } from "../api/gen/kinds.ts";
export type { KubeList, KubeObject } from "../api/object.ts";
export {
  isAlreadyExists,
  isConflict,
  isForbidden,
  isNotFound,
  StatusError,
} from "../api/status.ts";
export { type ApplyOptions, Client, type ConnectOptions } from "./client.ts";
export type { EventType } from "./events.ts";
export { type Handler, Informer, InformerFactory, type Selection } from "./informer.ts";
export { type Operator, operate, type Tools, type Watched } from "./operator.ts";
export {
  builtin,
  type Collection,
  collection,
  keyOf,
  type Resource,
  splitKey,
} from "./resources.ts";
export type { Lister } from "./store.ts";
export type {
  DeleteOptions,
  ListOptions,
  PatchType,
  WatchEvent,
  WatchOptions,
  WriteOptions,
} from "./transport.ts";
export type { Outcome } from "./workqueue.ts";
