/** @jsxImportSource preact */
// Events, of an object or a namespace.
import type * as core from "../../../api/gen/core/v1.ts";
import type { KubeObject } from "../../../api/object.ts";
import { lastSeen, newestFirst } from "../../../api/rules/events.ts";
import { type LoadResult, useList } from "../client/objects.ts";
import { formatAge } from "../model/text.ts";
import { ObjectLink, Table } from "./parts.tsx";

/** Newest first. */
export function useEvents({ kind, metadata }: KubeObject): LoadResult<core.Event[]> {
  // The kubelet records a node's events with the node's name in place of its UID.
  const fieldSelector =
    kind === "Node"
      ? `involvedObject.kind=Node,involvedObject.name=${metadata.name}`
      : `involvedObject.uid=${metadata.uid}`;
  const { value, problem } = useList<core.Event>("events", metadata.namespace, { fieldSelector });
  return { value: value && newestFirst(value), problem };
}

export const EventTable = ({
  events,
  withObject,
  label = "Events",
}: {
  events: readonly core.Event[];
  withObject?: boolean;
  label?: string;
}) => (
  <Table
    label={label}
    columns={["Last seen", "Reason", ...(withObject ? ["Object"] : []), "Message", "Count"]}
    empty="No events. By default they are kept for an hour."
    rows={events.map((event) => [
      formatAge(Date.parse(lastSeen(event))),
      <span class={event.type === "Warning" ? "bad" : undefined}>{event.reason}</span>,
      ...(withObject ? [<ObjectLink to={event.involvedObject} withKind />] : []),
      event.message,
      `×${event.series?.count ?? event.count ?? 1}`,
    ])}
  />
);
