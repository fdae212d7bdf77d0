import { Buffer } from "../../../platform/buffer.ts";
import type * as core from "../../gen/core/v1.ts";
import { pathSegment, qualifiedName } from "../../names.ts";
import { name, nameColumn, text, timeSince, wide } from "../../printers/column.ts";
import type { Rules } from "../model/kind.ts";

const involvedObjectCell = ({ kind = "", name }: core.ObjectReference = {}) =>
  `${kind.toLowerCase()}${name ? `/${name}` : ""}`;

const source = (e: core.Event) => {
  const component = e.source?.component || e.reportingComponent || "";
  const host = e.source?.host || e.reportingInstance || "";
  return host ? `${component}, ${host}` : component;
};

type Field = (e: core.Event) => string | undefined;

/** Field selectors for the involved object, in this group and in events.k8s.io. */
const involvedObjectFields = (prefix: string): Record<string, Field> =>
  Object.fromEntries(
    (
      ["kind", "namespace", "name", "uid", "apiVersion", "resourceVersion", "fieldPath"] as const
    ).map((key): [string, Field] => [`${prefix}.${key}`, (e) => e.involvedObject?.[key]]),
  );

/**
 * The field selectors of both core/v1 and events.k8s.io/v1 Events. All of them read the stored
 * core/v1 object.
 */
const eventFields: Record<string, Field> = {
  ...involvedObjectFields("involvedObject"),
  ...involvedObjectFields("regarding"),
  reason: (e) => e.reason,
  reportingComponent: (e) => e.reportingComponent,
  reportingController: (e) => e.reportingComponent,
  source: (e) => e.source?.component || e.reportingComponent,
  type: (e) => e.type,
};

export const event: Rules<core.Event> = {
  nameErrors: pathSegment,
  allowUnqualifiedFinalizers: true,
  usesEventTtl: true,
  createOnUpdate: true,
  defaultPropagationPolicy: "None",
  fields: eventFields,
  /**
   * An event must be in its involved object's namespace. With eventTime, it also needs a reporter
   * and a reason.
   */
  validate(e, errors) {
    const { namespace = "" } = e.metadata;
    const involvedNamespace = e.involvedObject?.namespace ?? "";
    const allowsClusterScoped =
      namespace === "default" || (e.eventTime && namespace === "kube-system");
    if (involvedNamespace ? !e.eventTime && involvedNamespace !== namespace : !allowsClusterScoped)
      errors.invalid(
        "involvedObject.namespace",
        involvedNamespace,
        "does not match event.namespace",
      );
    if (!e.eventTime) return;
    const { reportingComponent: reporter = "" } = e;
    if (!reporter) errors.required("reportingComponent");
    errors.invalidEach("reportingComponent", reporter, qualifiedName(reporter));
    for (const [key, max] of [
      ["reportingInstance", 128],
      ["action", 128],
      ["reason", 128],
      ["message", 1024],
    ] as const) {
      const fieldValue = e[key] ?? "";
      if (!fieldValue && key !== "message") errors.required(key);
      // Upstream counts bytes, although its message says characters.
      if (Buffer.byteLength(fieldValue) > max)
        errors.invalid(key, "", `can have at most ${max} characters`);
    }
  },
  table: {
    columns: [
      text("Last Seen"),
      text("Type"),
      text("Reason"),
      text("Object"),
      wide("Subobject"),
      wide("Source"),
      text("Message"),
      wide("First Seen"),
      wide("Count"),
      { ...nameColumn, priority: 1 },
    ],
    cells(e) {
      const first = e.firstTimestamp || e.eventTime || undefined;
      const last = e.series ? e.series.lastObservedTime : e.lastTimestamp || first;
      return [
        timeSince(last),
        e.type ?? "",
        e.reason ?? "",
        involvedObjectCell(e.involvedObject),
        e.involvedObject?.fieldPath ?? "",
        source(e),
        (e.message ?? "").trim(),
        timeSince(first),
        e.series ? (e.series.count ?? 0) : e.count || 1,
        name(e),
      ];
    },
  },
};
