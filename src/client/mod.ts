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
export type * from "./api-types.ts";
export { builtinSchema } from "./builtin-schema.ts";
export { applyManifests, type ManifestOptions } from "./checked-manifests.ts";
export type { CheckedResource as Resource, Subresource } from "./checked-resource.ts";
export { waitFor, waitForDeletion } from "./checked-waits.ts";
export { type ApplyOptions, Client, type LogOptions } from "./client.ts";
export { connect, type WebConnectOptions } from "./connect.ts";
export {
  type CustomObject,
  type CustomResource,
  type CustomResourceOptions,
  customResource,
  type PreviousVersion,
} from "./custom-resource.ts";
export type { EventType } from "./events.ts";
export { type Handler, Informer, InformerFactory, type Selection } from "./informer.ts";
export type { ConnectOptions } from "./kubeconfig-connection.ts";
export type {
  KindOrCollection,
  MergePatch,
  ObjectOf,
  PartialObject,
  Stored,
} from "./object-types.ts";
export { checkConversions } from "./operator/check-conversions.ts";
export type {
  AdmissionTools,
  CacheLimits,
  Operator,
  Permission,
  Tools,
  Watched,
} from "./operator/definition.ts";
export {
  manifestsOf,
  type OperatorManifestOptions,
  type OperatorManifests,
} from "./operator/manifests.ts";
export { operate } from "./operator/operate.ts";
export {
  type Counter,
  counter,
  type Gauge,
  gauge,
  type Histogram,
  histogram,
  type Metric,
} from "./operator/own-metrics.ts";
export type { PortForward } from "./pod-access.ts";
export {
  type ExecOptions,
  type ExecResult,
  exec,
  type PortForwardOptions,
  portForward,
} from "./pod-commands.ts";
export {
  builtin,
  type Collection,
  collection,
  keyOf,
  splitKey,
} from "./resources.ts";
export { statusCondition } from "./status-conditions.ts";
export type { Lister } from "./store.ts";
export type {
  DeleteOptions,
  ListOptions,
  PatchType,
  WatchEvent,
  WatchOptions,
  WriteOptions,
} from "./transport.ts";
export type { WaitOptions } from "./wait-for.ts";
export type { Outcome } from "./workqueue.ts";
