// Generated from proto/ by scripts/generate.ts. Do not edit.
import type * as coreV1 from "../core/v1.ts";
import type * as metaV1 from "../meta/v1.ts";

/** A report of something that happened to an object. Events are deleted after a while, by default an hour. */
export interface Event {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** When it first happened. Immutable. */
  eventTime: string;
  /** Set if it happened more than once. */
  series?: EventSeries;
  /** The component that reported it, such as kubernetes.io/kubelet. Immutable. */
  reportingController?: string;
  /** Which instance of that component. Immutable. */
  reportingInstance?: string;
  /** What the component did or tried, such as Binding. Immutable. */
  action?: string;
  /** Why, as one CamelCase word. Immutable. */
  reason?: string;
  /** The object that it is about. Immutable. */
  regarding?: coreV1.ObjectReference;
  /** A second object that was involved. Immutable. */
  related?: coreV1.ObjectReference;
  /** A message for people, of at most 1 kB. Immutable. */
  note?: string;
  /** Normal or Warning. Immutable. */
  type?: string;
  /** The field source of a core v1 Event. Immutable. */
  deprecatedSource?: coreV1.EventSource;
  /** The field firstTimestamp of a core v1 Event. Immutable. */
  deprecatedFirstTimestamp?: string;
  /** The field lastTimestamp of a core v1 Event. Immutable. */
  deprecatedLastTimestamp?: string;
  /** The field count of a core v1 Event. Immutable. */
  deprecatedCount?: number;
}

/** Repetitions of an event. */
export interface EventSeries {
  /** How often it has happened. */
  count: number;
  /** When it last happened, as of the last update. */
  lastObservedTime: string;
}

/** A list of Event objects. */
export interface EventList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: Event[];
}
